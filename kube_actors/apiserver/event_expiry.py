"""Event expiry: deletes each Event ``event_ttl_s`` after its last write.

kube-apiserver attaches etcd leases to Events. Here every apiserver scans its watch cache instead,
which also covers Events that were stored without a TTL, and costs a write nothing. A deletion is
guarded by the Event's revision, so a stale cache never deletes an Event that was written again. As
with a lease, finalizers and admission do not apply.
"""

from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime
from zlib import crc32

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import Object
from kube_actors.apiserver.cache import Entry
from kube_actors.apiserver.objects import decode_value
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.transaction import unchanged
from kube_actors.store.messages import DeleteRange, Txn

_PERIOD_S_MIN, _PERIOD_S_MAX = 0.1, 30.0
_SCANS_PER_TTL = 40
"""An Event is deleted at most two scans late: by a minute, or by 5 % of a short TTL."""
_EVENTS_PER_STEP = 200
_CONCURRENT_DELETES = 32


def age_s(event: Object, now_s: float) -> float:
    """Estimate the time since a stored Event's last write from the newest of its timestamps."""
    metadata = event["metadata"]
    timestamps = (
        metadata.get("creationTimestamp"),
        *(manager.get("time") for manager in metadata.get("managedFields") or ()),
        event.get("lastTimestamp"),
        (event.get("series") or {}).get("lastObservedTime"),
    )
    times_s = []
    for timestamp in timestamps:
        with suppress(TypeError, ValueError):
            # Timestamps are rounded down to seconds, and an Event must not expire early.
            times_s.append(datetime.fromisoformat(timestamp or "").timestamp() + 1)
    return max(0.0, now_s - max(times_s, default=now_s))


async def run_event_expiry(server: Server) -> None:
    """Delete expired Events until cancelled. The watch cache must be filled."""
    ttl_s, clock = server.config.event_ttl_s, server.clock
    period_s = min(max(ttl_s / _SCANS_PER_TTL, _PERIOD_S_MIN), _PERIOD_S_MAX)
    start_revision = server.cache.revision
    deadlines_s: dict[int, float] = {}
    # Masters scan at different times, so that usually only one of them deletes an Event.
    await anyio.sleep(period_s * (0.5 + crc32(server.name.encode()) / 2**33))
    while True:
        previous, deadlines_s = deadlines_s, {}
        expired = []
        entries = list(server.cache.resource("", "events").entries())
        now_s = clock.monotonic()
        for count, entry in enumerate(entries, 1):
            deadline_s = previous.get(entry.revision)
            if deadline_s is None:
                deadline_s = now_s + ttl_s
                if entry.revision <= start_revision:
                    deadline_s -= age_s(decode_value(entry.value, 0), clock.now())
            deadlines_s[entry.revision] = deadline_s
            if deadline_s <= now_s:
                expired.append(entry)
            if count % _EVENTS_PER_STEP == 0:
                await anyio.lowlevel.checkpoint()
        pending = iter(expired)
        async with anyio.create_task_group() as tasks:
            for _ in expired[:_CONCURRENT_DELETES]:
                tasks.start_soon(_delete, server, pending)
        await anyio.sleep(period_s)


async def _delete(server: Server, expired: Iterable[Entry]) -> None:
    """Delete Events until the store fails, for example without a quorum; the next scan retries."""
    events = server.cache.resource("", "events")
    with suppress(ActorError):
        for entry in expired:
            if events.get(entry.namespace, entry.name) is entry:
                guard = unchanged(entry.key, entry.revision)
                await server.store.txn(Txn((guard,), (DeleteRange(entry.key),)))
