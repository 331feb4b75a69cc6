"""The state of each link and node, as a pure function of the active faults."""

from collections.abc import Iterable, Sequence

from attrs import Factory, define

from kube_actors import faults
from kube_actors._base.links import LinkQuality

Link = tuple[int, int]
"""One direction between two nodes: the source and the target."""


@define(eq=False)
class ActiveFault:
    """A scheduled fault with the nodes and links that it hits.

    ``triggered`` has the nodes on which a fault that waits for a write has struck.
    """

    entry: faults.Entry
    fault: faults.Fault
    effect: faults.Effect
    nodes: list[int]
    links: Sequence[Link]
    since_s: float = 0.0
    triggered: set[int] = Factory(set)


@define
class NodeState:
    """The active faults' effect on one node. Its clock shows ``skew_s + rate * true time``.

    ``disk_error`` names the fault that fails its writes, and ``write_fault`` is one that waits for
    its next write. ``inbox_limit`` is the number of messages that it accepts per tick.
    """

    down: bool = False
    paused: bool = False
    disk_delay_s: float = 0.0
    disk_held: bool = False
    disk_error: str = ""
    write_fault: ActiveFault | None = None
    inbox_limit: int | None = None
    skew_s: float = 0.0
    rate: float = 1.0


def link_states(
    active_faults: Iterable[ActiveFault], usual: LinkQuality
) -> dict[Link, LinkQuality]:
    """Return the state of each link that a fault affects, on top of the ``usual`` error rates."""
    links: dict[Link, LinkQuality] = {}
    for active in active_faults:
        if quality := active.effect.link:
            before = after = None  # Most links of a fault are alike, so a result is used again.
            for pair in active.links:
                state = links.get(pair, usual)
                if state is not before or after is None:
                    before, after = state, state.combined(quality)
                links[pair] = after
    return links


def node_state(active_faults: Iterable[ActiveFault], node: int) -> NodeState:
    """Return the state of one node."""
    state = NodeState()
    for active in active_faults:
        if active.links or node not in active.nodes:
            continue
        effect = active.effect
        state.down |= effect.down
        state.paused |= effect.paused
        state.disk_delay_s += effect.disk_delay_s
        state.disk_error = active.fault.name if effect.disk_errno else state.disk_error
        state.skew_s += effect.clock_offset_s
        state.skew_s += state.rate * (1 - effect.clock_rate) * active.since_s
        state.rate *= effect.clock_rate
        match active.fault:
            case faults.TornWrite() | faults.CrashInWrite() if node not in active.triggered:
                state.write_fault = active
            case faults.Crash() | faults.DiskLoss() | faults.CrashInWrite():
                state.down = True
            case faults.DiskHold():
                state.disk_held = True
            case faults.InboxLimit(capacity=limit):
                if state.inbox_limit is None or limit < state.inbox_limit:
                    state.inbox_limit = limit
    return state
