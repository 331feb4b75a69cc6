"""One simulated run of a Raft group, from one seed.

Invariants are checked at every step. At the end the faults stop, except on a minority,
and the rest must elect a leader, commit, read and agree.
"""

from random import Random
from typing import ClassVar

from attrs import frozen

from kube_actors.faults import Operations, Schedule
from kube_actors.selftest.raft.checkers import check_history, check_linearizable
from kube_actors.selftest.raft.faults import RaftInjector
from kube_actors.selftest.raft.group import SimulatedGroup
from kube_actors.selftest.raft.liveness import run_liveness
from kube_actors.selftest.raft.member import SimulatedMember
from kube_actors.selftest.raft.recorder import Recorder
from kube_actors.selftest.raft.swarm import SwarmConfig
from kube_actors.selftest.schedule import entries_of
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


class RaftSimulation:
    """One run of a Raft group; ``member_type`` is the members' class, ``recorder`` records it."""

    member_type: ClassVar[type[SimulatedMember]] = SimulatedMember

    def __init__(
        self,
        seed: int,
        swarm: SwarmConfig,
        schedule: Schedule,
        *,
        member_type: type[SimulatedMember] | None = None,
        recorder: Recorder | None = None,
    ) -> None:
        self.seed = seed
        self.swarm = swarm
        self.recorder = recorder
        scheduled = entries_of(schedule, "raft", swarm)
        counts = (entry.fault.count for entry in scheduled if isinstance(entry.fault, Operations))
        self.group = SimulatedGroup(
            Random(seed),
            swarm,
            requests=next(counts, swarm.operations),
            member_type=member_type or self.member_type,
            recorder=recorder,
        )
        self.group.network.keeps_history = any(
            entry.fault.name == "redeliver" for entry in scheduled
        )
        self.injector = RaftInjector(self.group, scheduled, seed)

    def run(self) -> Outcome:
        """Run the faulty phase and then the healed one. Raises InvariantViolation."""
        group = self.group
        for host in group.hosts.values():
            group.start(host)
        group.clients.start()
        if self.swarm.rebuild:
            group.after(5 * TICK_S, self._reconcile_members)
        group.run_until(self.swarm.faults_s)
        self.heal()
        run_liveness(group)
        check_history(group.ledger, group.clients.history)
        if self.recorder is not None or self.seed % CHECKED_EVERY == 0:
            check_linearizable(group.clients.history, group.ledger.executed)
        return self.outcome()

    def outcome(self) -> Outcome:
        """Return the statistics and digest of the run so far."""
        group = self.group
        ledger = self.group.ledger
        return Outcome(
            steps=group.events,
            simulated_us=group.clients.now_us,
            terms=max(ledger.leaders, default=0),
            chosen=ledger.last_chosen,
            answered=sum(operation.outcome == "ok" for operation in group.clients.history),
            withheld=sum(count for count, _ in group.budget.withheld.values()),
            digest=hash((group.checksum, ledger.digests[-1], ledger.last_chosen)),
        )

    def heal(self) -> None:
        """Stop the clients and the faults, and restart the members that can start."""
        self.group.clients.stopped = True
        self.injector.heal()
        self.group.run_until(self.group.now_s)

    def _reconcile_members(self) -> None:
        group = self.group
        group.administrator.leaves_joint = group.healed
        group.administrator.reconcile()
        group.after(5 * TICK_S, self._reconcile_members)
