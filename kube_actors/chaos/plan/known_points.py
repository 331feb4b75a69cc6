"""Turns the disk operations that runs have seen into crash points and their experiments. Pure."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from kube_actors.chaos.plan.application import Application
from kube_actors.chaos.plan.crash_points import (
    DiskActivity,
    OperationKind,
    Point,
    Sighting,
    ageing_step,
    disk_points_of,
    needs_new_installation,
    point_experiment,
    power_cut_of_volumes,
)
from kube_actors.chaos.plan.experiment import Experiment
from kube_actors.faults import Entry

_ROUTINE_COUNT: Final = 128
"""A disk operation with this many occurrences in the ageing is part of every ordinary write.

Such an operation gets crash points only during the writes, and none in a recovery or while idle.
"""
_ALLOCATING_CALLS: Final = ("append", "create", "mkdir", "allocate")
_SPARE_WRITES: Final = 500
"""A margin for each estimate of the number of writes after which an operation recurs."""


class Effort(NamedTuple):
    """A sort key for the cost of reaching an experiment's crash points; the cheapest is first."""

    needs_new_installation: bool
    wait_s: float
    writes: int

    @classmethod
    def of(cls, experiment: Experiment) -> "Effort":
        """Add up the most writes and the longest waits of an experiment's crash points."""
        points = [point for point in disk_points_of(experiment.schedule) if point.operation]
        wait_s, writes = sum(each.wait_s for each in points), sum(each.writes for each in points)
        return cls(needs_new_installation(experiment.schedule), wait_s, writes)


class KnownPoints:
    """The crash points that the runs so far have shown.

    ``fault_names`` are the result of ``point_faults``, and ``ageing`` is what the run of the
    ``ageing_experiment`` saw.

    Attributes:
        experiments: The quickest known experiment for each point, in the order of discovery.
        times: How often each point has occurred in one run, at most.
        kind_times: The same for each kind of operation.
    """

    def __init__(self, fault_names: Sequence[str], app: Application, ageing: DiskActivity) -> None:
        self._fault_names, self._ageing = fault_names, ageing
        during_writes = [each for each in ageing.sightings if each.phase == "writes"]
        self._routine = {each.kind for each in during_writes if each.times >= _ROUTINE_COUNT}
        self._timed = _timed_kinds(ageing)
        self._under_load = {each.kind for each in during_writes} - self._timed
        writes = max((each.writes for each in during_writes), default=0)
        # Leave room in a small volume for the writes that lead to a point.
        self._aged = ageing_step(min(writes, ageing.writes // 2) if ageing.is_half_full else writes)
        self._power_cut = power_cut_of_volumes(app)
        self.experiments: dict[Point, Experiment] = {}
        self.times = Counter[Point]()
        self.kind_times = Counter[OperationKind]()
        self.add(ageing, [self._aged, self._power_cut])

    def add(self, activity: DiskActivity, crash: Sequence[Entry]) -> None:
        """Add a run's points. The faults ``crash`` lead to the recovery that the run saw."""
        for seen in activity.sightings:
            if not self._is_worth_trying(seen, activity, crash):
                continue
            earlier = crash if seen.phase == "recovery" else [self._aged]
            # Under a steady load, the count of a recurring operation would have doubled again.
            has_ceased = 3 * seen.doubled_at + _SPARE_WRITES < self._ageing.writes
            is_early = seen.phase == "writes" and activity is self._ageing and has_ceased
            for point in self._points_at(seen):
                self.kind_times[seen.kind] = max(self.kind_times[seen.kind], seen.times)
                early = point._replace(phase="first writes")
                if is_early or (seen.phase == "writes" and early in self.experiments):
                    self._add_point(early, seen.times, [], self._ageing.writes)
                else:
                    writes = 2 * self._ageing.writes // seen.times
                    self._add_point(point, seen.times, earlier, writes)

    def move_to_first_writes(self, point: Point) -> bool:
        """Plan to try a crash point again on a new installation, before the store has aged.

        Returns False, and plans nothing, unless the ageing's writes showed the point's operation.
        """
        if point.phase != "writes" or point.kind not in self._under_load:
            return False
        early = point._replace(phase="first writes")
        self._add_point(early, self.times[point], [], self._ageing.writes)
        return True

    def _add_point(self, point: Point, times: int, earlier: Sequence[Entry], writes: int) -> None:
        self.times[point] = max(self.times[point], times)
        experiment = point_experiment(point, earlier, self._power_cut, writes + _SPARE_WRITES)
        known = self.experiments.setdefault(point, experiment)
        # Many power cuts lead to the same recovery.
        if point.phase == "recovery":
            self.experiments[point] = min(known, experiment, key=Effort.of)

    def _is_worth_trying(
        self, seen: Sighting, activity: DiskActivity, crash: Sequence[Entry]
    ) -> bool:
        # An empty PID file keeps PostgreSQL from starting, by design, and endangers no data.
        if seen.kind.pattern.rpartition("/")[2] == "postmaster.pid":
            return False
        if seen.phase == "writes":
            return seen.kind not in self._timed
        if seen.kind in self._routine:
            return False
        if seen.phase == "recovery":
            return bool(crash)
        if seen.phase == "idle":
            return activity is self._ageing and seen.kind in self._timed
        return activity is self._ageing and not activity.has_separate_set_up

    def _points_at(self, seen: Sighting) -> Iterator[Point]:
        phase, kind = seen.phase, seen.kind
        if "kill" in self._fault_names:
            yield Point(phase, kind, "kill", seen.survivors)
        if phase in ("writes", "idle"):
            if "disk-full" in self._fault_names and kind.call in _ALLOCATING_CALLS:
                yield Point(phase, kind, "disk-full")
            if "io-error" in self._fault_names and kind.call == "fsync":
                yield Point(phase, kind, "io-error")


def _timed_kinds(ageing: DiskActivity) -> set[OperationKind]:
    """Return the kinds that the light load showed more often than the writes did.

    A timer probably starts these operations. A wait for a timer is quick only under the light
    load, since no time is skipped during the writes.
    """
    counts = {"writes": Counter[OperationKind](), "idle": Counter[OperationKind]()}
    for seen in ageing.sightings:
        if seen.phase in counts:
            counts[seen.phase] |= Counter({seen.kind: seen.times})
    return set(counts["idle"] - counts["writes"])
