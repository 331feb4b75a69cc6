"""One simulated run of a Raft group, from one seed.

Invariants are checked at every step. At the end the faults stop, except on a minority,
and the rest must elect a leader, commit, read and agree.
"""

from random import Random
from typing import ClassVar

from attrs import frozen

from kube_actors._base.invariants import InvariantViolation
from kube_actors.faults import Schedule
from kube_actors.selftest.raft.checkers import check_history, check_linearizable
from kube_actors.selftest.raft.faults import RaftInjector
from kube_actors.selftest.raft.group import SimulatedGroup
from kube_actors.selftest.raft.liveness import run_liveness
from kube_actors.selftest.raft.member import SimulatedMember
from kube_actors.selftest.raft.recorder import Recorder
from kube_actors.selftest.raft.swarm import SwarmConfig
from kube_actors.simulation.protocol import TICK_S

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


class RaftSimulation(SimulatedGroup):
    """One run of a Raft group; ``member_type`` is the members' class, ``recorder`` records it."""

    member_type: ClassVar[type[SimulatedMember]] = SimulatedMember
    injector: RaftInjector

    def __init__(
        self,
        seed: int,
        swarm: SwarmConfig,
        schedule: Schedule,
        *,
        member_type: type[SimulatedMember] | None = None,
        recorder: Recorder | None = None,
    ) -> None:
        super().__init__(Random(seed), swarm, member_type or self.member_type, recorder)
        self.seed = seed
        self.schedule = schedule
        self.network.keeps_history = any(e.fault.name == "redeliver" for e in schedule.entries)
        self.injector = RaftInjector(self, seed)

    def run(self) -> Outcome:
        """Run the faulty phase and then the healed one. Raises InvariantViolation."""
        if violation := self.execute(self.schedule):
            raise InvariantViolation(violation)
        return self.outcome()

    def begin(self, requests: int | None) -> None:
        """Start the members and the clients."""
        for host in self.hosts.values():
            self.start(host)
        self.clients.start(self.swarm.operations if requests is None else requests)
        if self.swarm.rebuild:
            self.after(5 * TICK_S, self._reconcile_members)

    def finish(self) -> None:
        """Stop the clients and the faults, and check the recovery. Raises InvariantViolation."""
        self.now_s = self.end_s
        self.clients.stopped = True
        self.injector.heal()
        self.advance(self.now_s)
        run_liveness(self)
        check_history(self.ledger, self.clients.history)
        if self.recorder is not None or self.seed % CHECKED_EVERY == 0:
            check_linearizable(self.clients.history, self.ledger.executed)

    def outcome(self) -> Outcome:
        """Return the statistics and digest of the run so far."""
        ledger = self.ledger
        return Outcome(
            steps=self.events,
            simulated_us=self.clients.now_us,
            terms=max(ledger.leaders, default=0),
            chosen=ledger.last_chosen,
            answered=sum(operation.outcome == "ok" for operation in self.clients.history),
            withheld=sum(count for count, _ in self.budget.withheld.values()),
            digest=hash((self.checksum, ledger.digests[-1], ledger.last_chosen)),
        )

    def _reconcile_members(self) -> None:
        self.administrator.leaves_joint = self.healed
        self.administrator.reconcile()
        self.after(5 * TICK_S, self._reconcile_members)
