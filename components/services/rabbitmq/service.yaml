name: rabbitmq
position: 1
image: controller
packages: [rabbitmq-server]
memory: 80
managed: true
settings: flat
units: [rabbitmq-server]
writes:
  - /var/lib/rabbitmq/.erlang.cookie
fixed_files: [rabbitmq-env.conf]
stops: [rabbitmq-server]
stop_order: 9
