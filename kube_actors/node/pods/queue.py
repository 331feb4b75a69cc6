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

Step = Callable[[PodEntry], Awaitable[None]]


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
        self._step: Step | None = None
        self._alarm: Timer | None = None
        self._alarm_at = inf
        self.closed = False
        self.paused = False

    def open(self, step: Step) -> None:
        """Start the queue: sync every pod now, and again whenever it is enqueued.

        ``step`` is the function that syncs one pod.
        """
        self._step = step
        self.enqueue_all()

    def enqueue_all(self) -> None:
        """Sync every pod soon."""
        for uid in self._pods:
            self.look(uid)
        self.nudge()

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

    def look(self, uid: str) -> None:
        """Enqueue a pod for a sync; unknown UIDs are ignored."""
        entry = self._pods.get(uid)
        if entry is None or self._step is None or self.closed or self.paused:
            return
        entry.again = True
        if not entry.busy:
            entry.busy = True
            self._tasks.start_soon(self._decide, self._step, entry)

    def enqueue_at(self, entry: PodEntry, when: float) -> None:
        """Schedule a sync at ``when`` (unix seconds); the earliest time wins."""
        now = self._actor.clock.now()
        if when < entry.timer_at or entry.timer_at <= now:
            entry.timer_at = when
            self.at(when, partial(self._look_again, entry.uid, when))

    def at(self, when: float, happen: Callable[[], None]) -> None:
        """Schedule a callback for the Unix time ``when``; the callback must not block."""
        self._timers.at(when, happen)
        self.nudge()

    def nudge(self) -> None:
        """Wake the queue earlier if a node timer or a runtime event is now due sooner."""
        due_at = min(self._timers.due_at, self._runtime.next_due())
        if due_at < self._alarm_at and self._step is not None and not (self.closed or self.paused):
            if self._alarm is not None:
                self._alarm.cancel()
            delay_s = max(0.0, due_at - self._actor.clock.now())
            self._alarm = self._actor.runtime.timers.after(delay_s, self._rung)
            self._alarm_at = due_at

    def close(self) -> None:
        """Ignore further sync requests; the runtime may send some after the kubelet stops."""
        self.closed = True
        if self._alarm is not None:
            self._alarm.cancel()

    async def _decide(self, step: Step, entry: PodEntry) -> None:
        self._runtime.advance(self._actor.clock.now())
        await step(entry)

    def _rung(self) -> None:
        if self.paused:
            self._alarm_at = inf
            return
        try:
            self._turn()
        except Exception as error:
            # Re-raise in a task, so that the kubelet crashes rather than the actor system.
            self._tasks.start_soon(_crash, error)

    def _turn(self) -> None:
        now = self._actor.clock.now()
        self._runtime.advance(now)
        self._timers.fire(now)
        self._alarm_at = inf
        self.nudge()

    def _look_again(self, uid: str, when: float) -> None:
        entry = self._pods.get(uid)
        if entry is not None and entry.timer_at == when:
            entry.timer_at = inf
            self.look(uid)


async def _crash(error: Exception) -> None:
    raise error
