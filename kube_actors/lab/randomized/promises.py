"""Control runs that tell a liveness bug from a guarantee that the protocol never gave.

Chain replication needs all its network links, and a simple Paxos never fills a follower's gaps.
Neither is a bug. So a violation counts only if the protocol passes the easiest test of the same
property.
"""

from typing import Final

from attrs import evolve

from kube_actors import faults
from kube_actors.consensus import Protocol
from kube_actors.faults import Entry, Schedule
from kube_actors.lab.randomized.nemesis import Trial
from kube_actors.lab.randomized.overrides import overrides_of
from kube_actors.lab.randomized.setup import Setup
from kube_actors.lab.randomized.simulator import Simulation, simulate
from kube_actors.simulation.protocol import Status, Watcher

CATCH_UP: Final = "catch-up"
LASTING_CUT: Final = "residual-cut"
REASONS: Final = {
    CATCH_UP: "catch-up is not checked, since a replica that misses two commits stays behind; "
    "set `catches_up` on the class to True to require it, or to False",
    LASTING_CUT: "progress is not required under lasting cuts with which the protocol cannot "
    'start, or its leaders depose each other; "residual-cut" in `excluded_faults` leaves them out',
}
_SEEDS: Final = range(3)
_MISSED: Final = 2
_LIVENESS: Final = ("progress", CATCH_UP)


def unpromised(protocol: Protocol, setup: Setup, trial: Trial, timeout_s: float) -> str:
    """Check whether a liveness violation concerns a guarantee that the protocol never gave.

    Returns the key of ``REASONS`` that excuses the violation, or "". The test is a simple control
    run with the same kind of fault. If the control run violates safety, the result is "".
    """
    violation = trial.outcome.violation
    if violation is None or violation.invariant not in _LIVENESS:
        return ""
    overrides = overrides_of(trial.schedule)
    if violation.invariant == CATCH_UP and protocol.node.catches_up is not True:
        node = int(violation.object.removeprefix("node/"))
        brief = evolve(overrides, duration_s=12 * timeout_s, recovery_s=overrides.recovery_s / 4)
        for fault in (faults.Partition, faults.Kill):
            runs = (Simulation(protocol, seed, setup, brief) for seed in _SEEDS)
            seen = [_Absence(run, fault, node).violated() for run in runs]
            if not {*seen} <= {"", *_LIVENESS}:
                return ""
            if seen.count(CATCH_UP) > 1:
                return CATCH_UP
    entries = trial.schedule.entries
    if cuts := [entry.fault for entry in entries if isinstance(entry.fault, faults.ResidualCut)]:
        # Nodes that cannot hear each other may compete for ever, as in Raft without pre-vote.
        if trial.last_election_s > (trial.schedule.end_s + violation.time_s) / 2:
            return LASTING_CUT
        isolations = [faults.ResidualCut(cut.targets) for cut in cuts]
        fresh = evolve(overrides, duration_s=3 * timeout_s)
        for control in (isolations, cuts):
            schedule = Schedule(Entry(0, fault) for fault in (fresh, *control))
            for seed in _SEEDS:
                if found := simulate(protocol, seed, schedule, setup).violation:
                    return LASTING_CUT if found.invariant in _LIVENESS else ""
    return ""


class _Absence(Watcher):
    """A control run in which one follower misses a few commits, to see if it catches up.

    The follower is ``node`` if possible.
    """

    def __init__(
        self, simulation: Simulation, fault: type[faults.TargetedFault], node: int
    ) -> None:
        self._simulation = simulation
        self._fault = fault
        self._node = node
        self._entry: Entry | None = None
        self._next_commit: float = _MISSED

    def violated(self) -> str:
        """Run the simulation, and return the name of the violated invariant, or ""."""
        violation = self._simulation.run(Schedule(), self).violation
        return violation.invariant if violation else ""

    def on_status(self, node: int, status: Status) -> None:
        """Partition or kill one follower after a few commits; end that fault after a few more."""
        simulation = self._simulation
        now_s = simulation.now_s
        remaining_s = 0.9 * simulation.setup.duration_s - now_s
        if status.committed < self._next_commit or remaining_s <= 0:
            return
        if self._entry is None:
            absent = self._node if self._node != node else node % len(simulation.hosts) + 1
            self._entry = Entry(now_s, self._fault(f"node/{absent}"), remaining_s)
            simulation.injector.schedule(self._entry)
            self._next_commit = status.committed + _MISSED
        elif now_s > self._entry.at_s:
            simulation.injector.shorten(self._entry, now_s - self._entry.at_s + 1e-9)
            self._next_commit = float("inf")
