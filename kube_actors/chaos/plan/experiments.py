"""Chooses a chaos test's faults: each fault alone (the sweep), and random combinations. Pure."""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from difflib import get_close_matches
from itertools import count
from random import Random
from typing import Final

from kube_actors import faults
from kube_actors.chaos.plan.application import (
    ZONE,
    Application,
    Workload,
    can_roll,
    name_of,
    state_of,
)
from kube_actors.chaos.plan.crash_points import DISK_POINT
from kube_actors.chaos.plan.disk_faults import disk_entries, disk_experiments
from kube_actors.chaos.plan.experiment import Experiment, is_wanted, jitter
from kube_actors.chaos.plan.group_faults import group_entries, group_experiments
from kube_actors.chaos.plan.groups import Group
from kube_actors.chaos.plan.plan import Plan
from kube_actors.chaos.plan.series import urgency
from kube_actors.chaos.plan.upgrades import UPGRADE, upgrade_experiments
from kube_actors.consensus import Node, Protocol, load_protocol
from kube_actors.faults import CATALOGUE, Entry, Fault, Schedule, Topology, UnsupportedFault

SWEEP_ONLY_FAULTS: Final = frozenset((UPGRADE, DISK_POINT))
"""The faults that the user may choose, but that random combinations never have."""
_KILL_S: Final = 420.0
"""How long a killed node stays down: its pods are evicted after 50 + 300 s and start elsewhere."""
_DRAIN_S: Final = 120.0
_PROGRAM_S: Final = (40.0, 40.0, 61.0)
"""The durations of faults inside a pod, used in turn. They exceed timeouts of 30 s or 60 s."""
_REAL_PROGRAM_S: Final = (31.0, 31.0, 31.0, 31.0, 61.0)
_NODES_LOST_S: Final = 60.0
"""How long all nodes are down before their pods are killed: enough for the cluster to notice."""
_MASTERS_DOWN_S: Final = 5.0
_MEMBERS_MAX: Final = 5
_STORE_S: Final = 30.0
_SCALED_S: Final = 60.0
"""The duration of a scale-down: longer than the removed pod's default grace period."""
_PAST_LIMIT_S: Final = 10.0
_SIMULATED_POD_FAULTS: Final = ("partition", "pause")
_DISRUPTIVE: Final = ("kill", "pod-kill", "container-exit", "oom-kill", "shutdown")


def _zones(app: Application) -> list[str]:
    """Return a node selector for each zone that hosts the application's pods.

    Returns no selector if the cluster has a single zone.
    """
    used = {app.zones[node] for node in app.hosts} - {""}
    return [f"node[{ZONE}={zone}]" for zone in sorted(used) if {zone} != set(app.zones.values())]


def _runs_program(workload: Workload, scripted: Collection[str]) -> bool:
    return any(found["image"] not in scripted for found in workload.pods[0]["spec"]["containers"])


def _scalable(app: Application, wanted: Collection[str]) -> list[str]:
    """Return the workloads that the fault ``scale-down`` may hit; none unless it is ``wanted``.

    This fault is opt-in, since few systems tolerate it.
    """
    return [
        name
        for name, workload in app.workloads.items()
        if workload.kind in ("Deployment", "StatefulSet") and workload.replicas > 1
        if "scale-down" in wanted
    ]


def _has_volume(workload: Workload) -> bool:
    volumes = workload.pods[0]["spec"].get("volumes", ())
    return any(volume.keys() & {"emptyDir", "persistentVolumeClaim"} for volume in volumes)


def _program_faults(workload: Workload, app: Application) -> Iterator[Fault]:
    """Yield the faults that test a program's own logic: its retries, timeouts and leadership."""
    leaders = [name for name in map(name_of, workload.pods) if name in app.leaders]
    followers = [name for name in map(name_of, workload.pods) if name not in leaders]
    pod = leaders[0] if leaders else f"1 of {workload.selector}"
    yield from (faults.Pause(pod), faults.Partition(pod))
    if leaders and followers:
        yield faults.ClockSkew(followers[0], 60)
    if any(workload.name in served for served in app.services.values()):
        yield faults.HttpAbort(workload.selector, phase="response", probability=0.3)
    if _has_volume(workload):
        yield faults.DiskSlow(pod, 2.0)


def _real_pod_faults(
    workload: Workload, possible: Collection[str], groups: Sequence[Group]
) -> Iterator[Fault]:
    """Yield a crash, a pause and a full network isolation for a workload with real pods.

    Pod names differ between runs, so one pod is chosen by selector. A StatefulSet's pods keep their
    names and any of them may be the leader, so each of them is hit. That is not needed if their
    traffic identifies the leader.
    """
    own = next((group for group in groups if group.workloads == (workload.name,)), None)
    pods = [f"1 of {workload.selector}"]
    if workload.kind == "StatefulSet":
        pods = sorted(map(name_of, workload.pods))[:_MEMBERS_MAX]
    for pod in pods:
        yield faults.ContainerExit(pod, 137)
        lasting = (faults.Pause(pod), faults.Partition(pod))
        yield from (fault for fault in lasting if fault.name in possible and not own)
    if own:
        yield faults.Partition(own.selector(1))


def _protocol_of(plan: Plan) -> type[Node] | None:
    given = plan.cluster.get("protocol")
    if given is None:
        return None
    return (given if isinstance(given, Protocol) else load_protocol(given)).node


def _is_tolerated(protocol: type[Node], name: str) -> bool:
    return not is_wanted(name, ("bit-rot", "disk-loss", *protocol.excluded_faults))


def _store_faults(protocol: type[Node]) -> Iterator[Fault]:
    """Yield the faults that test the control plane's consensus protocol: leader loss, power cut."""
    for kind in (faults.Kill, faults.Partition, faults.Pause):
        yield kind("master/leader")
    if protocol.recovers:
        yield faults.Kill("master/*")


def kill_duration_s(plan: Plan, random: Random) -> float:
    """Return how long a killed node stays down: always longer than ``--max-outage``."""
    return jitter(max(_KILL_S, (plan.limits.outage_s or 0) + _PAST_LIMIT_S), random, 1)


def sweep(
    plan: Plan,
    app: Application,
    scripted: Collection[str],
    real_pod_faults: Collection[str] = (),
    seed: int = 0,
    groups: Sequence[Group] = (),
) -> list[Experiment]:
    """Return the single-fault experiments: one per node, zone, drain, rollout, workload, restart.

    An upgrade comes first, and then the faults that are aimed at replica groups (``groups``). With
    real pods, the experiments are instead sorted by ``urgency``. Faults of a real pod's disk come
    last, since the application must be reinstalled after each of them.
    """
    random = Random(f"{seed}/sweep")
    drain_s = max(_DRAIN_S, (plan.limits.drain_s or 0) + _PAST_LIMIT_S)
    durations = _REAL_PROGRAM_S if plan.real_time else _PROGRAM_S
    turns = count(random.randrange(len(durations)))

    def candidates() -> Iterator[tuple[str, Fault, float | None]]:
        if protocol := _protocol_of(plan):
            for fault in _store_faults(protocol):
                if _is_tolerated(protocol, fault.name):
                    yield str(fault), fault, jitter(_STORE_S, random, 1)
        for group, targets in (("node", app.hosts), ("zone", _zones(app))):
            yield from ((group, faults.Kill(t), kill_duration_s(plan, random)) for t in targets)
        yield from (("drain", faults.Drain(n), jitter(drain_s, random, 1)) for n in app.hosts)
        for name in _scalable(app, plan.faults):
            yield f"scale-down {name}", faults.ScaleDown(name), jitter(_SCALED_S, random)
        for name, workload in app.workloads.items():
            if can_roll(workload.object):
                yield f"rollout {name}", faults.RolloutRestart(name), None
            yield f"pod of {name}", faults.PodKill(f"1 of {workload.selector}"), None
            if not _runs_program(workload, scripted):
                continue
            real = _real_pod_faults(workload, real_pod_faults, groups)
            for fault in real if plan.real_time else _program_faults(workload, app):
                for_s = (
                    jitter(durations[next(turns) % len(durations)], random)
                    if fault.spec.lasting
                    else None
                )
                yield f"{fault.name} {name}", fault, for_s

    found = [
        Experiment(group, Schedule([Entry(jitter(0.5, random, 1), fault, for_s)]))
        for group, fault, for_s in candidates()
    ]
    found += _restarts(plan, app, jitter(0.5, random, 1))
    possible = real_pod_faults if plan.real_time else _SIMULATED_POD_FAULTS
    found[:0] = group_experiments(plan, app, groups, possible, random)
    if plan.real_time:
        checks_data = plan.write_check is not None
        found.sort(key=lambda each: urgency(each.schedule, checks_data=checks_data))
    wanted = [
        experiment
        for experiment in found
        if all(is_wanted(entry.fault.name, plan.faults) for entry in experiment.schedule.entries)
    ]
    of_disks = disk_experiments(plan, app, groups, real_pod_faults, random)
    return [*upgrade_experiments(plan), *wanted, *of_disks]


def _restarts(plan: Plan, app: Application, begin_s: float) -> Iterator[Experiment]:
    """Yield experiments that restart all pods of a StatefulSet, or the whole cluster.

    Only StatefulSets with several pods are restarted, and the whole cluster only on virtual time. A
    container that only restarts would skip admission and scheduling, so the pods are deleted.
    """
    for name, workload in app.workloads.items():
        if workload.kind == "StatefulSet" and workload.replicas > 1:
            entry = Entry(begin_s, faults.PodKill(workload.selector))
            yield Experiment(f"restart {name}", Schedule([entry]), is_preparation=True)
    owned = [workload.selector for workload in app.workloads.values() if workload.kind != "Pod"]
    if owned and not plan.real_time:
        lost_s = round(begin_s + _NODES_LOST_S, 2)
        entries = [
            Entry(begin_s, faults.Kill("node/*"), _NODES_LOST_S + 1 + _MASTERS_DOWN_S),
            Entry(lost_s, faults.PodKill("pod/*/*" if len(owned) == len(app.workloads) else owned)),
            Entry(round(lost_s + 1, 2), faults.Kill("master/*"), _MASTERS_DOWN_S),
        ]
        yield Experiment("restart", Schedule(entries), is_preparation=True)


def _replaceable(app: Application) -> tuple[list[str], list[str]]:
    """Return the pod selectors and nodes that are safe to hit, because they have no bare pod.

    Nothing replaces a bare pod, so its loss would hide other findings.
    """
    workloads = list(app.workloads.values())
    owned = [workload for workload in workloads if workload.kind != "Pod"] or workloads
    taken = {state_of(workload.object).node for workload in workloads if workload.kind == "Pod"}
    hosts = [node for node in app.hosts if node not in taken] or app.hosts
    return [workload.selector for workload in owned], hosts


class _TargetPicker:
    """Picks targets among an application's pods and the nodes that run them."""

    def __init__(self, app: Application, scripted: Collection[str], random: Random) -> None:
        self._app, self._random, self.pick = app, random, random.choice
        workloads = list(app.workloads.values())
        self._pods = [workload.selector for workload in workloads]
        self._rollable = [workload.name for workload in workloads if can_roll(workload.object)]
        programs = [workload for workload in workloads if _runs_program(workload, scripted)]
        self._programs = [workload.selector for workload in programs]
        self._writers = [workload.selector for workload in programs if _has_volume(workload)]

    def _one(self, selectors: list[str]) -> str:
        return f"1 of {self.pick(selectors)} seed {self._random.randrange(1000)}"

    def generators(self, only: Collection[str] | None) -> Mapping[str, Callable[[], Fault]]:
        """Map the name of each fault that can hit the application to a function that generates it.

        With real pods, ``only`` names the faults that can be injected inside them. It is None for
        simulated pods.
        """
        pick, one, hosts, pods = self.pick, self._one, self._app.hosts, self._pods

        replaced, drainable = _replaceable(self._app)

        # A real pod has another name in the next run.
        leaders = self._app.leaders if only is None else ()

        def reaches(name: str) -> bool:
            return only is None or name in only

        def host_or_pod(name: str) -> str:
            # Prefer a pod that holds a Lease, to force a change of leader.
            if leaders and self._random.random() < 0.5:
                return pick(leaders)
            return one(pods) if reaches(name) and self._random.random() < 0.7 else pick(hosts)

        def partition() -> Fault:
            if reaches("partition") and len(self._programs) > 1 and self._random.random() < 0.5:
                return faults.Partition(self._random.sample(self._programs, 2))
            return faults.Partition(host_or_pod("partition"), one_way=self._random.random() < 0.25)

        found: dict[str, Callable[[], Fault]] = {
            "kill": lambda: faults.Kill(pick([*hosts, *_zones(self._app)])),
            "shutdown": lambda: faults.Shutdown(pick(drainable)),
            "drain": lambda: faults.Drain(pick(drainable)),
            "pod-kill": lambda: faults.PodKill(one(replaced)),
            "container-exit": lambda: faults.ContainerExit(one(pods), pick((1, 137))),
            "oom-kill": lambda: faults.OomKill(one(pods)),
            "pause": lambda: faults.Pause(host_or_pod("pause")),
            "partition": partition,
            "loss": lambda: faults.Loss(host_or_pod("loss"), pick((0.05, 0.2, 0.5))),
            "delay": lambda: faults.Delay(host_or_pod("delay"), pick((0.02, 0.1, 0.5))),
        }
        if self._rollable:
            found["rollout-restart"] = lambda: faults.RolloutRestart(pick(self._rollable))
        inside: dict[str, Callable[[], Fault]] = {}
        if programs := self._programs:
            inside |= {
                "clock-skew": lambda: faults.ClockSkew(one(programs), pick((-60, -5, 5, 60))),
                "dns-error": lambda: faults.DnsError(one(programs)),
                "http-abort": lambda: faults.HttpAbort(
                    one(programs), phase="response", probability=0.3
                ),
            }
        if writers := self._writers:
            inside["disk-slow"] = lambda: faults.DiskSlow(one(writers), pick((0.05, 0.3, 2.0)))
            inside["disk-full"] = lambda: faults.DiskFull(one(writers))
        found |= {name: generate for name, generate in inside.items() if reaches(name)}
        return found if hosts else {}


def combination(
    plan: Plan,
    seed: int,
    app: Application,
    masters: int,
    scripted: Collection[str],
    real_pod_faults: Collection[str] = (),
    groups: Sequence[Group] = (),
) -> Schedule:
    """Generate overlapping faults, most aimed at the application and some at the cluster.

    Unless ``plan.faults`` excludes it, at least one fault takes out a pod.

    Raises:
        UnsupportedFault: One of ``plan.faults`` cannot be generated for this application.
    """
    random, wanted, duration_s = Random(f"{seed}/application"), plan.faults, plan.duration_s
    aimed = _TargetPicker(app, scripted, random).generators(
        real_pod_faults if plan.real_time else None
    )
    if scalable := _scalable(app, wanted):
        aimed = {**aimed, "scale-down": lambda: faults.ScaleDown(random.choice(scalable))}
    selectors, hosts = _replaceable(app)
    nodes = tuple(node.removeprefix("node/") for node in hosts or app.zones)
    topology = Topology(masters, nodes, tuple(selectors))
    general = faults.generated_faults(topology)
    of_disks = list(disk_experiments(plan, app, groups, real_pod_faults, random))
    damage = disk_entries(of_disks, seed, duration_s)
    damaging = {each.schedule.entries[0].fault.name for each in of_disks}
    generated = [word for word in wanted if word not in SWEEP_ONLY_FAULTS]
    _require_known(generated, sorted({*aimed, *general, *damaging}))
    names = [name for name in aimed if is_wanted(name, wanted)]
    others = [name for name in general if is_wanted(name, wanted)]
    if protocol := _protocol_of(plan):
        others = [name for name in others if name in wanted or _is_tolerated(protocol, name)]
    background = faults.generate(seed, topology, duration_s, others).entries
    if not names:
        return Schedule([*background, *damage] if others or not damage else damage)
    kept = len(background) // (1 if protocol else 3)
    entries = random.sample(background, kept if others else 0)
    enabled = random.sample(names, min(random.randint(3, 6), len(names)))
    chosen = [random.choice([name for name in names if name in _DISRUPTIVE] or names)]
    chosen += random.choices(enabled, k=random.randint(1, 3 + min(int(duration_s / 30), 1000)))
    for name in chosen:
        fault, at_s = aimed[name](), round(random.uniform(0, 0.8 * duration_s), 2)
        for_s = min(random.uniform(1, random.choice((15, 120))), 0.9 * (duration_s - at_s))
        entries.append(Entry(at_s, fault, round(for_s, 2) if fault.spec.lasting else None))
    possible = real_pod_faults if plan.real_time else _SIMULATED_POD_FAULTS
    return Schedule([*entries, *damage, *group_entries(plan, seed, app, groups, possible)])


def _require_known(wanted: Collection[str], possible: list[str]) -> None:
    for word in wanted:
        if not any(is_wanted(name, [word]) for name in possible):
            close = [] if word in CATALOGUE else get_close_matches(word, possible, 1)
            advice = f"did you mean {close[0]}?" if close else f"choose from {', '.join(possible)}"
            raise UnsupportedFault(f"cannot generate {word!r} for this application; {advice}")
