"""One simulated run of a Raft group, from one seed and one event heap.

Time is an integer of microseconds. Invariants are checked at every step. At the end the faults
stop, except on a minority, and the rest must elect a leader, commit, read and agree.
"""

from random import Random
from typing import ClassVar

from attrs import frozen

from kube_actors.faults import Operations, Redeliver
from kube_actors.simulation.raft.checkers import check_history, check_linearizable
from kube_actors.simulation.raft.faults import Injector
from kube_actors.simulation.raft.group import SimulatedGroup
from kube_actors.simulation.raft.liveness import run_liveness
from kube_actors.simulation.raft.member import SimulatedMember
from kube_actors.simulation.raft.recorder import Recorder
from kube_actors.simulation.raft.swarm import TICK_US, SwarmConfig
from kube_actors.simulation.schedule import FaultSchedule, catalogue_faults

CHECKED_EVERY = 16  # seeds: the general checker costs as much as the run


@frozen
class Outcome:
    """The statistics and digest of a run; two runs of one seed have equal outcomes."""

    steps: int
    simulated_us: int
    terms: int
    chosen: int
    answered: int
    withheld: int
    digest: int


class RaftSimulation:
    """One run of a Raft group; ``member_type`` is the members' class, ``recorder`` records it."""

    member_type: ClassVar[type[SimulatedMember]] = SimulatedMember

    def __init__(
        self,
        seed: int,
        swarm: SwarmConfig,
        schedule: FaultSchedule,
        *,
        member_type: type[SimulatedMember] | None = None,
        recorder: Recorder | None = None,
    ) -> None:
        self.seed = seed
        self.swarm = swarm
        self.recorder = recorder
        scheduled = catalogue_faults(schedule, "raft", swarm)
        counts = (entry.fault.count for entry in scheduled if isinstance(entry.fault, Operations))
        self.group = SimulatedGroup(
            Random(seed),
            swarm,
            requests=next(counts, swarm.operations),
            remember=any(isinstance(entry.fault, Redeliver) for entry in scheduled),
            member_type=member_type or self.member_type,
            recorder=recorder,
        )
        self.injector = Injector(self.group, scheduled, seed, recorder)
        if recorder is not None:
            recorder.watch(self.group.events, self.group.network, self.group.members)

    def run(self) -> Outcome:
        """Run the faulty phase and then the healed one. Raises InvariantViolation."""
        group = self.group
        for number in self.swarm.ids:
            group.start(group.members[number])
        self.injector.plan()
        group.clients.start()
        if self.swarm.rebuild:
            group.events.after(5 * TICK_US, self._administrate)
        group.events.run_until(int(self.swarm.faults_s * 1e6))
        self.heal()
        run_liveness(group)
        check_history(group.ledger, group.clients.history)
        if self.recorder is not None or self.seed % CHECKED_EVERY == 0:
            check_linearizable(group.clients.history)
        return self.outcome()

    def outcome(self) -> Outcome:
        """Return the statistics and digest of the run so far."""
        group, ledger = self.group, self.group.ledger
        return Outcome(
            steps=group.events.step,
            simulated_us=group.events.now_us,
            terms=max(ledger.leaders, default=0),
            chosen=ledger.last_chosen,
            answered=sum(operation.outcome == "ok" for operation in group.clients.history),
            withheld=sum(count for count, _ in group.budget.withheld.values()),
            digest=hash((group.events.digest, ledger.digests[-1], ledger.last_chosen)),
        )

    def heal(self) -> None:
        """Stop the faults; start everyone who can."""
        group = self.group
        group.clients.stopped = True
        self.injector.heal()
        group.healed = True
        for member in group.members.values():
            if member.raft is None and member.started and not member.gone:
                group.start(member)

    def _administrate(self, _: None, __: None) -> None:
        group = self.group
        group.administrator.leaves_joint = group.healed
        group.administrator.work()
        group.events.after(5 * TICK_US, self._administrate)
