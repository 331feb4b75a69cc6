"""Faults for replicated systems, aimed at a group's members by rank; the primary is first. Pure.

The targets and the shapes of the partitions follow Jepsen. Clients, and other pods outside the
group and its dependencies, still reach both sides of a partition.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from random import Random
from typing import Final, NamedTuple

from kube_actors import faults
from kube_actors.chaos.plan.application import Application, state_of
from kube_actors.chaos.plan.experiment import Experiment, is_wanted, jitter
from kube_actors.chaos.plan.groups import API, Group
from kube_actors.chaos.plan.plan import Plan
from kube_actors.faults import Entry, Fault, Schedule

_POWER_CUT_S: Final = 5.0
_FAILOVER_S: Final = 45.0
"""The duration of a fault that forces a failover: a failure timeout of 30 s, and an election."""
_BRIDGE_S: Final = 61.0
_LONG_S: Final = 130.0
"""The duration of a long partition, which exceeds a failure timeout of two minutes."""
_AHEAD_S: Final = 10.0
"""For how long a primary takes writes that its replicas miss, before it crashes."""
_DOWN_S: Final = 75.0
"""How long a crashed member stays down: a lease of one minute expires, and an election follows."""
_JUMP_S: Final = 120.0


class GroupFault(NamedTuple):
    """A fault that is aimed at a replica group.

    ``is_servable`` is True if the group should stay available: the fault stops only one member, or
    leaves a majority. ``stopped`` is the number of members that it stops.
    """

    title: str
    fault: Fault
    for_s: float | None
    is_servable: bool = True
    stopped: int = 0


def _name_of(workloads: Iterable[str]) -> str:
    return " and ".join("the API" if w == API else w.rpartition("/")[2] for w in workloads)


def _all_faults(group: Group, app: Application) -> list[GroupFault]:
    """Return all faults for a replica group: partitions, crashes, power cuts and pauses."""
    name = _name_of(group.workloads)
    found = [*_partitions(group, name, app)]
    size = len(group.members)
    for role, first, last in _targets(size):
        target, count = group.selector(first, last), last - first + 1
        who, is_minority = f"{role} of {name}", count == 1 or 2 * count < size
        nodes = f"nodes of {target}" if count > 1 else f"node of {target}"
        # Killing several nodes may also stop members that were not targeted.
        kinds: list[tuple[str, Fault, float | None, bool]] = [
            ("crash", faults.ContainerExit(target, 137), None, is_minority),
            ("power cut", faults.Kill(nodes), _POWER_CUT_S, count == 1),
            ("pause", faults.Pause(target), _FAILOVER_S, is_minority),
        ]
        found += (
            GroupFault(f"{noun} of {who}", fault, for_s, is_servable, count)
            for noun, fault, for_s, is_servable in kinds
        )
    return found


def _targets(size: int) -> Iterator[tuple[str, int, int]]:
    """Yield (name, first rank, last rank) of each subset of members that a fault should hit.

    Subsets with several members include the primary.
    """
    yield from (("the primary", 1, 1), ("one member", size, size))
    minority, majority = (size - 1) // 2, size // 2 + 1
    if minority > 1:
        yield "a minority", 1, minority
    if majority < size:
        yield "a majority", 1, majority
    yield "all members", 1, size


def _partitions(group: Group, name: str, app: Application) -> Iterator[GroupFault]:
    size, ranks = len(group.members), group.selector
    primary = [ranks(1), ranks(2, size)]
    # Also cut the primary off from whatever elected it. Otherwise it may stay primary, and no
    # failover is tested.
    electors = [_all_pods(dependency, app) for dependency in group.dependencies]
    deposed = [ranks(1), ",".join((ranks(2, size), *electors))]
    others = _name_of(("its peers", *group.dependencies))
    shapes = [
        (f"partition of the primary of {name} from {others}", deposed, _FAILOVER_S),
        (f"partition of the primary of {name} from its peers for 2 min", primary, _LONG_S),
    ]
    if size > 2:
        last = [ranks(size), ranks(1, size - 1)]
        shapes.append(
            (f"partition of one member of {name} from its peers for 2 min", last, _LONG_S)
        )
        bridge = [ranks(1, (size - 1) // 2), ranks((size + 3) // 2, size)]
        shapes.append((f"partition of {name} with one member as a bridge", bridge, _BRIDGE_S))
    for title, sides, for_s in shapes:
        yield GroupFault(title, faults.Partition(sides), for_s, size > 2)
    if size > 3:
        halves = faults.Partition([ranks(1, size // 2), ranks(size // 2 + 1, size)])
        yield GroupFault(f"partition of {name} into halves", halves, _LONG_S, size % 2 == 1)
    one_way = faults.Partition(primary, one_way=True)
    yield GroupFault(f"one-way partition of the primary of {name}", one_way, _FAILOVER_S, size > 2)


def _all_pods(dependency: str, app: Application) -> str:
    """Return a selector ``member … of WORKLOAD`` for all pods of a replica group's dependency.

    A label selector is not used, because it might also match a member of the group itself.
    """
    if dependency == API:
        return API
    return Group((dependency,), ()).selector(1, len(app.workloads[dependency].pods))


def group_experiments(
    plan: Plan, app: Application, groups: Sequence[Group], possible: Collection[str], random: Random
) -> Iterator[Experiment]:
    """Yield the experiments for each replica group, and a power cut of all nodes.

    The power cut is left out if there is no data to lose.
    """
    chosen = [(each, group) for group in groups for each in _possible(group, groups, app, possible)]
    cuts_all = bool(plan.write_check and plan.real_time and app.hosts)
    if cuts_all:
        everything = GroupFault(
            "power cut of all nodes", faults.Kill("node/*"), _POWER_CUT_S, False
        )
        chosen.insert(0, (everything, Group((), ())))
    for each, group in chosen:
        workloads = [app.workloads[name] for name in group.workloads]
        is_crashed_by_name = plan.real_time and all(w.kind == "StatefulSet" for w in workloads)
        if each.fault.name == "container-exit" and each.stopped == 1 and is_crashed_by_name:
            continue
        hosts = {state_of(pod).node for workload in workloads for pod in workload.pods}
        is_everything = each.stopped == len(group.members) and hosts == set(app.hosts)
        if each.fault.name == "kill" and is_everything and cuts_all:
            continue
        entry = Entry(jitter(0.5, random, 1), each.fault, each.for_s and jitter(each.for_s, random))
        yield Experiment(
            each.title, Schedule([entry]), not each.is_servable, group.titled(each.title)
        )
    for group in groups:
        # A group that consists of smaller groups has no primary of its own.
        if _parts(group, groups):
            continue
        if plan.write_check and "partition" in possible:
            yield _crash_while_ahead(group, random)
            if group.is_tied and len(group.members) == 2:
                yield _crash_while_ahead(group, random, is_swapped=True)
        if "clock-skew" in possible and (plan.workload or "clock-skew" in plan.faults):
            yield from _clock_jumps(group, random)


def _crash_while_ahead(group: Group, random: Random, *, is_swapped: bool = False) -> Experiment:
    """Build a scenario that can lose writes: a primary crashes while it is ahead of its replicas.

    The primary first accepts writes that no replica gets, and stays down until after a failover.

    ``is_swapped`` treats the second member of a pair as the primary.
    """
    size = len(group.members)
    primary, replicas, role = group.selector(1), group.selector(2, size), "the primary"
    if is_swapped:
        primary, replicas, role = replicas, primary, "the other member"
    begin_s, down_s = jitter(0.5, random, 1), jitter(_DOWN_S, random)
    # Keep the partition after the crash, or the kernel would deliver the dead process's buffered
    # data.
    partition = faults.Partition([primary, replicas])
    entries = [
        Entry(begin_s, partition, round(_AHEAD_S + down_s, 2)),
        Entry(round(begin_s + _AHEAD_S, 2), faults.PodFailure(primary), down_s),
    ]
    title = f"crash of {role} of {_name_of(group.workloads)} while it has unreplicated writes"
    return Experiment(title, Schedule(entries), size <= 2, group.titled(title))


def _clock_jumps(group: Group, random: Random) -> Iterator[Experiment]:
    for role, rank in (("the primary", 1), ("one member", len(group.members))):
        for direction, offset_s in (("forward", _JUMP_S), ("backward", -_JUMP_S)):
            fault = faults.ClockSkew(group.selector(rank), offset_s)
            entry = Entry(jitter(0.5, random, 1), fault, jitter(_FAILOVER_S, random))
            title = f"{direction} clock jump of {role} of {_name_of(group.workloads)}"
            yield Experiment(title, Schedule([entry]), title=group.titled(title))


def _parts(group: Group, groups: Sequence[Group]) -> list[Group]:
    return [other for other in groups if set(other.workloads) < set(group.workloads)]


def _possible(
    group: Group, groups: Sequence[Group], app: Application, possible: Collection[str]
) -> Iterator[GroupFault]:
    """Yield the faults of a replica group that can be injected into the group's pods.

    A group of several workloads gets only partitions, unless its StatefulSets form one store.
    """
    parts = _parts(group, groups)
    is_stateful = all(name.startswith("statefulset/") for name in group.workloads)
    is_store = len(group.workloads) == 1 or (is_stateful and not parts)
    found = _all_faults(group, app)
    if any(_has_same_failover(group, part) for part in parts):
        del found[0]
    for each in found:
        name = each.fault.name
        if name in ("kill", "container-exit", *possible) and (name == "partition" or is_store):
            yield each


def _has_same_failover(union: Group, part: Group) -> bool:
    """Check whether isolating the primary gives the same partition in ``union`` as in ``part``.

    Both are replica groups, and ``part`` is contained in ``union``.
    """
    rest = {*part.workloads, *part.dependencies} == {*union.workloads, *union.dependencies}
    return rest and part.members[0] == union.members[0]


def group_entries(
    plan: Plan, seed: int, app: Application, groups: Sequence[Group], possible: Collection[str]
) -> Iterator[Entry]:
    """Yield two random faults for each replica group, as entries of a schedule.

    If the user demands availability, only faults that should leave the group available are chosen.
    A limit on outages or errors is such a demand, and so is an ``--always`` check.
    """
    random = Random(f"{seed}/groups")
    is_limited = bool(plan.limits.on_requests or plan.always)
    for group in groups:
        found = [
            each
            for each in _possible(group, groups, app, possible)
            if is_wanted(each.fault.name, plan.faults) and (each.is_servable or not is_limited)
        ]
        for each in random.sample(found, min(2, len(found))):
            for_s = each.for_s and round(min(each.for_s, 0.9 * plan.duration_s), 2)
            at_s = round(random.uniform(0, 0.9 * plan.duration_s - (for_s or 0) + 0.01), 2)
            yield Entry(at_s, each.fault, for_s)
