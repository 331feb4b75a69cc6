"""Closed-loop clients of a simulated group, and the history of their operations.

A rejected request is retried at another member with the same number, so it may reach the log twice.
After a timeout the outcome is unknown and the client continues under a new name, because its
session must not be reused.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from kube_actors.selftest.raft.checkers import Ledger
from kube_actors.selftest.raft.member import SimulatedMember
from kube_actors.selftest.raft.registers import CAS, READ, WRITE, Operation
from kube_actors.selftest.raft.swarm import SwarmConfig
from kube_actors.simulation.protocol import Simulator

RETRY_S: Final = 0.03
TRIES_MAX: Final = 4


class Clients:
    """All clients. ``operations`` is keyed by log data; ``history`` is in invocation order."""

    def __init__(
        self,
        simulator: Simulator,
        swarm: SwarmConfig,
        ledger: Ledger,
        operations: dict[bytes, Operation],
        members: Mapping[int, SimulatedMember],
    ) -> None:
        self.swarm = swarm
        self.random = simulator.random.random
        self.simulator = simulator
        self.ledger = ledger
        self.operations = operations
        self.members: Sequence[SimulatedMember] = list(members.values())
        self.poll_s = swarm.timeout_us / 4e6  # A quarter of the timeout.
        self.history: list[Operation] = []
        self.last_client = 0
        self.leader = 0
        self.stopped = False

    @property
    def now_us(self) -> int:
        """The simulated time in the unit of the history."""
        return round(self.simulator.now_s * 1e6)

    def start(self, limit: int) -> None:
        """Schedule every client's first request after a random think time; ``limit`` in all."""
        self.limit = limit
        for _ in range(min(self.swarm.clients, self.limit)):
            self.last_client += 1
            self._schedule_next_request(self.last_client)

    def _next_request(self, client: int) -> None:
        """Send a client's next random read, write or compare-and-swap, unless the workload is over.

        It goes to the last known leader or, with probability ``swarm.wander``, to a random member.
        """
        if self.stopped or len(self.history) >= self.limit:
            return
        random = self.random
        swarm = self.swarm
        number = len(self.history) + 1
        choice = random()
        key = int(random() * swarm.keys)
        kind = WRITE
        expected = 0
        if choice < swarm.read_share:
            kind = READ
        elif choice < swarm.read_share + swarm.cas_share:
            kind = CAS
            expected = self.ledger.values.get(key, 0)
        size_bytes = 8 + int(random() * 40)
        operation = Operation(number, client, kind, key, number, expected, size_bytes)
        target = self.members[int(random() * len(self.members))]
        if self.leader and random() >= swarm.wander:
            target = self.members[self.leader - 1]
        self.invoke(operation, target)

    def invoke(self, operation: Operation, member: SimulatedMember) -> None:
        """Send a request and start its timeout."""
        operation.invoked_us = self.now_us
        self.history.append(operation)
        self.operations[operation.data] = operation
        self.simulator.after(self.poll_s, self._check_timeout, operation)
        self._send(operation, member)

    def _send(self, operation: Operation, member: SimulatedMember) -> None:
        if member.raft is None or self.simulator.hosts[member.id].state.paused:
            self.on_rejection(operation.number)
        else:
            self.simulator.request(member.id, operation)

    def on_rejection(self, number: int) -> None:
        """Schedule the retry of a request that a member did not accept."""
        self.simulator.after(RETRY_S * (1 + self.random()), self._retry, self.history[number - 1])

    def _retry(self, operation: Operation) -> None:
        if not operation.outcome:
            member = self.members[int(self.random() * len(self.members))]
            if member.raft is not None and member.raft.leader:
                member = self.members[member.raft.leader - 1]
            self._send(operation, member)

    def _check_timeout(self, operation: Operation) -> None:
        """Retry a request that has no response, and give up at its timeout."""
        if operation.outcome:
            return
        if self.now_us - operation.invoked_us < self.swarm.timeout_us:
            if 0 < operation.tries < TRIES_MAX:
                self._retry(operation)
            self.simulator.after(self.poll_s, self._check_timeout, operation)
        else:
            self._time_out(operation)

    def _time_out(self, operation: Operation) -> None:
        no_effect = operation.kind == READ or not operation.tries
        operation.outcome = "fail" if no_effect else "unknown"
        operation.returned_us = self.now_us
        self.last_client += 1
        self.leader = 0
        self._schedule_next_request(self.last_client)

    def on_reply(self, member: SimulatedMember, number: int, reply: tuple[int, int]) -> None:
        """Take a request's result and log position, and schedule the client's next request."""
        operation = self.history[number - 1]
        if operation.outcome:
            return
        operation.outcome = "ok"
        operation.returned_us = self.now_us
        operation.result, operation.position = reply
        if member.raft is not None:
            self.leader = int(member.raft.leader)
        self._schedule_next_request(operation.client)

    def _schedule_next_request(self, client: int) -> None:
        if client > 0:  # The liveness probes have negative IDs, and send only one request.
            think_us = 2 + self.random() * self.swarm.think_us
            self.simulator.after(think_us / 1e6, self._next_request, client)
