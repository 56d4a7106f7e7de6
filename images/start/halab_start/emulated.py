"""Shortcuts for emulated VMs, where a start costs twenty times as much. No other node loads this module.

Some of them change behaviour, and docs/stock.md lists them. A module gets its patch or its lazy
loading only if it is Debian's unedited file: a user's copy or edit runs as it is.

Nothing that eventlet replaces may be imported here: services load this module before they call eventlet.
"""

import functools
import sys
import time
from importlib.util import LazyLoader

from halab_start.prepared import Finder, Prepared, PreparedLoader, postpone_collections, use_patterns

#: Imported at every start for functions that run seldom or, as configured here, never: loaded when the first attribute
#: is taken from them. Only modules that others import whole (`from package import module`) and that stay what they are
#: (no module that puts another object in its place) gain by it.
LAZY = frozenset(
    {
        "boto3",
        "jinja2",
        "keystone.federation.idp",
        "keystonemiddleware.auth_token._identity",
        "openstack.connection",
        "oslo_privsep.priv_context",
        "oslo_vmware.api",
        "oslo_vmware.vim_util",
        "placement.db.sqlalchemy.migration",
    }
)

#: Seconds. Neutron takes a process for lost after 120.
TOUCH = 15
#: Seconds after which a changed policy holds.
LOOK = 10
#: Seconds until a process that has ended is started again by the one over it.
COUNT = 1


class LazyFinder(Finder):
    def find_spec(self, name, path=None, target=None):
        spec = super().find_spec(name, path, target)
        if name in LAZY and spec and isinstance(spec.loader, PreparedLoader):
            spec.loader = LazyLoader(spec.loader)
        return spec


def begin():
    """Put the caches and the patches in place, and return the finder."""
    prepared = Prepared()
    use_patterns(prepared)
    settle = postpone_collections()
    if uwsgi := sys.modules.get("uwsgi"):
        uwsgi.post_fork_hook = settle

    def settle_when_ready(systemd):
        notify_once = systemd.notify_once
        systemd.notify_once = lambda: (settle(), notify_once())

    patches = {
        "neutron.db.ovn_hash_ring_db": touch_seldom,
        "oslo_policy.policy": look_seldom,
        "oslo_service.backend.eventlet.service": count_seldom,
        "oslo_service.systemd": settle_when_ready,
        "yaml": use_libyaml,
    }
    return LazyFinder(prepared, patches)


def use_libyaml(yaml):
    """The loader that is written in Python is slow. Every service reads its policies with it at each start, and the
    dashboard reads 800 KB of them at the first login, which takes an emulated node a minute."""
    yaml.SafeLoader = yaml.CSafeLoader


def touch_seldom(ring):
    """Neutron writes to its database that a process is alive each time that OVN changes a row, if the time when it last
    did so is 15 s ago; which it reads once a minute. For the rest of that minute every row costs a transaction.
    """
    touch, done = ring.touch_node, {}

    def touch_node(context, node_uuid):
        now = time.monotonic()
        if now - done.get(node_uuid, -TOUCH) >= TOUCH:
            done[node_uuid] = now
            touch(context, node_uuid)

    ring.touch_node = touch_node


def look_seldom(policy):
    """Whatever is allowed or refused, files of policies are looked for first, in half a dozen folders."""
    load = policy.Enforcer.load_rules

    def load_rules(enforcer, force_reload=False):
        now = time.monotonic()
        if force_reload or not enforcer.rules or now >= enforcer.look_again:
            enforcer.look_again = now + LOOK
            load(enforcer, force_reload)

    policy.Enforcer.look_again = 0
    policy.Enforcer.load_rules = load_rules


def count_seldom(service):
    """A process that has others work for it looks whether one has ended, a hundred times a second."""
    start = service.ProcessLauncher.__init__
    service.ProcessLauncher.__init__ = functools.partialmethod(start, wait_interval=COUNT)
