"""Detection of an etcd that was restored, wiped or replaced while the cluster runs.

Caches, controllers, kubelets and clients all assume that revisions only grow. So when etcd's
history diverges from the one seen so far, an offset above every seen revision is stored in etcd and
added to its revisions from then on. Every object then looks newly written and every old revision
compacted, as after ``etcdutl snapshot restore --bump-revision --mark-compacted``: all watchers
relist, and no compare-and-swap on a lost revision succeeds.
"""

import logging
from collections.abc import Awaitable, Callable
from typing import Any

import anyio
import attrs

from kube_actors.etcd import failures
from kube_actors.etcd.client_errors import FOREIGN
from kube_actors.etcd.schema import pb
from kube_actors.net.grpc import Code, GrpcError

OFFSET_KEY = b"/reservations/revision-offset"
OFFSET_STEP = 1_000_000_000
"""Offsets are multiples of this, so that processes that notice one restore choose the same.
Kubelets and controllers recognise a restore by it (``api.restored_between``)."""
FOREIGN_AFTER_S = 15.0
"""How long the known cluster must be silent before a minority of endpoints can replace it."""
_MOD, _DELETE = 2, 1
_log = logging.getLogger(__name__)

Unary = Callable[[str, Any, Any], Awaitable[Any]]
"""Calls one etcd member with untranslated revisions: method, request, type of the response."""


@attrs.frozen
class _Witness:
    """A put or deletion that was seen in etcd, and is looked up later to detect a restore.

    ``value`` is None for a deletion.
    """

    revision: int = 0
    key: bytes = b""
    value: bytes | None = attrs.field(default=None, repr=False)
    deleted_since: bool = False


@attrs.define
class _Seen:
    """What has been observed of etcd since its last restore, in etcd's own revision numbers."""

    cluster_id: int
    offset: int
    revision: int
    put: _Witness = _Witness()
    deletion: _Witness = _Witness()


class History:
    """Remembers what an external etcd has returned, to detect that it was restored or replaced.

    All clients made by one ``engine()`` factory share one instance. It uses no task or lock.
    """

    def __init__(self) -> None:
        self._seen: _Seen | None = None
        self._served: set[str] = set()
        self._foreign: dict[str, tuple[int, float]] = {}

    @property
    def offset(self) -> int | None:
        """The number added to etcd's revisions so that they keep growing across restores.

        It is None before the first ``verify``.
        """
        return self._seen.offset if self._seen is not None else None

    @property
    def revision(self) -> int:
        """The newest revision seen from etcd since its last restore, in etcd's own numbering."""
        return self._seen.revision if self._seen is not None else 0

    def record(self, offset: int, request: Any, response: Any, floor: int = 0) -> bool:
        """Remember a response from etcd; return False if it suggests that etcd was restored.

        The response must still have etcd's own revisions. ``offset`` is the revision offset that
        the request was sent with, and ``floor`` is the lowest revision that the response may have.
        """
        seen, header = self._seen, response.header
        if seen is None or seen.offset != offset:
            return False
        if header.cluster_id != seen.cluster_id or header.revision < floor:
            return False
        self._foreign.clear()
        seen.revision = max(seen.revision, header.revision)
        for change in _changes(request, response):
            if change.value is None and change.revision > seen.deletion.revision:
                seen.deletion = change
            elif change.value is not None and change.revision > seen.put.revision:
                seen.put = change
        if isinstance(response, pb.WatchResponse) and any(
            event.kv.mod_revision > seen.put.revision and event.kv.key == seen.put.key
            for event in response.events
            if event.type == _DELETE
        ):
            seen.put = attrs.evolve(seen.put, deleted_since=True)
        return True

    async def verify(self, call: Unary, endpoint: str, endpoints: int) -> int:
        """Check that an etcd member still has the history seen so far; return the revision offset.

        The offset is added to etcd's revisions so that they keep growing. If the history was lost,
        a larger offset is first stored in etcd. Raises GrpcError if a call fails, or if the member
        reports another etcd cluster ID and that cluster has not taken the place of the known one.
        """
        while True:
            current = self._seen
            seen = attrs.evolve(current) if current is not None else None
            found = await call("KV/Range", pb.RangeRequest(key=OFFSET_KEY), pb.RangeResponse)
            header, stored = found.header, stored_offset(found)
            if seen is not None and header.cluster_id != seen.cluster_id:
                self._check_replacement(endpoint, header.cluster_id, endpoints)
            if seen is None or stored >= seen.offset + max(seen.revision, 1):
                # The first contact, or the offset was raised: by us just now, or by a peer.
                if self._seen is current:
                    self._seen = _Seen(header.cluster_id, stored, header.revision)
                    self._served.add(endpoint)
                    self._foreign.clear()
                    return stored
                continue
            reason = await _divergence(call, seen, header, stored)
            if self._seen is not current:
                continue
            if not reason:
                self._served.add(endpoint)
                return stored
            assert current is not None
            newest = max(stored, current.offset + current.revision)
            offset = (newest // OFFSET_STEP + 1) * OFFSET_STEP
            if await _store_offset(call, found, offset):
                _log.warning(
                    "the etcd at %s was restored, wiped or replaced (%s): revisions continue "
                    "above %d, and every watcher lists again",
                    *(endpoint, reason, offset),
                )

    def _check_replacement(self, endpoint: str, cluster_id: int, endpoints: int) -> None:
        """Raise unless another cluster has taken the place of ours.

        A wrong address in the list, or one member that was started empty, must not win.
        """
        now_s = anyio.current_time()
        since_s = self._foreign.get(endpoint, (0, now_s))[1]
        self._foreign[endpoint] = cluster_id, since_s
        if 2 * sum(each == cluster_id for each, _ in self._foreign.values()) > endpoints:
            return
        if endpoint in self._served and now_s - since_s >= FOREIGN_AFTER_S:
            return
        text = f"{FOREIGN}: it belongs to cluster {cluster_id:x}; check the list of endpoints"
        raise GrpcError(Code.FAILED_PRECONDITION, text, received=False)


def stored_offset(found: Any) -> int:
    """Parse the revision offset from etcd's response to a read of the key that stores it.

    The offset is added to etcd's revisions after a restore. It is 0 if the key is missing. Raises
    GrpcError if the value is not a number.
    """
    value = found.kvs[0].value if found.kvs else b"0"
    if not value.isdigit() or len(value) > 18:
        text = f"{OFFSET_KEY.decode()} holds {value[:40]!r}, which is not a number: delete the key"
        raise GrpcError(Code.FAILED_PRECONDITION, text, received=False)
    return int(value)


def _changes(request: Any, response: Any) -> list[_Witness]:
    """Return the newest changes that a response proves."""
    if isinstance(response, pb.WatchResponse):
        # The last event of each type.
        return [
            _Witness(kv.mod_revision, kv.key, None if kind == _DELETE else kv.value)
            for kind, kv in {event.type: event.kv for event in response.events}.items()
        ]
    if isinstance(response, pb.RangeResponse) and response.kvs and not request.keys_only:
        kv = max(response.kvs, key=lambda each: each.mod_revision)
        return [_Witness(kv.mod_revision, kv.key, kv.value)]
    if isinstance(response, pb.TxnResponse) and response.succeeded and request.success:
        put = request.success[0].request_put
        if put.key and not put.ignore_value:
            return [_Witness(response.header.revision, put.key, put.value)]
    return []


async def _divergence(call: Unary, seen: _Seen, header: Any, stored: int) -> str:
    """Return how a member's history differs from the known one, or "" if it does not."""
    if header.cluster_id != seen.cluster_id:
        return f"its cluster ID is {header.cluster_id:x} and was {seen.cluster_id:x}"
    if header.revision < seen.revision:
        return f"its revision is {header.revision} and was {seen.revision}"
    if stored != seen.offset:
        return f"its revision offset is {stored} and was {seen.offset}"
    for witness in (seen.put, seen.deletion):
        if witness.revision and not await _remembers(call, witness):
            return f"it does not show the change of revision {witness.revision}"
    return ""


async def _remembers(call: Unary, witness: _Witness) -> bool:
    request = pb.RangeRequest(key=witness.key, revision=witness.revision)
    try:
        found = await call("KV/Range", request, pb.RangeResponse)
    except GrpcError as error:
        if error.text != failures.COMPACTED:
            raise
        if witness.deleted_since:
            # No trace of it is left in our own history either; the last deletion decides.
            return True
        # Check the current value instead. A put overwritten since counts as lost: a needless
        # offset costs one more list, a missed restore leaves wrong caches for good.
        found = await call("KV/Range", pb.RangeRequest(key=witness.key), pb.RangeResponse)
    if witness.value is None:
        return all(kv.create_revision > witness.revision for kv in found.kvs)
    return [(kv.mod_revision, kv.value) for kv in found.kvs] == [(witness.revision, witness.value)]


async def _store_offset(call: Unary, found: Any, offset: int) -> bool:
    """Write the offset unless the key has changed since it was ``found``."""
    revision = found.kvs[0].mod_revision if found.kvs else 0
    request = pb.TxnRequest(
        compare=[pb.Compare(key=OFFSET_KEY, target=_MOD, mod_revision=revision)],
        success=[pb.RequestOp(request_put=pb.PutRequest(key=OFFSET_KEY, value=b"%d" % offset))],
    )
    return bool((await call("KV/Txn", request, pb.TxnResponse)).succeeded)
