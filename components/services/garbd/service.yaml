name: garbd
position: 11
image: controller
packages: [galera-arbitrator-4]
memory: 0
units: [garb]
stops: [garb]
stop_order: 7
