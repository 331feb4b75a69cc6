"""Pod work queue: schedules pod syncs, immediately or at a given time.

One task at a time syncs a pod, and repeats if events arrived meanwhile. No task sleeps here: the
earliest deadline of the node or its runtime is a timer of the actor system.
"""

from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from math import inf

from kube_actors.actor import Actor, Tasks
from kube_actors.actor.loop import Timer
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.runtimes import ContainerRuntime
from kube_actors.node.timers import Timers

SyncPod = Callable[[PodEntry], Awaitable[None]]


class PodQueue:
    """Work queue of a node's ``pods``, by UID; idle until ``open`` is called."""

    def __init__(
        self,
        pods: Mapping[str, PodEntry],
        runtime: ContainerRuntime,
        actor: Actor,
        tasks: Tasks,
    ) -> None:
        self._timers = Timers()
        self._pods = pods
        self._runtime = runtime
        self._actor = actor
        self._tasks = tasks
        self._sync_pod: SyncPod | None = None
        self._timer: Timer | None = None
        self._timer_at = inf
        self.closed = False
        self.paused = False

    def open(self, sync_pod: SyncPod) -> None:
        """Start the queue: sync every pod now, and again whenever it is enqueued.

        ``sync_pod`` is the function that syncs one pod.
        """
        self._sync_pod = sync_pod
        self.enqueue_all()

    def enqueue_all(self) -> None:
        """Sync every pod soon."""
        for uid in self._pods:
            self.enqueue(uid)
        self.update_timer()

    def forget_restarts(self) -> None:
        """Let each container's next restart be as prompt as its first."""
        for entry in self._pods.values():
            for key in [key for key in entry.backoffs or () if key.startswith("restart/")]:
                del (entry.backoffs or {})[key]

    def pause(self, paused: bool) -> None:
        """Pause or resume all pod syncs and timers. On resuming, every pod is synced."""
        resumes, self.paused = self.paused and not paused, paused
        if resumes:
            self.enqueue_all()

    def enqueue(self, uid: str) -> None:
        """Enqueue a pod for a sync; unknown UIDs are ignored."""
        entry = self._pods.get(uid)
        if entry is None or self._sync_pod is None or self.closed or self.paused:
            return
        entry.needs_sync = True
        if not entry.is_syncing:
            entry.is_syncing = True
            self._tasks.start_soon(self._run_sync, self._sync_pod, entry)

    def enqueue_at(self, entry: PodEntry, when: float) -> None:
        """Schedule a sync at ``when`` (unix seconds); the earliest time wins."""
        now = self._actor.clock.now()
        if when < entry.timer_at or entry.timer_at <= now:
            entry.timer_at = when
            self.at(when, partial(self._enqueue_if_due, entry.uid, when))

    def at(self, when: float, callback: Callable[[], None]) -> None:
        """Schedule a callback for the Unix time ``when``; the callback must not block."""
        self._timers.at(when, callback)
        self.update_timer()

    def update_timer(self) -> None:
        """Wake the queue earlier if a node timer or a runtime event is now due sooner."""
        due_at = min(self._timers.due_at, self._runtime.next_due())
        if (
            due_at < self._timer_at
            and self._sync_pod is not None
            and not (self.closed or self.paused)
        ):
            if self._timer is not None:
                self._timer.cancel()
            delay_s = max(0.0, due_at - self._actor.clock.now())
            self._timer = self._actor.runtime.timers.after(delay_s, self._on_timer)
            self._timer_at = due_at

    def close(self) -> None:
        """Ignore further sync requests; the runtime may send some after the kubelet stops."""
        self.closed = True
        if self._timer is not None:
            self._timer.cancel()

    async def _run_sync(self, sync_pod: SyncPod, entry: PodEntry) -> None:
        self._runtime.advance(self._actor.clock.now())
        await sync_pod(entry)

    def _on_timer(self) -> None:
        if self.paused:
            self._timer_at = inf
            return
        try:
            self._run_due_timers()
        except Exception as error:
            # Re-raise in a task, so that the kubelet crashes rather than the actor system.
            self._tasks.start_soon(_crash, error)

    def _run_due_timers(self) -> None:
        now = self._actor.clock.now()
        self._runtime.advance(now)
        self._timers.fire(now)
        self._timer_at = inf
        self.update_timer()

    def _enqueue_if_due(self, uid: str, when: float) -> None:
        entry = self._pods.get(uid)
        if entry is not None and entry.timer_at == when:
            entry.timer_at = inf
            self.enqueue(uid)


async def _crash(error: Exception) -> None:
    raise error
