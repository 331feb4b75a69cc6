"""A store client wrapper that records kube-apiserver's ``etcd_request_*`` metrics."""

from collections.abc import Awaitable
from typing import TypeVar

from kube_actors.actor import ActorError, Histogram, Metrics
from kube_actors.actor.loop import loop_time
from kube_actors.apiserver.metrics.requests import SECONDS
from kube_actors.apiserver.objects import PREFIX, split_key
from kube_actors.store import Store
from kube_actors.store.messages import (
    CompareTarget,
    DeleteRange,
    Put,
    Range,
    Ranged,
    Txn,
    TxnDone,
)

T = TypeVar("T")
_Labels = tuple[tuple[str, str], ...]
_BORN = (CompareTarget.CREATE, CompareTarget.MOD)


class MeasuredStore:
    """A ``Store`` wrapper that times reads and transactions by operation and resource."""

    def __init__(self, store: Store, metrics: Metrics) -> None:
        self._store = store
        self._metrics = metrics
        self._series: dict[tuple[object, ...], tuple[_Labels, Histogram]] = {}
        metrics.before["store"] = self._collect
        self.watch = store.watch
        self.current_revision = store.current_revision
        self.compact = store.compact
        self.lease = store.lease
        self.status = store.status

    async def range(self, request: Range) -> Ranged:
        """Read a key or a range of keys, and record the latency as a ``get`` or a ``list``."""
        operation = "list" if request.range_end else "get"
        return await self._timed(operation, request.key, self._store.range(request))

    async def txn(self, request: Txn) -> TxnDone:
        """Run a transaction; its first write determines the operation label."""
        return await self._timed(*operation_of(request), self._store.txn(request))

    async def _timed(self, operation: str, key: bytes, answer: Awaitable[T]) -> T:
        # Keep only group and plural of "/registry/<group>/<plural>/<namespace>/<name>".
        place = (operation, *(key.split(b"/", 4)[2:4] if key.startswith(PREFIX) else ()))
        if place not in self._series:
            group, plural, *_ = split_key(key) or ("", "")
            labels: _Labels = (("group", group), ("operation", operation), ("resource", plural))
            name = "etcd_request_duration_seconds"
            self._series[place] = labels, self._metrics.histogram(name, labels, SECONDS)
        labels, durations = self._series[place]
        began_s = loop_time()
        try:
            return await answer
        except ActorError:
            self._metrics.count("etcd_request_errors_total", labels)
            raise
        finally:
            durations.observe(loop_time() - began_s)

    def _collect(self) -> None:
        for labels, durations in self._series.values():
            self._metrics.counted("etcd_requests_total", sum(durations.counts), labels)


def operation_of(request: Txn) -> tuple[str, bytes]:
    """Return a transaction's operation (create, update, delete or get) and its key. Pure."""
    for each in request.success:
        if isinstance(each, DeleteRange):
            return "delete", each.key
        if isinstance(each, Put):
            for guard in request.compare:
                if not guard.number and guard.key == each.key and guard.target in _BORN:
                    return "create", each.key
            return "update", each.key
    return "get", b""
