"""What a change of a stack touches, in words: members, votes, VIPs, and what is done again on which nodes. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from halab.backend.deployed import DOMAIN, VOLUME
from halab.components.model.topology import Cluster, Topology, role_of
from halab.components.recipes.parts import Companion
from halab.components.services.registry import declared
from halab.components.variant import Membership, Service
from halab.labels import name_of, type_of

_COMMAND = "command:remote:Command"
#: Services whose members vote.
_VOTING = (Service.GALERA, Service.RABBITMQ, Service.CEPH)
_OF_A_COMPUTE = {Service.COMPUTE, *(companion.service for companion in declared(Companion))}


@dataclass(frozen=True, slots=True)
class Change:
    """Nodes by what happens to their VMs, and steps that run again on VMs that stay, by name.

    `emptied`: nodes whose disk exists and is deleted.
    """

    added: tuple[str, ...] = ()
    removed: tuple[str, ...] = ()
    rebuilt: tuple[str, ...] = ()
    again: tuple[str, ...] = ()
    emptied: tuple[str, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.added or self.removed or self.rebuilt or self.again)


def change(steps: Iterable[tuple[str, str, Mapping[str, object]]]) -> Change:
    """From the steps of an engine's summary: (operation, URN, differences)."""
    found: dict[str, list[str]] = {"create": [], "delete": [], "replace": []}
    again: list[str] = []
    emptied: list[str] = []
    for op, urn, _ in steps:
        kind, name = type_of(urn), name_of(urn)
        if kind == DOMAIN and op in found:
            found[op].append(name.removesuffix("-domain"))
        elif kind == _COMMAND and op in ("update", "replace"):
            again.append(name)
        elif kind == VOLUME and op in ("delete", "replace") and name.endswith("-root"):
            emptied.append(name.removesuffix("-root"))
    rebuilt = set(found["replace"])
    stay = (name for name in again if name.partition("@")[2] not in rebuilt)
    return Change(tuple(found["create"]), tuple(found["delete"]), tuple(found["replace"]), tuple(stay), tuple(emptied))


def between(built: Mapping[str, str], wanted: Mapping[str, str]) -> Change:
    """Compares each node's epoch (components/nodes/definition.py) as it was built, and as it is defined now."""
    added = tuple(node for node in wanted if node not in built)
    removed = tuple(node for node in built if node not in wanted)
    rebuilt = tuple(node for node in wanted if built.get(node, wanted[node]) != wanted[node])
    return Change(added, removed, rebuilt, emptied=(*rebuilt, *removed))


def words(topology: Topology, change: Change, owners: Mapping[str, str] | None = None) -> list[str]:
    """A line for each cluster, service, VIP and step that is touched; nothing for a stack that is made anew.

    `topology` is that after the change; `owners`, where it is known, says which node holds which VIP now.
    """
    if set(change.added) >= {node.name for node in topology.nodes}:
        return []
    return [
        *(line for cluster in topology.clusters for line in _cluster(cluster, change)),
        *(line for service in _VOTING for line in _votes(topology, service, change)),
        *([f"{_and(change.rebuilt)} are rebuilt one after the other"] if in_turns(topology, change) else []),
        *_single_instances(topology, change),
        *_vips(topology, change, owners),
        *_again(topology, change),
    ]


def in_turns(topology: Topology, change: Change) -> bool:
    """Whether the change rebuilds several computes, one after the other."""
    return len(change.rebuilt) > 1 and allows_turns(topology, change)


def allows_turns(topology: Topology, change: Change) -> bool:
    """Whether its computes can wait for each other. They can if it touches no other kind of node."""
    plain = {node.role for node in topology.running(Service.COMPUTE) if set(node.services) <= _OF_A_COMPUTE}
    touched = (*change.rebuilt, *change.added, *change.removed)
    return all(role_of(name) in plain for name in touched)


def too_many(topology: Topology, change: Change) -> list[str]:
    """What so many of its nodes cannot leave at once, a line each. `topology` is that after the change."""
    if in_turns(topology, change):
        return []
    going = {*change.rebuilt, *change.removed}
    found: list[str] = []
    groups = [(f"Pacemaker cluster {c.name}", [node.name for node in c.members]) for c in topology.clusters]
    groups += [(str(service), [node.name for node in topology.voters(service)]) for service in _VOTING]
    for what, voters in groups:
        before = {*voters, *_removed(topology, change, voters)} - set(change.added)
        stay = len(before - going)
        if stay < quorum(len(before)) and before & going:
            verb = _verb("leaves", sorted(before & going))
            found.append(
                f"{what}: {_and(sorted(before & going))} {verb} at once; {stay} of {len(before)} votes stay, and a "
                f"quorum is {quorum(len(before))}"
            )
    for service in topology.stack.services:
        keepers = [node.name for node in topology.running(service)]
        lost = sorted(going & {*keepers, *_removed(topology, change, keepers)})
        if 0 < service.facts.copies <= len(lost):
            found.append(f"{service}: {_and(lost)} leave at once, and may hold all copies of an object")
    alone: dict[tuple[str, ...], list[str]] = {}
    for service in topology.stack.services:
        names = tuple(node.name for node in topology.running(service))
        if service not in _VOTING and len(names) > 1 and set(names) <= set(change.rebuilt):
            alone.setdefault(names, []).append(str(service))
    found += [
        f"{_and(services)}: {_and(names)} leave at once; no member would be left" for names, services in alone.items()
    ]
    return found


def losses(before: Topology, after: Topology, change: Change) -> list[str]:
    """Why the change needs the user's consent, a line each: quorums that it breaks, and data that it deletes."""
    emptied = (node.name for node in before.nodes if node.name in change.emptied)
    data = [f"{held}, which would be deleted" for node in emptied if (held := sole_copy(before, node))]
    if (ceph := [node.name for node in before.running(Service.CEPH)]) and set(ceph) <= set(change.emptied):
        data.append(f"{_and(ceph)} hold {_kept(before, Service.CEPH)} (ceph), which would be deleted")
    return [*too_many(after, change), *data]


def refusal(before: Topology, after: Topology, change: Change, override: str) -> str:
    """The losses and the ways on, as lines; empty without a loss. `override`: the command that accepts them."""
    problems = losses(before, after, change)
    if not problems:
        return ""
    ways = []
    if each := one_by_one(after, change):
        ways.append(f"to rebuild one node at a time while the cloud keeps working: {each}")
    if change.removed:
        ways.append("take fewer nodes out of the stack file at a time")
    ways.append("to keep the nodes: undo the edit of the stack file, or ./halab image update --undo")
    ways.append(f"to go on and lose their data: {override}")
    return "\n".join(["up: nothing was changed:", *problems, *ways])


def one_by_one(topology: Topology, change: Change) -> str:
    """The command that rebuilds the same nodes one after the other, "" where none is that may be."""
    names = [node.name for node in topology.nodes if node.name in change.rebuilt and not sole_copy(topology, node.name)]
    return f"./halab replace {' '.join(names)} --stack {topology.stack.name}" if names else ""


def quorum(votes: int) -> int:
    """The fewest of `votes` that are a majority."""
    return votes // 2 + 1


def _removed(topology: Topology, change: Change, like: Sequence[str]) -> tuple[str, ...]:
    """Removed nodes that belonged where `like` does: the topology after the change knows them by their role alone."""
    roles = {topology.node(name).role for name in like}
    return tuple(name for name in change.removed if role_of(name) in roles)


def _cluster(cluster: Cluster, change: Change) -> Iterator[str]:
    members = [node.name for node in cluster.members]
    gone = [name for name in change.removed if role_of(name) in {node.role for node in cluster.members}]
    yield from _group(f"Pacemaker cluster {cluster.name}", members, len(members), gone, change)
    remotes = [node.name for node in cluster.remotes]
    roles = {node.role for node in cluster.remotes}
    for verb, names in (
        ("joins", [name for name in remotes if name in change.added]),
        ("leaves", [name for name in change.removed if role_of(name) in roles]),
        ("leaves and joins again", [name for name in remotes if name in change.rebuilt]),
    ):
        if names:
            yield f"Pacemaker cluster {cluster.name}: {_and(names)} {_verb(verb, names)} as remote; no vote changes"


def _votes(topology: Topology, service: Service, change: Change) -> Iterator[str]:
    keepers = [node.name for node in topology.running(service)]
    voters = [node.name for node in topology.voters(service)]
    yield from _group(str(service), voters, len(keepers), _removed(topology, change, keepers), change)


def _group(what: str, voters: Sequence[str], keepers: int, gone: Sequence[str], change: Change) -> Iterator[str]:
    """`voters`: those after the change, of which the first `keepers` hold the data."""
    added = [name for name in voters if name in change.added]
    rebuilt = [name for name in voters if name in change.rebuilt]
    before = len(voters) - len(added) + len(gone)
    if added or gone:
        yield (
            f"{what}: {_sentence((('joins', added), ('leaves', gone)))}; {before} → {len(voters)} votes, "
            f"quorum {quorum(before)} → {quorum(len(voters))}"
        )
    if rebuilt:
        stay = before - len(gone) - len(rebuilt)
        whole = not set(voters[:keepers]) - set(rebuilt)
        holds = stay >= quorum(before)
        yield f"{what}: {_and(rebuilt)} {_verb('leaves and joins again', rebuilt)}; " + (
            f"{stay} of {before} votes stay: quorum ({quorum(before)}) holds"
            if holds
            else "all members are rebuilt, and their data is lost"
            if whole
            else f"only {stay} of {before} votes stay: quorum ({quorum(before)}) is lost meanwhile"
        )


def _single_instances(topology: Topology, change: Change) -> Iterator[str]:
    for node in topology.nodes:
        if node.name not in change.rebuilt:
            continue
        for service in node.services:
            if len(topology.running(service)) == 1:
                kept = f", and {_kept(topology, service)} are deleted" if service.facts.keeps else ""
                yield f"{service}: only {node.name} runs it, so it is unavailable meanwhile{kept}"


def _kept(topology: Topology, service: Service) -> str:
    return _and([words for user, words in service.facts.keeps.items() if topology.running(Service(user))])


def _vips(topology: Topology, change: Change, owners: Mapping[str, str] | None) -> Iterator[str]:
    moving: dict[tuple[str, ...], list[str]] = {}
    for vip in topology.vips:
        hit = [name for name in vip.nodes if name in change.rebuilt]
        if hit and (owners is None or owners.get(vip.name) in hit):
            moving.setdefault(tuple(name for name in vip.nodes if name not in hit), []).append(vip.name)
    for successors, names in moving.items():
        where = f"to {_and(successors, 'or')}" if successors else "nowhere: no node is left to hold them"
        known = "move" if owners is not None else "move, if a rebuilt node holds them,"
        noun, verb = ("VIP", known.replace("move", "moves", 1)) if len(names) == 1 else ("VIPs", known)
        yield f"{noun} {_and(names)}: {verb} {where}"


def _again(topology: Topology, change: Change) -> Iterator[str]:
    """Steps by stage; for a service on a VIP the line names it."""
    stages: dict[str, dict[str, list[str]]] = {}
    for name in change.again:
        action, _, node = name.partition("@")
        stages.setdefault(action.partition(".")[0], {}).setdefault(action, []).append(node)
    for stage, actions in stages.items():
        nodes = sorted({node for found in actions.values() for node in found if node})
        vip = next((vip.name for vip in topology.vips if stage in vip.services), "")
        done = ", ".join(action.partition(".")[2] for action in actions)
        yield f"{stage}: {done} again" + (f" on {_and(nodes)}" if nodes else "") + (f" (VIP {vip})" if vip else "")


def sole_copy(topology: Topology, node: str) -> str:
    """Why a node's disk must not be thrown away, "" if it may: what it holds, nobody else does."""
    for service in topology.node(node).services:
        if service.facts.keeps and len(topology.running(service)) == 1:
            return f"{node} alone holds {_kept(topology, service)} ({service})"
    return ""


def short_of_votes(topology: Topology, node: str, healthy: Mapping[str, frozenset[str]]) -> list[str]:
    """What would lose its quorum without the node, now. `healthy` has the working members by cluster or service."""
    found: list[str] = []
    one = topology.node(node)
    groups: list[tuple[str, str, list[str]]] = [
        (f"Pacemaker cluster {cluster.name}", cluster.name, [member.name for member in cluster.members])
        for cluster in topology.clusters
        if one.cluster == cluster.name and one.membership is Membership.FULL
    ]
    for service in (*_VOTING, Service.OVN):
        voters = [voter.name for voter in topology.voters(service)]
        if node in voters and not (service.facts.keeps and len(voters) == 1):  # `sole_copy` names that case
            groups.append((str(service), str(service), voters))
    for what, key, voters in groups:
        left = healthy.get(key, frozenset()) & set(voters) - {node}
        if len(left) < quorum(len(voters)):
            found.append(
                f"{what}: without {node}, only {len(left)} of {len(voters)} members would be healthy"
                f"{f' ({_and(sorted(left))})' if left else ''}, and a quorum is {quorum(len(voters))}"
            )
    return found


def _sentence(parts: Iterable[tuple[str, Sequence[str]]]) -> str:
    return ", ".join(f"{_and(names)} {_verb(verb, names)}" for verb, names in parts if names)


def _verb(verb: str, names: Sequence[str]) -> str:
    if len(names) == 1:
        return verb
    return verb.replace("joins", "join").replace("leaves", "leave")


def _and(names: Sequence[str], word: str = "and") -> str:
    if len(names) > 6:
        return f"{names[0]}, {names[1]} … {word} {names[-1]} ({len(names)})"
    return f" {word} ".join(part for part in (", ".join(names[:-1]), names[-1]) if part)
