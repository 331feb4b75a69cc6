"""Event recorder: writes Kubernetes Events in the background, never blocking the caller.

The queue is bounded; when it is full, new events are dropped and counted. A duplicate increments
the count of the original, and from the tenth message with the same reason all are aggregated into
one event. After a burst, each object is rate-limited to one event per type every five minutes. The
rules and numbers are those of client-go's ``EventCorrelator``.
"""

from collections import OrderedDict
from collections.abc import Mapping

import anyio

from kube_actors._base.frozen import define, frozen
from kube_actors.actor import ActorError, Clock
from kube_actors.api import Object, StatusError
from kube_actors.client.client import Client
from kube_actors.client.failure_log import is_denial

QUEUE_MAX = 1000
REMEMBERED_MAX = 4096
REMEMBERED_S = 3600.0
"""How long the state of an event that does not recur is kept: the default TTL of Events."""
BURST = 25
REFILL_S = 300.0
SIMILAR_MAX = 10
SIMILAR_S = 600.0
LINGER_S = 0.05
"""Delay before writing, so that an event does not slow down the work it reports on."""
_TRIES_MAX = 5
_RETRY_S = 1.0
_TASK = "record Events"
_NAME_MAX, _MESSAGE_MAX = 253 - 17, 1024
_NAMES = ("apiVersion", "kind", "namespace", "name", "uid")

Reference = Mapping[str, str]
_Key = tuple[str, ...]


@frozen
class _QueuedEvent:
    about: Reference
    type: str
    reason: str
    message: str
    timestamp: str
    key: _Key
    """Entries with the same key are merged into one Event."""


@define
class _WrittenEvent:
    """The name and count of an Event that has been written."""

    namespace: str
    name: str
    count: int = 1


@define
class _Bucket:
    """The token bucket that rate-limits the Events of one type about one object."""

    tokens: float
    filled_s: float


@define
class _Similar:
    """The recent Event messages that share a reason, oldest first, used to aggregate them."""

    messages: list[str]
    last_s: float


class _ExpiringCache[Value]:
    """An LRU cache that also drops the entries that were not used for ``ttl_s``."""

    __slots__ = ("_entries", "_ttl_s")

    def __init__(self, ttl_s: float) -> None:
        self._ttl_s = ttl_s
        self._entries: OrderedDict[_Key, tuple[Value, float]] = OrderedDict()

    def __len__(self) -> int:
        return len(self._entries)

    def get(self, key: _Key) -> Value | None:
        entry = self._entries.get(key)
        return None if entry is None else entry[0]

    def put(self, key: _Key, value: Value, now_s: float) -> None:
        entries = self._entries
        entries[key] = value, now_s + self._ttl_s
        entries.move_to_end(key)
        while len(entries) > REMEMBERED_MAX or next(iter(entries.values()))[1] < now_s:
            entries.popitem(last=False)


def _is_final(error: Exception) -> bool:
    """Check whether a retry is pointless, as after a 403."""
    return isinstance(error, StatusError) and error.code < 500 and error.code != 429


def _is_namespace_gone(error: Exception) -> bool:
    return isinstance(error, StatusError) and (
        error.code == 404 or any(cause.type == "NamespaceTerminating" for cause in error.causes)
    )


class EventRecorder:
    """Queues events with ``record`` and writes them in ``run``, which the caller must spawn."""

    def __init__(self, client: Client, component: str, clock: Clock, *, host: str = "") -> None:
        self._client = client
        self._component = component
        self._clock = clock
        self._host = host
        self._queue: list[_QueuedEvent] = []
        self._wake: anyio.Event | None = None
        self._known: _ExpiringCache[_WrittenEvent] = _ExpiringCache(REMEMBERED_S)
        self._buckets: _ExpiringCache[_Bucket] = _ExpiringCache(BURST * REFILL_S)
        self._similar: _ExpiringCache[_Similar] = _ExpiringCache(SIMILAR_S)
        self.dropped = 0

    def record(self, about: Reference, type: str, reason: str, message: str) -> None:
        """Queue an event about an object, without blocking.

        Args:
            about: The object's apiVersion, kind, namespace, name, uid and optionally fieldPath.
            type: "Normal" or "Warning".
            reason: The event's reason.
            message: The event's message; truncated to 1024 characters.
        """
        source = (*(about.get(each, "") for each in _NAMES), type)
        if len(self._queue) >= QUEUE_MAX or not self._allowed(source):
            self.dropped += 1
            return
        key, message = (*source, reason), message[:_MESSAGE_MAX]
        if self._is_one_of_many(key, message):
            message = f"(combined from similar events): {message}"[:_MESSAGE_MAX]
        else:
            key += (about.get("fieldPath", ""), message)
        self._queue.append(
            _QueuedEvent(dict(about), type, reason, message, self._clock.timestamp(), key)
        )
        if self._wake is not None:
            self._wake.set()

    def _is_one_of_many(self, key: _Key, message: str) -> bool:
        now_s = self._clock.monotonic()
        similar = self._similar.get(key) or _Similar([], now_s)
        self._similar.put(key, similar, now_s)
        if now_s - similar.last_s > SIMILAR_S:
            similar.messages.clear()
        similar.last_s = now_s
        if message not in similar.messages:
            similar.messages.append(message)
        if many := len(similar.messages) >= SIMILAR_MAX:
            del similar.messages[0]
        return many

    def _allowed(self, source: _Key) -> bool:
        now_s = self._clock.monotonic()
        bucket = self._buckets.get(source) or _Bucket(BURST, now_s)
        self._buckets.put(source, bucket, now_s)
        bucket.tokens = min(BURST, bucket.tokens + (now_s - bucket.filled_s) / REFILL_S)
        bucket.filled_s = now_s
        if bucket.tokens < 1:
            return False
        bucket.tokens -= 1
        return True

    async def run(self) -> None:
        """Write events until cancelled."""
        while True:
            wake = self._wake = anyio.Event()
            while self._queue:
                await self._write(self._queue.pop(0))
            await wake.wait()
            await anyio.sleep(LINGER_S)

    async def _write(self, queued: _QueuedEvent) -> None:
        failures = self._client.transport.failures
        for tries_left in reversed(range(_TRIES_MAX)):
            try:
                await self._write_once(queued)
            except (ActorError, StatusError) as error:
                if not tries_left or _is_final(error):
                    self._drop(error)
                    return
                await anyio.sleep(_RETRY_S * (1 + self._client.actor.random.random()))
            else:
                if failures:
                    failures.clear(_TASK)
                return

    def _drop(self, error: Exception) -> None:
        self.dropped += 1
        transport = self._client.transport
        if transport.failures and is_denial(str(error)):
            transport.failures.failed(_TASK, str(error), self._clock.monotonic())
        elif transport.warnings and not _is_namespace_gone(error):
            transport.warnings.say(f"{self._component} has dropped an Event", str(error))

    async def _write_once(self, queued: _QueuedEvent) -> None:
        known = self._known.get(queued.key)
        if known is not None:
            self._known.put(queued.key, known, self._clock.monotonic())
            patch = {
                "count": known.count + 1,
                "lastTimestamp": queued.timestamp,
                "message": queued.message,
            }
            try:
                await self._client.patch("events", known.name, patch, known.namespace)
                known.count += 1
                return
            except StatusError as error:
                if error.code != 404:
                    raise
                # The Event expired: create a new one.
        event = self._event(queued)
        await self._client.create(event)
        meta = event["metadata"]
        written = _WrittenEvent(meta["namespace"], meta["name"])
        self._known.put(queued.key, written, self._clock.monotonic())

    def _event(self, queued: _QueuedEvent) -> Object:
        about = dict(queued.about)
        namespace = about.get("namespace") or "default"
        hexadecimal = f"{self._client.actor.random.getrandbits(64):016x}"
        source = {"component": self._component}
        if self._host:
            source["host"] = self._host
        return {
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {
                "namespace": namespace,
                "name": f"{about.get('name', '')[:_NAME_MAX]}.{hexadecimal}",
            },
            "involvedObject": {name: value for name, value in about.items() if value},
            "type": queued.type,
            "reason": queued.reason,
            "message": queued.message,
            "source": source,
            "firstTimestamp": queued.timestamp,
            "lastTimestamp": queued.timestamp,
            "count": 1,
            "eventTime": None,
            "reportingComponent": self._component,
            "reportingInstance": self._host,
        }
