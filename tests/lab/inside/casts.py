"""An RPC server and a client of oslo.messaging, by /run/casts.conf: sends 60 casts and 60 fanouts, and prints how often
each was executed."""

# OpenStack is in the images only.
# mypy: ignore-errors

import os
import time

import oslo_messaging as messaging
from oslo_config import cfg

executed = [0] * 120


class Endpoint:
    def count(self, context, number):
        executed[number] += 1


cfg.CONF(["--config-file", "/run/casts.conf"])
transport = messaging.get_rpc_transport(cfg.CONF)
messaging.get_rpc_server(transport, messaging.Target(topic="counted", server="one"), [Endpoint()], "threading").start()
client = messaging.get_rpc_client(transport, messaging.Target(topic="counted"))
for number in range(len(executed)):
    client.prepare(fanout=number % 2 == 1).cast({}, "count", number=number)
while not all(executed):
    time.sleep(0.1)
time.sleep(3)
print(*executed, flush=True)
os._exit(0)
