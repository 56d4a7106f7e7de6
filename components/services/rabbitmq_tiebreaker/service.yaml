name: rabbitmq-tiebreaker
position: 12
image: controller
memory: 80
units: [rabbitmq-server]
stops: [rabbitmq-server]
stop_order: 10
