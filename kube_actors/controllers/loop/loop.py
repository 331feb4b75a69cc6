"""The reconcile loop of every controller: events → keys → work queue → reconcile → effects.

One worker at a time handles a key. A key is not reconciled again before the cache shows its writes,
is retried with backoff on failure, and is rate limited. The loop is level-triggered: a reconcile
sees state, never the event. An exception crashes the actor, and its supervisor restarts it.
"""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import anyio
from attrs import evolve

from kube_actors.actor import Actor, Clock, Metrics
from kube_actors.actor.loop import TimeSlice
from kube_actors.api import BUILTIN, Kind, Kinds, Object
from kube_actors.client import Client, EventRecorder, Informer, RateLimitedTransport, WorkQueue
from kube_actors.controllers.config import (
    ACCOUNT_GROUPS,
    ACCOUNT_PREFIX,
    GROUPS,
    USER,
    ControllersConfig,
)
from kube_actors.controllers.loop.controller import Controller, Failure, Key, Round, Watch
from kube_actors.controllers.loop.custom_kinds import CustomKinds
from kube_actors.controllers.loop.effects import Question, Reference, Remember
from kube_actors.controllers.loop.execution import Executor, Outcome
from kube_actors.controllers.loop.expectations import Expectations
from kube_actors.controllers.loop.informer_view import InformerView
from kube_actors.controllers.loop.rate_limiter import KeyRateLimiter
from kube_actors.controllers.loop.records import resource_of

LIVE_READ_ROUNDS_MAX = 8
_REQUEUE_AFTER_FAILURE_S_MIN = 1.0


class Loop:
    """Runs one controller: turns informer events into work queue keys and reconciles them.

    The ``needed`` event is set when the first key is queued, so that workers can start on demand.
    """

    def __init__(
        self,
        controller: Controller[Any],
        view: InformerView,
        queue: WorkQueue,
        executor: Executor,
        clock: Clock,
        patience_s: float,
    ) -> None:
        self._controller = controller
        self._view = view
        self._queue = queue
        self._executor = executor
        self._clock = clock
        self._expectations = Expectations(view.by_resource, patience_s)
        self._failures: dict[Key, Failure] = {}
        self._rate_limiter = (
            KeyRateLimiter(controller.interval_s, burst=1)
            if controller.interval_s
            else KeyRateLimiter()
        )
        self._deferred: dict[Key, None] = {}
        self._deletion_counts: dict[Key, int] = {}
        self._memory: dict[Key, Any] = {}
        self._unconfirmed: dict[Key, dict[str, Object]] = {}
        self._time_slice = TimeSlice()
        self.needed = anyio.Event()

    def on_event(self, kind: str, watch: Watch, old: Any, new: Any) -> None:
        """Handle one informer event and enqueue its keys; ``kind`` is the group resource."""
        record = new if new is not None else old
        now_s = self._clock.now()
        self._view.note_revision(record.resource_version)
        if new is None and self._controller.tracks_deletions:
            self._view.note_deleted(record.uid)
        if watch.timed and (old is None or new is None or old.heartbeat != new.heartbeat):
            self._view.note_changed(watch.kind, record.namespace, record.name, now_s)
        for key in self._expectations.saw(kind, record.resource_version, now_s):
            self.enqueue(key)
        # Count a released object as gone: its name stays taken, like a terminating object's.
        owner = getattr(old, "owner_uid", "")
        gone = new is None or (owner and owner != new.owner_uid)
        for key in watch.keys(self._view, old, new):
            if key in self._unconfirmed:
                self._unconfirmed[key].pop(record.name, None)
            if gone:
                self._deletion_counts[key] = self._deletion_counts.get(key, 0) + 1
            self.enqueue(key)

    def enqueue(self, key: Key) -> None:
        """Queue a key now, or when its rate limit allows."""
        self.needed.set()
        wait_s = self._rate_limiter.wait_s(key, self._clock.monotonic())
        if wait_s <= 0:
            self._queue.add(key)
        elif key not in self._deferred:
            self._deferred[key] = None
            self._queue.add_after(key, wait_s)

    async def work(self) -> None:
        """Run one worker: take keys from the work queue and reconcile them, forever."""
        while True:
            key = await self._queue.get()
            try:
                await self._process_key(key)
            finally:
                self._queue.done(key)
            await self._time_slice.yield_if_used()

    async def _process_key(self, key: Key) -> None:
        self._deferred.pop(key, None)
        held_s = self._expectations.holds(key, self._clock.now())
        if held_s > 0:
            self._queue.add_after(key, held_s)
            return
        self._rate_limiter.spend(key, self._clock.monotonic())
        outcome = await self._reconcile(key)
        if outcome is None:
            self._failures.pop(key, None)
            self._deletion_counts.pop(key, None)
            self._memory.pop(key, None)
            self._unconfirmed.pop(key, None)
            self._expectations.forget(key)
            self._queue.forget(key)
            return
        self._requeue_or_forget(key, outcome)

    async def _reconcile(self, key: Key) -> Outcome | None:
        """Reconcile and execute until no live read is pending; None if there is nothing to do."""
        total = Outcome()
        for _ in range(LIVE_READ_ROUNDS_MAX):
            with self._time_slice:
                state = self._controller.gather(self._view, key)
            while (informer := self._view.incomplete()) is not None:
                await informer.wait_synced()
                state = self._controller.gather(self._view, key)
            if state is None:
                return None if not total.written else total
            round_ = Round(
                self._clock.now(),
                self._clock.timestamp(),
                self._failures.get(key),
                dict(total.answers),
                self._deletion_counts.get(key, 0),
                self._memory.get(key),
                tuple(self._unconfirmed.get(key, {}).values()),
            )
            with self._time_slice:
                effects = self._controller.decide(state, round_)
            if isinstance(effects, Awaitable):  # only a user's controller waits
                effects = await effects
            for effect in effects:
                if isinstance(effect, Remember):
                    self._memory[key] = effect.value
            open_questions: list[Question] = [
                effect
                for effect in effects
                if isinstance(effect, Question) and effect not in total.answers
            ]
            outcome = await self._executor.execute(effects)
            self._record_writes(key, outcome, total)
            if not open_questions or total.failures:
                break
        return total

    def _record_writes(self, key: Key, outcome: Outcome, total: Outcome) -> None:
        known = [write for write in outcome.written if self._view.watches(write.kind)]
        self._expectations.lay(key, known, self._clock.now())
        pods = self._unconfirmed.pop(key, {}) | outcome.unconfirmed
        if unconfirmed := {name: pod for name, pod in pods.items() if pod}:
            self._unconfirmed[key] = unconfirmed
        total.written += known
        total.answers |= outcome.answers
        total.failures = outcome.failures
        if outcome.requeue_after_s is not None:
            total.wake_after(outcome.requeue_after_s)

    def _requeue_or_forget(self, key: Key, outcome: Outcome) -> None:
        before = self._failures.get(key)
        if (failure := outcome.failure) is not None:
            report = self._controller.on_failure
            if report and (before is None or before.message != failure.message):
                report(key, failure)
            attempts = 1 if before is None else before.attempts + 1
            self._failures[key] = evolve(failure, attempts=attempts)
            self._queue.add_rate_limited(key)
            if outcome.requeue_after_s is not None:
                # The backoff of one write must not delay a schedule or a deadline.
                delay_s = max(outcome.requeue_after_s, _REQUEUE_AFTER_FAILURE_S_MIN)
                self._queue.add_after(key, delay_s)
            return
        self._queue.forget(key)
        if before is not None:
            # Reconcile once more to clear any failure that was reported in the status.
            del self._failures[key]
            self.enqueue(key)
        if outcome.requeue_after_s is not None:
            self._queue.add_after(key, outcome.requeue_after_s)


async def run_controller(
    actor: Actor, controller: Controller[Any], config: ControllersConfig, metrics: Metrics
) -> None:
    """Run one controller until cancelled, reporting its work queue to ``metrics``."""
    # An informer for a kind that is not served would never sync, and hold up all the others.
    hidden = {kind.group_resource for kind in BUILTIN.all()}
    hidden -= {kind.group_resource for kind in config.kinds.all()}
    watches = tuple(watch for watch in controller.watches if resource_of(watch.kind) not in hidden)
    controller = evolve(controller, watches=watches)
    watcher = Client(actor, config.apiservers, user=USER, groups=GROUPS, metrics=metrics)
    client = watcher
    if controller.account:
        client = watcher.acting_as(ACCOUNT_PREFIX + controller.account, ACCOUNT_GROUPS)
    if config.paced and controller.qps is not None:
        transport = RateLimitedTransport(
            client.transport, controller.qps, controller.burst, metrics
        )
        client = Client(actor, config.apiservers, transport=transport)
    await run_loop(controller, watcher, client, metrics, config.patience_s, config.kinds)


async def run_loop(
    controller: Controller[Any],
    watcher: Client,
    client: Client,
    metrics: Metrics,
    expectations_timeout_s: float,
    builtin: Kinds = BUILTIN,
    recorder: EventRecorder | None = None,
) -> None:
    """Run a controller's informers, work queue and workers until cancelled.

    ``watcher`` is the client of the informers, and ``client`` makes all other requests.
    ``builtin`` has the built-in kinds that the API serves. A given ``recorder`` is run here too.
    """
    actor = client.actor
    source = controller.source or f"{controller.name}-controller"
    recorder = recorder or EventRecorder(client, source, actor.clock)

    def record(about: Reference, type_: str, reason: str, message: str) -> None:
        recorder.record(about.to_object(), type_, reason, message)

    informers = {watch.kind: _informer(watcher, watch.kind, watch) for watch in controller.watches}
    view = InformerView(informers, (each.kind for each in controller.watches if each.updated))
    view.kinds = builtin
    queue = WorkQueue(actor.clock)
    metrics.before[controller.name] = partial(queue.tell, metrics, controller.name)
    executor = Executor(client, record, view)
    loop = Loop(controller, view, queue, executor, actor.clock, expectations_timeout_s)
    for watch in controller.watches:
        informers[watch.kind].subscribe(partial(loop.on_event, resource_of(watch.kind), watch))
    async with anyio.create_task_group() as group:
        for watch in controller.watches:
            if watch.lazy:
                begin = partial(group.start_soon, informers[watch.kind].run)
                view.defer(watch.kind, begin, piecemeal=watch.piecemeal)
        eager = {each.kind: informers[each.kind] for each in controller.watches if not each.lazy}
        first = controller.idle_without
        if first:
            group.start_soon(informers[first].run)
            await _first_object(informers[first])
        for kind, informer in eager.items():
            if kind != first:
                group.start_soon(informer.run)
        for informer in eager.values():
            await informer.wait_synced()
        if controller.custom is not None:
            make = partial(_custom_informer, watcher, loop, controller.custom)
            group.start_soon(CustomKinds(watcher, view, make).run)
        # Start workers only for the first key: most controllers in a test cluster stay idle.
        await loop.needed.wait()
        for run in (recorder.run, queue.run, *[loop.work] * controller.workers):
            group.start_soon(run)


def _informer(client: Client, kind: Kind | str, watch: Watch) -> Informer[Any]:
    return Informer(
        client,
        kind,
        project=watch.project,
        namespace=watch.namespace,
        label_selector=watch.label_selector,
        field_selector=watch.field_selector,
        indexes=dict(watch.indexes),
        keep_stored=watch.updated,
        with_fields=watch.with_fields,
    )


def _custom_informer(
    client: Client, loop: Loop, watch_of: Callable[[Kind], Watch], kind: Kind
) -> Informer[Any]:
    watch = watch_of(kind)
    informer = _informer(client, kind, watch)
    informer.subscribe(partial(loop.on_event, kind.group_resource, watch))
    return informer


async def _first_object(informer: Informer[Any]) -> None:
    """Wait until the informer has synced and has seen at least one object."""
    appeared = anyio.Event()

    def handle(_old: Any, new: Any) -> None:
        if new is not None:
            appeared.set()

    informer.subscribe(handle)
    await informer.wait_synced()
    await appeared.wait()
