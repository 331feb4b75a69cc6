"""A member's time: a tick for every ``tick_s``, and a beat in which each part does what is due.

Everything in a member is measured in these ticks, so a loop that was held up makes few of them and
no stall looks like a loss: it ticks for one heartbeat, not for as many as it should have had.
Between two heartbeats nothing is due that could not wait for the next, so nobody wakes for it,
and only Raft is told of each tick.
"""

from collections.abc import Callable, Sequence

from kube_actors.store.group import Incarnation, Peers, Replica
from kube_actors.store.member.writer import Writer

DISK_PATIENCE = 4
"""Election timeouts that one write may take before its member neither leads nor campaigns."""


class Ticker:
    """Ticks Raft, then ``parts`` in their order, then lets ``pump`` carry out what follows."""

    def __init__(
        self,
        replica: Replica,
        peers: Peers,
        incarnation: Incarnation,
        writer: Writer,
        parts: Sequence[Callable[[], None]],
        pump: Callable[[], None],
    ) -> None:
        self._replica = replica
        self._peers = peers
        self._incarnation = incarnation
        self._writer = writer
        self._parts = tuple(parts)
        self._pump = pump

    async def run(self) -> None:
        """Tick for as long as the member lives."""
        sleep, config = self._replica.actor.sleep, self._replica.config
        ticks = range(config.heartbeat_ticks)
        beat_s = config.tick_s * config.heartbeat_ticks
        while True:
            await sleep(beat_s)
            for _ in ticks:
                self._tick()
            for part in self._parts:
                part()
            self._pump()

    def _tick(self) -> None:
        raft, config = self._replica.raft, self._replica.config
        self._peers.tick()
        if self._writer.held_up(DISK_PATIENCE * config.election_ticks) and self._peers.voters > 1:
            # It could lead for ever and decide nothing: it is as good as silent.
            raft.step_down()
        elif self._incarnation.begun:
            raft.tick()
