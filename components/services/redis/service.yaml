name: redis
position: 10
image: controller
packages: [redis-server, redis-sentinel]
memory: 10
least: 3
set: full
units: [redis-server, redis-sentinel]
writes:
  - /etc/redis/redis.conf
  - /etc/redis/sentinel.conf
stops: [redis-server, redis-sentinel]
stop_order: 8
