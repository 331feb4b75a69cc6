"""Serves watches to actors, without keeping a task for each idle watch.

Every node has a watch, and nearly all are idle. Watches that have events join a queue, which one
task drains. Sending may block on a slow reader, so before each send that task starts another one
for the rest of the queue. No watch waits for another for more than one event loop iteration.
"""

from collections import deque
from functools import partial

import anyio
from attrs import field

from kube_actors._base.frozen import define
from kube_actors.actor import Actor, Blob, Delivery, StreamWriter, Workers
from kube_actors.actor.loop import Timer, Timers, running_library
from kube_actors.api import StatusError
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.faults import FaultRuleSet, Step, Subject, send_events
from kube_actors.apiserver.request import WatchResponse, error_response
from kube_actors.client import ApiRefused, WatchBatch


@define(eq=False)
class _Watch:
    """A watch that an actor has open; ``asleep`` is true while it has no events to send.

    ``subject`` is what fault rules match, and None if they do not apply to this watch.
    """

    answer: WatchResponse
    delivery: Delivery
    subject: Subject | None
    timeout: Timer = field(init=False)
    asleep: bool = True


class ChannelWatches:
    """The watches that other actors have open on one apiserver.

    A watch ends at its timeout, when ``sweep`` finds that its reader has left, or when the task
    ``run`` is cancelled.
    """

    def __init__(self, actor: Actor, rules: FaultRuleSet, cache: WatchCache) -> None:
        self._rules, self._cache = rules, cache
        # Separate from the actor system's timers: these stop with the actor, and their exceptions
        # crash it.
        self._timers = Timers(running_library())
        self._senders = Workers(actor, self._work_off)
        self._open: dict[_Watch, None] = {}
        self._line: deque[_Watch] = deque()
        self._called = False

    async def run(self) -> None:
        """End each watch when its timeout expires; when cancelled, end all of them."""
        try:
            await self._timers.run()
        finally:
            for watch in list(self._open):
                self._end(watch)

    def open(self, answer: WatchResponse, delivery: Delivery, subject: Subject | None) -> None:
        """Start streaming a watch's events to the actor that sent the request (``delivery``)."""
        watch = _Watch(answer, delivery, subject)
        self._open[watch] = None
        delivery.open()
        delivery.forget_message()
        watch.timeout = self._timers.after(answer.timeout_s, partial(self._close, watch))
        answer.watcher.wake = partial(self._wake, watch)
        self._wake(watch)

    def sweep(self) -> None:
        """End the watches whose readers have left."""
        for watch in [each for each in self._open if each.delivery.cancelled]:
            self._end(watch)

    def _wake(self, watch: _Watch) -> None:
        if watch.asleep:
            watch.asleep = False
            self._line.append(watch)
            self._call()

    def _call(self) -> None:
        if self._line and not self._called:
            self._called = True
            self._senders.give(self._line)

    async def _work_off(self, line: deque[_Watch]) -> None:
        self._called = False
        while line:
            watch = line.popleft()
            self._call()
            await self._send(watch)

    async def _send(self, watch: _Watch) -> None:
        watcher, writer = watch.answer.watcher, watch.delivery.open()
        rules, subject = self._rules, watch.subject
        try:
            while events := await watcher.next_batch():
                if subject is None or not (rules.standing or rules.listeners):
                    await writer.send(WatchBatch(tuple(events)))
                elif await send_events(
                    rules, self._cache, subject, events, partial(_send_step, writer)
                ):
                    self._close(watch)
                    return
        except StatusError as error:
            refusal = error_response(error)
            self._close(watch, ApiRefused(refusal.status, Blob(refusal.body)))
        except anyio.BrokenResourceError:
            self._end(watch)
        else:
            if watcher.closed:
                self._close(watch)
            else:
                watch.asleep = True

    def _close(self, watch: _Watch, refusal: ApiRefused | None = None) -> None:
        """End a watch and close its stream, which also wakes a task blocked in sending to it."""
        watch.delivery.open().close(refusal)
        self._end(watch)

    def _end(self, watch: _Watch) -> None:
        if watch in self._open:
            del self._open[watch]
            watch.asleep = False
            watch.timeout.cancel()
            watch.answer.end()


async def _send_step(writer: StreamWriter, step: Step) -> None:
    # An HTTP client discards half an event, and takes the broken connection for the watch's end.
    if step.events and not step.cut:
        await writer.send(WatchBatch(step.events))
