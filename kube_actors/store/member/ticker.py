"""A member's logical clock: one Raft tick per ``tick_s``, and periodic work at each heartbeat.

All of a member's timeouts are in ticks. After a stall of the event loop the ticker advances by one
heartbeat only, without catching up, so a stall never looks like a lost peer. Nothing needs to run
between heartbeats, so it wakes once per heartbeat, and only Raft sees each individual tick.

While the member is quiescent (``quiescence.py``), Raft is not ticked. The ticker then sleeps until
watches are due a progress notification, or a write or request that began meanwhile could time out.
"""

from collections.abc import Callable, Sequence
from math import ceil

import anyio

from kube_actors.store.group import Incarnation, Peers, Replica
from kube_actors.store.member.quiescence import Quiescence
from kube_actors.store.member.writer import Writer

DISK_STALL_TIMEOUTS = 4
"""Election timeouts that one disk write may take before the member stops leading and campaigning.
"""


class Ticker:
    """The timer loop of a member, which ticks Raft and runs the periodic work.

    At each heartbeat it ticks Raft and calls the ``callbacks`` in order. It then calls
    ``pump``, which processes Raft's output.
    """

    def __init__(
        self,
        replica: Replica,
        peers: Peers,
        incarnation: Incarnation,
        writer: Writer,
        quiescence: Quiescence,
        callbacks: Sequence[Callable[[], None]],
        pump: Callable[[], None],
    ) -> None:
        self._replica = replica
        self._peers = peers
        self._incarnation = incarnation
        self._writer = writer
        self._callbacks = tuple(callbacks)
        self._pump = pump
        self._quiescence = quiescence
        quiescence.on_wake = self._on_wake
        config = replica.config
        self._sleep = replica.actor.sleep
        self._now_s = replica.actor.runtime.timers.now
        self._beat_s = config.tick_s * config.heartbeat_ticks
        timeout_ticks = min(
            DISK_STALL_TIMEOUTS * config.election_ticks, config.request_timeout_ticks
        )
        beats = max(1, timeout_ticks // config.heartbeat_ticks - 1)
        self.sleep_ticks_max = beats * config.heartbeat_ticks
        """The longest sleep of a quiescent member."""
        self._sleep_scope: anyio.CancelScope | None = None
        # The time of the last counted heartbeat, and how many more the current sleep may skip.
        self._last_beat_s = 0.0
        self._skippable_beats = 0

    async def run(self) -> None:
        """Tick Raft and run the periodic work until cancelled."""
        delay_s = self._beat_s
        try:
            while True:
                await self._sleep(delay_s)
                self._heartbeat()
                delay_s = (
                    await self._sleep_while_quiescent() if self._quiescence.active else self._beat_s
                )
        finally:
            # The actor may outlive the member, so the peers cannot rely on its port closing.
            self._quiescence.wake()

    def catch_up(self) -> None:
        """Advance the member's tick count by the time that it has slept while its group was idle.

        Timeouts are counted in ticks, so a new request would otherwise time out too early.
        """
        elapsed_beats = int((self._now_s() - self._last_beat_s) / self._beat_s)
        self._skip(min(elapsed_beats, self._skippable_beats))

    def _skip(self, beats: int) -> None:
        if beats > 0:
            self._skippable_beats -= beats
            self._last_beat_s += beats * self._beat_s
            self._peers.skip(beats * self._replica.config.heartbeat_ticks)

    async def _sleep_while_quiescent(self) -> float:
        """Sleep from deadline to deadline until woken; return the time to the next heartbeat."""
        config = self._replica.config
        with anyio.CancelScope() as self._sleep_scope:
            while self._quiescence.active:
                ticks_to_progress = (
                    config.progress_ticks - self._peers.ticks % config.progress_ticks
                )
                beats = ceil(min(ticks_to_progress, self.sleep_ticks_max) / config.heartbeat_ticks)
                self._last_beat_s = self._now_s()
                self._skippable_beats = beats - 1
                await self._sleep(beats * self._beat_s)
                self._skip(self._skippable_beats)
                self._last_beat_s = self._now_s()
                self._heartbeat()
        self._sleep_scope = None
        return max(self._last_beat_s + self._beat_s - self._now_s(), self._beat_s / 100)

    def _on_wake(self) -> None:
        self.catch_up()
        self._skippable_beats = 0
        if self._sleep_scope is not None:
            self._sleep_scope.cancel()

    def _heartbeat(self) -> None:
        """Advance by one heartbeat interval, run the periodic work, and check if the group is idle.

        While the member is quiescent, the ticks are counted but Raft does not see them.
        """
        ticks = self._replica.config.heartbeat_ticks
        if self._quiescence.active:
            self._peers.skip(ticks)
        else:
            for _ in range(ticks):
                self._tick()
        for callback in self._callbacks:
            callback()
        self._pump()
        self._quiescence.review()

    def _tick(self) -> None:
        """Tick Raft once, or step down instead if the disk is stalled and there are other voters.

        Raft is not ticked until this member may take part in it (``incarnation.begun``).
        """
        raft, config = self._replica.raft, self._replica.config
        self._peers.tick()
        if (
            self._writer.is_stalled(DISK_STALL_TIMEOUTS * config.election_ticks)
            and self._peers.voters > 1
        ):
            # With a stuck disk it could stay leader forever without committing anything.
            raft.step_down()
        elif self._incarnation.begun:
            raft.tick()
