"""Infers replica groups and their primaries from the packets between pods. Pure."""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import combinations, product
from typing import Final, NamedTuple

from attrs import evolve

from kube_actors.api import Object
from kube_actors.chaos.plan.application import Application, Workload, name_of, state_of
from kube_actors.faults import Fault, Selector, UnknownTarget, parse_selectors

Packets = Mapping[tuple[str, str], int]
"""Packet counts by (sending pod, receiving pod)."""
CLIENTS: Final = ""
"""The name that stands for all clients outside the cluster in ``Packets``."""
API: Final = "master/*"
"""The Kubernetes API, as a group's dependency and as the target of a fault."""
_CLEAR_PACKETS, _CLEAR_LEAD = 15, 1.2


class Group(NamedTuple):
    """A replica group: workloads whose pods talk to each other. ``members`` has the primary first.

    ``dependencies`` are the other workloads, and possibly ``API``, that may take part in electing
    the primary. ``is_tied`` is True if the second member is as likely to be the primary as the
    first.
    """

    workloads: tuple[str, ...]
    members: tuple[str, ...]
    dependencies: tuple[str, ...] = ()
    is_tied: bool = False

    def titled(self, text: str) -> str:
        """Return a text about "the primary", reworded if no member stood out as the primary."""
        return text.replace("the primary", "the busiest member") if self.is_tied else text

    def selector(self, first: int, last: int = 0) -> str:
        """Return a fault target such as ``members 1-2 of WORKLOAD``; member 1 is the primary."""
        ranks = f"members {first}-{last}" if last > first else f"member {first}"
        return f"{ranks} of {'|'.join(self.workloads)}"


def ranked(
    pods: Collection[str], packets: Packets, leaders: Collection[str] = ()
) -> tuple[str, ...]:
    """Order pods by how many packets each exchanged with the others.

    A primary comes first: it talks to each replica, which talks mostly to the primary. If no pod
    stands out so, as in a pair, in a sharded store or when replication is batched, the packets of
    clients decide. If those do not decide either, the ``leaders``, which hold a Lease, come first.
    """
    counts = _scores(pods, packets, leaders)
    return tuple(sorted(pods, key=lambda pod: (-counts[pod], pod)))


def _scores(pods: Collection[str], packets: Packets, leaders: Collection[str]) -> Counter[str]:
    inside, total = Counter[str](), Counter[str]()
    for pair, count in packets.items():
        for pod in set(pair).intersection(pods):
            total[pod] += count
            inside[pod] += count if all(each in pods for each in pair) else 0
    has_clients = (total - inside).total() >= _CLEAR_PACKETS
    if _has_clear_lead(inside) and not (has_clients and _is_sharded(pods, packets, inside)):
        return inside
    if len(pods) == 2 or has_clients:  # A replica has as many packets from peers as its primary.
        total -= inside
    if not _has_clear_lead(total):
        total.update(dict.fromkeys(set(leaders).intersection(pods), total.total() + _CLEAR_PACKETS))
    return total


def _is_sharded(pods: Collection[str], packets: Packets, inside: Counter[str]) -> bool:
    """Check whether even the busiest pod exchanges only gossip with most of its peers."""
    ((busiest, _),) = inside.most_common(1)
    links = (packets.get((busiest, pod), 0) + packets.get((pod, busiest), 0) for pod in pods)
    return len(pods) > 3 and sum(count >= _CLEAR_PACKETS for count in links) < len(pods) // 2


def _has_clear_lead(counts: Counter[str]) -> bool:
    first, second, *_ = *sorted(counts.values(), reverse=True), 0, 0
    return first >= max(_CLEAR_PACKETS, _CLEAR_LEAD * second)


def find_groups(
    app: Application, ever: Packets, lately: Packets, dialled: Collection[tuple[str, str]] = ()
) -> tuple[Group, ...]:
    """Infer the replica groups from the packets between pods, and put each primary first.

    ``ever`` has all packets so far, and decides the groups. ``lately`` has the recent packets, and
    decides the order of their members.

    A workload whose pods talk to each other is a group. Servers that talk to each other and run
    the same image, such as a primary and its replicas, also form a group. Two groups are joined if
    every pod of one talks to every pod of the other, as monitors do with a store. A mere client of
    a group is not a member, and neither is a worker that has the image of its web server.

    A group depends on the servers to which its pods have connected (``dialled``), such as etcd or
    the API. It also depends on its monitors: other groups whose pods all talk to every member, such
    as Redis Sentinels. A workload that recently answered clients is never a dependency, since their
    writes may pass through it.
    """

    def pods_of(unit: Iterable[str]) -> list[str]:
        return [name_of(pod) for name in unit for pod in app.workloads[name].pods]

    def talk(one: str, other: str) -> bool:
        return bool(ever.get((one, other)) and ever.get((other, one)))

    def links(one: Iterable[str], other: Iterable[str]) -> list[bool]:
        return [talk(*pair) for pair in product(pods_of(one), pods_of(other))]

    def are_peers(one: str, other: str) -> bool:
        if {app.workloads[one].kind, app.workloads[other].kind} == {"StatefulSet"}:
            return True
        ports, others = _served_ports(app, one), _served_ports(app, other)
        # An idle replica may be silent for a while, but it serves the port of its primary.
        still_talk = any(lately.get(pair) for pair in product(pods_of([one]), pods_of([other])))
        return bool(ports & others or (ports and others and still_talk))

    alone = [
        (name,) for name in app.workloads if any(talk(*p) for p in combinations(pods_of([name]), 2))
    ]
    alike = [
        (one, other)
        for one, other in combinations(app.workloads, 2)
        if _image(app.workloads[one]) == _image(app.workloads[other]) and any(links([one], [other]))
        if are_peers(one, other)
    ]
    units = _components([*alone, *alike])
    meshes = [(*one, *other) for one, other in combinations(units, 2) if all(links(one, other))]
    found = dict.fromkeys([*alone, *_components([*units, *meshes])])

    def dependencies(unit: tuple[str, ...]) -> tuple[str, ...]:
        members = pods_of(unit)
        servers = {server for pod, server in dialled if pod in members}
        needed = [API] if API in servers else []
        for name in app.workloads:
            pods = pods_of([name])
            is_monitor = (name,) in alone and all(links(unit, [name]))
            is_front = sum(lately.get((pod, CLIENTS), 0) for pod in pods) >= _CLEAR_PACKETS
            if name not in unit and not is_front and (is_monitor or servers.intersection(pods)):
                needed.append(name)
        return tuple(needed)

    def group(unit: tuple[str, ...]) -> Group:
        pods = pods_of(unit)
        is_tied = not _has_clear_lead(_scores(pods, lately, app.leaders))
        return Group(unit, ranked(pods, lately, app.leaders), dependencies(unit), is_tied)

    return tuple(map(group, found))


def find_links(
    app: Application, packets: Packets, known: Mapping[str, Sequence[str]]
) -> dict[str, tuple[str, ...]]:
    """Map each workload to the workloads that it has sent packets to.

    The result also includes ``known``, an earlier result of this function.
    """
    owners = {name_of(pod): name for name, each in app.workloads.items() for pod in each.pods}
    links = {name: set(others) for name, others in known.items()}
    for source, destination in packets:
        if source in owners and destination in owners and owners[source] != owners[destination]:
            links.setdefault(owners[source], set()).add(owners[destination])
    return {name: tuple(sorted(others)) for name, others in sorted(links.items())}


def _served_ports(app: Application, workload: str) -> set[int | str]:
    """Return the target ports of a workload's Services; 0 stands for a Service without ports."""
    specs = (app.specs[name] for name, behind in app.services.items() if workload in behind)
    ports = (port for spec in specs for port in spec.get("ports") or [{"port": 0}])
    return {port.get("targetPort", port["port"]) for port in ports}


def _image(workload: Workload) -> str:
    return str(workload.template["spec"]["containers"][0]["image"])


def _components(parts: Iterable[Sequence[str]]) -> list[tuple[str, ...]]:
    """Merge overlapping lists of names into connected components."""
    found: list[set[str]] = []
    for part in map(set, parts):
        touched = [each for each in found if each & part]
        found = [*(each for each in found if not each & part), part.union(*touched)]
    return sorted(tuple(sorted(each)) for each in found)


def has_members(fault: Fault) -> bool:
    """Check whether a fault has a selector such as ``member 1 of WORKLOAD``."""
    sides = (*getattr(fault, "targets", ()), *getattr(fault, "peers", ()))
    return any(selector.members for side in sides for selector in parse_selectors(side))


def with_members(fault: Fault, app: Application, packets: Packets) -> Fault:
    """Replace each selector such as ``member 1 of WORKLOAD`` by the names of its pods or nodes.

    Raises:
        UnknownTarget: There is no such workload, or it has too few pods.
    """

    def names(text: str) -> str:
        selectors = parse_selectors(text)
        return ",".join(name for each in selectors for name in _members(each, app, packets))

    sides = (side for side in ("targets", "peers") if getattr(fault, side, ()))
    return evolve(fault, **{side: tuple(map(names, getattr(fault, side))) for side in sides})


def _members(selector: Selector, app: Application, packets: Packets) -> Iterable[str]:
    if not selector.members:
        return [selector.text]
    pods: dict[str, Object] = {}
    for name in selector.pattern.split("|"):
        full = name if name.count("/") > 1 else name.replace("/", "/default/", 1)
        if full not in app.workloads:
            known = ", ".join(app.workloads)
            raise UnknownTarget(f"there is no workload {name!r}; choose from {known}")
        pods |= {name_of(pod): pod for pod in app.workloads[full].pods}
    first, last = selector.members
    if last > len(pods):
        raise UnknownTarget(f"{selector.text!r} needs {last} pods, but has only {', '.join(pods)}")
    chosen = ranked(pods, packets, app.leaders)[first - 1 : last]
    return sorted({state_of(pods[name]).node for name in chosen}) if selector.of_nodes else chosen
