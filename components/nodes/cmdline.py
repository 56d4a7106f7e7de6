"""A VM's kernel command line, in the only form that pulumi-libvirt reads back unchanged."""

from __future__ import annotations

from collections.abc import Iterable

#: The arguments of every VM. `panic` reboots a node whose kernel has died.
GUEST = (
    "root=/dev/vda",
    "rw",
    "console=ttyS0",
    "quiet",
    "loglevel=1",
    "net.ifnames=0",
    "mitigations=off",
    "random.trust_cpu=on",
    "nokaslr",
    "panic=10",
)
#: Further arguments of emulated VMs. On a busy host their kernel can calibrate the TSC forty times too slow, so they
#: boot on the HPET, and switch later (images/files/usr/local/lib/halab/clock). The other arguments turn off accounting
#: and hardening, which cost a sixth of the time in which an emulated VM starts a program.
EMULATED = (
    "clocksource=hpet",
    "psi=0",
    "cgroup_disable=memory",
    "init_on_alloc=0",
    "hardened_usercopy=off",
    "lsm=capability",
)


def canonical(arguments: Iterable[str]) -> list[dict[str, str]]:
    """The `cmdlines` input for these arguments.

    The provider joins all entries, sorts them and reads them back as maps of key to value, a new map at each repeated
    key, then one last map of bare flags under "_": any other shape replaces the VM at every up.
    Raises ValueError for an argument with a blank, which would come back as two.
    """
    given = list(arguments)
    for argument in given:
        if not argument or any(character.isspace() for character in argument):
            raise ValueError(f"kernel argument {argument!r}: one word is needed")
    flags = [argument for argument in given if "=" not in argument]
    entries = [argument for argument in given if "=" in argument]
    if flags:
        entries.append(" ".join(flags))
    words = " ".join(sorted(entries)).split()
    maps: list[dict[str, str]] = []
    current: dict[str, str] = {}
    bare: list[str] = []
    for word in words:
        key, equals, value = word.partition("=")
        if not equals:
            bare.append(word)
            continue
        if key in current:
            maps.append(current)
            current = {}
        current[key] = value
    if current:
        maps.append(current)
    if bare:
        maps.append({"_": " ".join(bare)})
    return maps
