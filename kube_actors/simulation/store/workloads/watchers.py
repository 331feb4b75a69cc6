"""Watching clients, which resume at their last revision on any member that responds."""

from random import Random

import anyio

from kube_actors.actor import ActorError
from kube_actors.invariants import Violations
from kube_actors.simulation.store.checkers import WatchChecker
from kube_actors.store import Compacted, Event, SessionKind, StoreClient, Watch

AGAIN_S = 0.1


async def watch_for_ever(
    client: StoreClient, judge: WatchChecker, random: Random, violations: Violations
) -> None:
    """Watch until cancelled; now and then leave and come back."""
    while True:
        start = judge.revision + 1
        request = Watch(judge.key, judge.end, start, prev_kv=random.random() < 0.5)
        try:
            with anyio.move_on_after(random.choice((0.5, 3.0, 100.0))):
                async with client.watch(request) as items:
                    await anext(items)
                    async for item in items:
                        judge.saw(item.revision, item.events)
        except Compacted as error:
            _listed(judge, start, error.compact_revision, violations)
        except ActorError:
            pass
        await anyio.sleep(AGAIN_S)


async def watch_in_a_session(
    client: StoreClient, judge: WatchChecker, random: Random, violations: Violations
) -> None:
    """The same, as one of several watches on one stream."""
    while True:
        start = judge.revision + 1
        request = Watch(judge.key, judge.end, start)
        try:
            with anyio.move_on_after(random.choice((1.0, 5.0, 100.0))):
                async with client.watch_session() as session:
                    await session.open(Watch(b"nobody writes this"))
                    own = await session.open(request)
                    events: tuple[Event, ...] = ()
                    async for item in session:
                        if item.watch_id != own:
                            continue
                        if item.kind is SessionKind.EVENTS:
                            events += item.events
                            if not item.fragment:
                                judge.saw(item.revision, events)
                                events = ()
                        elif item.kind is SessionKind.CANCELED:
                            _listed(judge, start, item.compact_revision, violations)
                            break
        except ActorError:
            pass
        await anyio.sleep(AGAIN_S)


def _listed(judge: WatchChecker, start: int, compacted: int, violations: Violations) -> None:
    """Go on after what is gone, as a client does that lists again."""
    if start >= compacted:
        text = (
            f"{judge.name} asked from revision {start} and was told that {compacted} is the first"
        )
        violations.report("compaction-honest", text, object=judge.name)
    judge.skipped_to(compacted)
