"""A member's logical clock: one Raft tick per ``tick_s``, and periodic work at each heartbeat.

All of a member's timeouts are in ticks. After a stall of the event loop the ticker advances by one
heartbeat only, without catching up, so a stall never looks like a lost peer. Nothing needs to run
between heartbeats, so it wakes once per heartbeat, and only Raft sees each individual tick.
"""

from collections.abc import Callable, Sequence

from kube_actors.store.group import Incarnation, Peers, Replica
from kube_actors.store.member.writer import Writer

DISK_PATIENCE = 4
"""Election timeouts that one disk write may take before the member stops leading and campaigning.
"""


class Ticker:
    """The timer loop of a member, which ticks Raft and runs the periodic work.

    At each heartbeat it ticks Raft and calls the callbacks in ``parts`` in order. It then calls
    ``pump``, which processes Raft's output.
    """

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
        """Run the member's timer loop until cancelled, ticking Raft and running the periodic
        work.
        """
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
            # With a stuck disk it could stay leader forever without committing anything.
            raft.step_down()
        elif self._incarnation.begun:
            raft.tick()
