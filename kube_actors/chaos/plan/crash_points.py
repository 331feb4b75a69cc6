"""Plans a fault at each kind of operation that a store performs on its volumes. Pure.

A first run ages the store, and shows the kinds. Each further run stops a volume at one kind, and
injects a fault there. Any run may show new kinds, above all in the store's recovery.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from random import Random
from typing import Final, Literal, NamedTuple

from attrs import evolve, frozen

from kube_actors import faults
from kube_actors.chaos.plan.application import Application
from kube_actors.chaos.plan.disk_faults import CORRUPTION, disk_experiments, named_disk_faults
from kube_actors.chaos.plan.experiment import Experiment, is_wanted
from kube_actors.chaos.plan.groups import Group
from kube_actors.chaos.plan.plan import Plan
from kube_actors.faults import DiskPoint, Entry, Schedule

DISK_POINT: Final = "disk-point"
HERE: Final = "here"
"""In a fault after a ``DiskPoint``, the target for the pod whose volume has stopped."""
WRITING_S: Final = 30.0
"""The longest real time for which one ``DiskPoint`` sends writes."""
_IDLE_S: Final = 310.0
"""The wait after the ageing, for work that a timer starts, such as a checkpoint every 5 minutes."""
_RECOVERY_S: Final = 60.0
_LEAD_S = _POWER_CUT_S = 1.0
_AGEING: Final = Entry(_LEAD_S, DiskPoint(writes=20_000, wait_s=_IDLE_S))
_FULL_S, _FAILING_SYNCS_S = 5.0, 0.5
_AFTERMATH_S: Final = 5.0
"""For how long a store goes on after its disk has failed, before it is stopped."""
_ROUTINE_COUNT: Final = 128
"""An operation that the ageing shows this often serves ordinary writes, in any phase."""
_ALLOCATING_CALLS: Final = ("append", "create", "mkdir", "allocate")
_LIKELIEST_FIRST: Final = ("names", "latest", "torn", "data", "zeros", "all", "none", "hole")
"""The survivors that leave a state which no earlier operation could have left come first."""

DiskPhase = Literal["first start", "writes", "idle", "recovery"]


class OperationKind(NamedTuple):
    """A kind of operation on a volume, in one phase of a store's life.

    ``operation`` and ``previous`` are those of a ``DiskPoint``.
    """

    phase: DiskPhase
    operation: str
    previous: str

    @property
    def call(self) -> str:
        """The name of the call, such as ``rename``."""
        return self.operation.partition(" ")[0]

    @property
    def pattern(self) -> str:
        """The glob for the file's path in its volume. For a directory, it ends with a slash."""
        return self.operation.partition(" ")[2]

    def __str__(self) -> str:
        previous = f" (after {self.previous})" if self.previous else ""
        phase = {"first start": " in the first start", "recovery": " in a recovery"}
        return f"{self.operation}{previous}{phase.get(self.phase, '')}"


class Sighting(NamedTuple):
    """A kind of operation that a run saw, after which a power cut could leave ``survivors``.

    ``times`` is rounded down to a power of two. ``writes`` is the number of writes that had been
    sent to age the installation when the kind first appeared in the run.
    """

    kind: OperationKind
    survivors: str
    times: int
    writes: int


@frozen
class DiskActivity:
    """What a run with ``DiskPoint`` steps saw of the operations on the volumes.

    Attributes:
        reached: The steps that were carried out, each with the time at which it ended.
        missed: The steps whose operation did not occur.
        writes: The acknowledged writes that all such steps have sent to the installation.
        is_half_full: True if the writes ended early, so as not to fill a volume.
        has_separate_set_up: True if a program other than the store initialised a volume, or if
            the installation waited for a program that used a volume.
    """

    sightings: tuple[Sighting, ...] = ()
    reached: tuple[tuple[float, DiskPoint], ...] = ()
    missed: tuple[DiskPoint, ...] = ()
    writes: int = 0
    is_half_full: bool = False
    has_separate_set_up: bool = False


class Point(NamedTuple):
    """A fault at a kind of operation: ``kill`` with its ``survivors``, or a disk fault."""

    kind: OperationKind
    fault: str
    survivors: str = ""


def _power_cut(target: str, at_s: float = _LEAD_S) -> Entry:
    return Entry(at_s, faults.Kill(target), _POWER_CUT_S)


def ageing_experiment(fault_names: Collection[str]) -> Experiment:
    """Return the experiment that ages a store, and shows its kinds of operation.

    If the ``fault_names`` of ``point_faults`` have power cuts, a power cut shows the recovery too.
    """
    entries, title = [_AGEING], "ageing"
    if "kill" in fault_names:
        entries.append(_power_cut("node/*"))
        title += ", then a power cut of all nodes"
    return Experiment(DISK_POINT, Schedule(entries), is_preparation=True, title=title)


def disk_points_of(schedule: Schedule | None) -> list[DiskPoint]:
    """Return a schedule's ``DiskPoint`` steps."""
    entries = schedule.entries if schedule else ()
    return [entry.fault for entry in entries if isinstance(entry.fault, DiskPoint)]


def first_start_entries(schedule: Schedule) -> Sequence[Entry]:
    """Return the point during the installation and its fault, if a schedule begins with them."""
    first = schedule.entries[0].fault if schedule.entries else None
    return schedule.entries[:2] if isinstance(first, DiskPoint) and first.first_start else ()


def point_faults(plan: Plan) -> list[str]:
    """Return the names of the faults to inject at each kind of operation, or of file."""
    if not (plan.write_check and plan.skip_idle):
        return []
    cuts = ["kill"] if is_wanted("kill", plan.faults) or DISK_POINT in plan.faults else []
    return [*cuts, *sorted(named_disk_faults(plan) & {"disk-full", "io-error", CORRUPTION})]


def aged_corruptions(
    plan: Plan, young: Application, aged: Application, groups: Sequence[Group], writes: int
) -> Iterator[Experiment]:
    """Yield experiments that corrupt the kinds of file which only an aged store has.

    ``young`` is the application after a run without faults, and ``aged`` after ``writes`` writes.
    """
    known = {pattern for patterns in young.file_kinds.values() for pattern in patterns}
    new = {pod: tuple(p for p in own if p not in known) for pod, own in aged.file_kinds.items()}
    app, ageing = evolve(aged, file_kinds=new), Entry(0, DiskPoint(writes=writes))
    for experiment in disk_experiments(plan, app, groups, [CORRUPTION], Random("aged")):
        entries = experiment.schedule.entries
        if isinstance(fault := entries[0].fault, faults.DiskCorrupt) and fault.path != "*":
            yield experiment._replace(group=DISK_POINT, schedule=Schedule([ageing, *entries]))


class PointQueue:
    """Chooses the next point to try, from what the runs so far have shown.

    Each kind of operation gets one turn before any kind gets a second, and rare kinds come first.
    ``fault_names`` are the result of ``point_faults``, and ``ageing`` is what the run of the
    ``ageing_experiment`` saw. A power cut hits all nodes on which ``app`` has a volume, so that no
    replica can repair a loss from its memory.

    Attributes:
        tried: The points at which a fault was injected.
    """

    def __init__(self, fault_names: Sequence[str], app: Application, ageing: DiskActivity) -> None:
        self._fault_names, self._ageing = fault_names, ageing
        sizes = {name: len(app.workloads[name].pods) for name in sorted(app.on_disks)}
        nodes = (f"nodes of {Group((name,), ()).selector(1, size)}" for name, size in sizes.items())
        self._power_cut = _power_cut(",".join(nodes))
        during_writes = [each for each in ageing.sightings if each.kind.phase == "writes"]
        self._routine = {each.kind[1:] for each in during_writes if each.times >= _ROUTINE_COUNT}
        self._mature_writes = max((each.writes for each in during_writes), default=0)
        self._experiments: dict[Point, Experiment] = {}
        self._times = Counter[OperationKind]()
        self._pending: list[Point] = []
        self._turns = Counter[tuple[OperationKind, str]]()
        self._missed: set[OperationKind] = set()
        self.tried: list[Point] = []
        aged = Entry(_LEAD_S, DiskPoint(writes=self._mature_writes))
        self._add(ageing, [aged, self._power_cut])

    def __len__(self) -> int:
        """Return the number of points that are left."""
        return len(self._pending)

    @property
    def taken(self) -> int:
        """The number of experiments that ``take`` has returned."""
        return self._turns.total()

    @property
    def kinds(self) -> set[OperationKind]:
        """All kinds of operation at which a fault is planned or has been tried."""
        return {point.kind for point in self._experiments}

    @property
    def missed(self) -> set[OperationKind]:
        """The kinds of operation that runs have waited for, but that no run has reached."""
        return self._missed - {point.kind for point in self.tried}

    def take(self) -> Experiment:
        """Remove the most promising point from the queue, and return its experiment."""
        point = min(self._pending, key=self._rank)
        self._pending.remove(point)
        self._turns[point.kind, point.fault] += 1
        return self._experiments[point]

    def learn(self, experiment: Experiment, activity: DiskActivity) -> None:
        """Note whether a run reached its point, and queue the new points that it showed."""
        points = (point for point, each in self._experiments.items() if each == experiment)
        if (point := next(points, None)) is None:
            return
        if activity.missed:
            self._missed.add(point.kind)
        elif any(step.operation for _, step in activity.reached):
            self.tried.append(point)
        is_repeatable = point.fault == "kill" and point.kind.phase != "recovery"
        is_repeatable &= not (activity.missed or first_start_entries(experiment.schedule))
        self._add(activity, experiment.schedule.entries if is_repeatable else ())

    def _rank(self, point: Point) -> tuple[int, ...]:
        kind, turns = point.kind, self._turns[point.kind, point.fault]
        # After these points, the store must be installed and aged again.
        ends_installation = kind.phase == "first start" or point.fault != "kill"
        odds = _LIKELIEST_FIRST.index(point.survivors) if point.survivors else 0
        return kind in self._missed, turns > 0, ends_installation, turns, self._times[kind], odds

    def _add(self, activity: DiskActivity, crash: Sequence[Entry]) -> None:
        """Queue a run's new points. The faults ``crash`` lead to the recovery that the run saw."""
        for kind, survivors, times, _ in activity.sightings:
            if not self._is_worth_trying(kind, activity, crash):
                continue
            self._times[kind] = max(self._times[kind], times)
            for point in self._points_at(kind, survivors):
                if point not in self._experiments:
                    self._experiments[point] = self._experiment(point, crash)
                    self._pending.append(point)

    def _is_worth_trying(
        self, kind: OperationKind, activity: DiskActivity, crash: Sequence[Entry]
    ) -> bool:
        if kind.phase == "writes":
            return True
        if kind[1:] in self._routine:
            return False
        if kind.phase == "recovery":
            return bool(crash)
        if kind.phase == "idle":
            return kind._replace(phase="writes") not in self._times and activity is self._ageing
        return activity is self._ageing and not activity.has_separate_set_up

    def _points_at(self, kind: OperationKind, survivors: str) -> Iterator[Point]:
        if "kill" in self._fault_names:
            yield Point(kind, "kill", survivors)
        if kind.phase in ("writes", "idle"):
            if "disk-full" in self._fault_names and kind.call in _ALLOCATING_CALLS:
                yield Point(kind, "disk-full")
            if "io-error" in self._fault_names and kind.call == "fsync":
                yield Point(kind, "io-error")

    def _experiment(self, point: Point, crash: Sequence[Entry]) -> Experiment:
        kind = point.kind
        step = DiskPoint(
            kind.operation,
            kind.previous,
            point.survivors,
            writes=2 * self._ageing.writes if kind.phase == "writes" else 0,
            wait_s={"idle": 2 * _IDLE_S, "recovery": _RECOVERY_S}.get(kind.phase, 0),
            first_start=kind.phase == "first start",
        )
        if kind.phase == "first start":
            entries = [Entry(_LEAD_S, step), _power_cut(HERE)]
        elif kind.phase == "recovery":
            entries = [*crash, Entry(_LEAD_S, step), self._power_cut]
        else:
            aged = Entry(_LEAD_S, DiskPoint(writes=self._mature_writes))
            entries = [aged, Entry(_LEAD_S, step), *(_disk_faults_at(point) or [self._power_cut])]
        return Experiment(DISK_POINT, Schedule(entries), is_preparation=True, title=_title(point))


def _disk_faults_at(point: Point) -> list[Entry]:
    """Return a point's disk fault and the stop that follows it; nothing for a power cut."""
    if point.fault == "disk-full":
        restart = Entry(_LEAD_S + _FULL_S + _AFTERMATH_S, faults.PodFailure(HERE), 1.0)
        return [Entry(_LEAD_S, faults.DiskFull(HERE), _FULL_S), restart]
    if point.fault == "io-error":
        # The other files stay healthy, so that the store can build on the failed sync.
        path = "*" if point.kind.pattern.endswith("/") else f"*/{point.kind.pattern.split('/')[-1]}"
        failing = faults.IoError(HERE, methods=("fsync",), path=path)
        return [Entry(_LEAD_S, failing, _FAILING_SYNCS_S), _power_cut(HERE, _LEAD_S + _AFTERMATH_S)]
    return []


def _title(point: Point) -> str:
    if point.fault == "kill":
        return f"power cut at {point.kind}, survivors: {point.survivors}"
    return f"{'full disk' if point.fault == 'disk-full' else 'failure'} at {point.kind}"
