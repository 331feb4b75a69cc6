"""Watching clients, which resume at their last revision on any member that responds."""

from contextlib import suppress
from random import Random

import anyio
from attrs import define

from kube_actors.actor import ActorError
from kube_actors.selftest.store.checkers.watching import WatchChecker
from kube_actors.store import Compacted, Event, SessionKind, StoreClient, Watch

RETRY_S = 0.1


@define
class Watcher:
    """A client with one watch: on a stream of its own, or as one of several in a session."""

    _checker: WatchChecker
    _shares_stream: bool
    _client_name: str
    _client: StoreClient
    _random: Random

    async def run(self) -> None:
        """Watch until cancelled, disconnecting and resuming now and then."""
        watch = self._watch_in_a_session if self._shares_stream else self._watch_alone
        while True:
            with suppress(ActorError):
                await watch(self._checker, self._checker.revision + 1)
            await anyio.sleep(RETRY_S)

    async def _watch_alone(self, checker: WatchChecker, start: int) -> None:
        request = Watch(checker.key, checker.end, start, prev_kv=self._random.random() < 0.5)
        try:
            with anyio.move_on_after(self._random.choice((0.5, 3.0, 100.0))):
                async with self._client.watch(request) as items:
                    await anext(items)
                    async for item in items:
                        checker.on_event(item.revision, item.events)
        except Compacted as error:
            checker.on_compacted(start, error.compact_revision)

    async def _watch_in_a_session(self, checker: WatchChecker, start: int) -> None:
        with anyio.move_on_after(self._random.choice((1.0, 5.0, 100.0))):
            async with self._client.watch_session() as session:
                await session.open(Watch(b"nobody writes this"))
                watch_id = await session.open(Watch(checker.key, checker.end, start))
                events: tuple[Event, ...] = ()
                async for item in session:
                    if item.watch_id != watch_id:
                        continue
                    if item.kind is SessionKind.EVENTS:
                        events += item.events
                        if not item.fragment:
                            checker.on_event(item.revision, events)
                            events = ()
                    elif item.kind is SessionKind.CANCELED:
                        checker.on_compacted(start, item.compact_revision)
                        break
