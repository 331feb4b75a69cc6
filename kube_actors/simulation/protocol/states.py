"""The state of each link and node, as a pure function of the active faults."""

from collections.abc import Callable, Iterable, Sequence
from itertools import combinations, permutations
from typing import Final

from attrs import Factory, define

from kube_actors import faults

Link = tuple[int, int]
"""One direction between two nodes: the source and the target."""

_STOPPED_RATE: Final = 1e-6
"""The rate of a stopped clock. It is not 0, so that its timers keep their remaining times."""


@define(eq=False)
class ActiveFault:
    """A scheduled fault with the nodes and links that it hits.

    ``triggered`` has the nodes on which a fault that waits for a write has struck.
    """

    entry: faults.Entry
    fault: faults.Fault
    nodes: list[int]
    links: list[Link]
    since_s: float = 0.0
    triggered: set[int] = Factory(set)


@define
class LinkState:
    """The effect of the active faults on the messages from one node to another."""

    loss: float = 0.0
    duplicate: float = 0.0
    cut: bool = False
    held: bool = False
    delay_s: float = 0.0
    jitter_s: float = 0.0
    reorder: float = 0.0
    snapshot_loss: float = 0.0
    stragglers: tuple[faults.Straggler, ...] = ()


@define
class NodeState:
    """The active faults' effect on one node. Its clock shows ``skew_s + rate * true time``.

    ``disk_error`` names the fault that fails its writes, and ``write_fault`` is one that waits for
    its next write. ``inbox_limit`` is the number of messages that it accepts per tick.
    """

    down: bool = False
    paused: bool = False
    disk_delay_s: float = 0.0
    disk_error: str = ""
    write_fault: ActiveFault | None = None
    inbox_limit: int | None = None
    skew_s: float = 0.0
    rate: float = 1.0


def resolve(
    entry: faults.Entry, ids: Sequence[int], select: Callable[[str], list[int]]
) -> ActiveFault:
    """Find the nodes and links of a fault; ``select`` matches a selector. Raises UnknownTarget."""
    fault = entry.fault
    if not isinstance(fault, faults.TargetedFault):
        on_links = isinstance(fault, faults.Jitter | faults.SnapshotLoss)
        return ActiveFault(entry, fault, [], list(permutations(ids, 2)) if on_links else [])
    peers = [node for text in getattr(fault, "peers", ()) for node in select(text)]
    groups = [select(text) for text in fault.targets]
    nodes = list(dict.fromkeys(node for group in groups for node in group))
    links = []
    if isinstance(fault, faults.Partition):
        if len(groups) == 1:
            groups.append([node for node in ids if node not in nodes])
        links = _links_between(groups, "out" if fault.one_way else "both")
    elif isinstance(fault, faults.LinkFault):
        links = _links_between([nodes, peers or list(ids)], fault.direction)
    return ActiveFault(entry, fault, nodes, links)


def _links_between(groups: list[list[int]], direction: str) -> list[Link]:
    """Return the directed links between groups; "out" leads from earlier groups to later ones."""
    forward: list[Link] = []
    for sources, targets in combinations(groups, 2):
        forward += [
            (source, target) for source in sources for target in targets if source != target
        ]
    backward = [(target, source) for source, target in forward]
    by_direction = {"out": forward, "in": backward, "both": forward + backward}
    return list(dict.fromkeys(by_direction[direction]))


def link_states(active_faults: Iterable[ActiveFault], baseline: LinkState) -> dict[Link, LinkState]:
    """Return the state of each link that a fault affects, on top of the baseline's error rates."""
    links: dict[Link, LinkState] = {}
    for active in active_faults:
        for pair in active.links:
            if pair not in links:
                links[pair] = LinkState(baseline.loss, baseline.duplicate)
            link = links[pair]
            match fault := active.fault:
                case faults.Partition() | faults.ResidualCut():
                    link.cut = True
                case faults.Straggler():
                    link.stragglers += (fault,)
                case faults.Delay():
                    link.delay_s += fault.delay_s
                    link.jitter_s += fault.jitter_s
                case faults.Loss() | faults.Corrupt():  # A checksum rejects a corrupt message.
                    link.loss = _either(link.loss, fault.probability)
                case faults.Reorder():
                    link.reorder = _either(link.reorder, fault.probability)
                case faults.Duplicate():
                    link.duplicate = _either(link.duplicate, fault.probability)
                case faults.SnapshotLoss():
                    link.snapshot_loss = _either(link.snapshot_loss, fault.probability)
                case faults.Jitter():
                    link.jitter_s += fault.delay_s
                case faults.Hold():
                    link.held = True
                case faults.ResidualDelay():
                    link.delay_s += fault.delay_s
    return links


def _either(first: float, second: float) -> float:
    """Return the probability that at least one of two independent events occurs."""
    return 1 - (1 - first) * (1 - second)


def node_state(active_faults: Iterable[ActiveFault], node: int) -> NodeState:
    """Return the state of one node."""
    state = NodeState()
    for active in active_faults:
        if active.links or node not in active.nodes:
            continue
        match fault := active.fault:
            case faults.Kill() | faults.Crash() | faults.PowerLoss():
                state.down = True
            case faults.DiskLoss() | faults.Destroy():
                state.down = True
            case faults.Pause():
                state.paused = True
            case faults.DiskSlow():
                state.disk_delay_s += fault.delay_s
            case faults.DiskFull() | faults.DiskFailure() | faults.FsyncFailure():
                state.disk_error = fault.name
            case faults.TornWrite() | faults.CrashInWrite() if node not in active.triggered:
                state.write_fault = active
            case faults.CrashInWrite():
                state.down = True
            case faults.InboxLimit():
                if state.inbox_limit is None or fault.capacity < state.inbox_limit:
                    state.inbox_limit = fault.capacity
            case faults.ClockSkew():
                state.skew_s += fault.offset_s
            case faults.ClockDrift() | faults.ClockStop():
                rate = getattr(fault, "rate", _STOPPED_RATE)
                state.skew_s += state.rate * (1 - rate) * active.since_s
                state.rate *= rate
    return state
