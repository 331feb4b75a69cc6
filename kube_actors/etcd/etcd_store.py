"""A real etcd as the store's engine: ``Store`` over etcd v3's API.

``client`` chooses endpoints and retries, ``history`` notices a restored etcd, ``watch_stream``
reads watches. etcd has no revision of zero and does not report what was compacted or which members
answer; the docstrings here say what is returned instead.
"""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AbstractAsyncContextManager
from functools import partial
from pathlib import Path
from typing import Any

from kube_actors.actor import Actor, DeadlineExceeded
from kube_actors.etcd.addresses import InvalidAddress, ReloadingDial, parse_endpoints
from kube_actors.etcd.client import EtcdClient, EtcdUser, Session
from kube_actors.etcd.client_errors import TOO_LARGE
from kube_actors.etcd.history import History
from kube_actors.etcd.key_values import range_to, ranged_from, txn_from, txn_to
from kube_actors.etcd.member_status import read_status
from kube_actors.etcd.schema import pb
from kube_actors.etcd.watch_stream import open_watch
from kube_actors.grpc import Dial, Endpoint, dial_tcp
from kube_actors.store.messages import (
    InvalidRequest,
    KeyValue,
    LeaseGrant,
    LeaseKeepAlive,
    LeaseNotFound,
    LeaseRevoke,
    LeaseState,
    LeaseTimeToLive,
    MemberStatus,
    Range,
    Ranged,
    SortOrder,
    SortTarget,
    Txn,
    TxnDone,
    Watch,
    Watched,
)

TIMEOUT_S = 10.0
_PAGE_KEYS_MAX = 1000


def engine(
    addresses: str | Sequence[str],
    *,
    authority: str | Path | None = None,
    certificate: str | Path | None = None,
    key: str | Path | None = None,
    user: str | None = None,
    password: str | None = None,
    timeout_s: float = TIMEOUT_S,
) -> "Callable[[Actor], EtcdStore]":
    """Return what ``Cluster(engine=…)`` takes: each actor has a channel of its own to the etcd.

    For ``addresses`` and the PEM files see ``parse_endpoints``; ``user`` and ``password`` say who
    we are to an etcd that asks. Raises InvalidAddress.
    """
    if (user is None) != (password is None):
        raise InvalidAddress("a user and a password go together: give both")
    known = EtcdUser(user, password) if user is not None and password is not None else None
    endpoints = parse_endpoints(addresses, authority=authority, certificate=certificate, key=key)
    dial = ReloadingDial(authority, certificate, key)
    return partial(
        EtcdStore,
        endpoints=endpoints,
        user=known,
        timeout_s=timeout_s,
        dial=dial,
        history=History(),
    )


class EtcdStore:
    """Implements ``Store``.

    ``timeout_s`` bounds one attempt at one endpoint; a read goes on while its response arrives.
    With a ``history`` revisions keep growing when the etcd is restored or replaced; without one
    they are always etcd's own.
    """

    def __init__(
        self,
        actor: Actor,
        endpoints: Sequence[Endpoint],
        *,
        user: EtcdUser | None = None,
        timeout_s: float = TIMEOUT_S,
        dial: Dial = dial_tcp,
        history: History | None = None,
    ) -> None:
        self._client = EtcdClient(
            endpoints, actor.spawn, user=user, timeout_s=timeout_s, dial=dial, history=history
        )

    async def range(self, request: Range) -> Ranged:
        """Read keys, linearizably unless asked otherwise. Raises what ``Store.range`` does.

        A range that etcd cannot send in one response is read in pages, all at one revision.
        """
        try:
            return await self._range(range_to(request))
        except (DeadlineExceeded, InvalidRequest) as error:
            if not _needs_smaller_page(error) or not _can_be_paged(request):
                raise
        return await self._range_in_pages(request)

    async def _range(self, asked: Any) -> Ranged:
        return ranged_from(
            await self._client.read("KV/Range", asked, pb.RangeResponse, revision=asked.revision)
        )

    async def _range_in_pages(self, request: Range) -> Ranged:
        """Start with one key, so that an etcd that is down costs only one more timeout."""
        asked = range_to(request)
        asked.limit = 1
        first = page = await self._range(asked)
        asked.revision = request.revision or first.revision
        kvs: list[KeyValue] = list(first.kvs)
        wanted = request.limit if request.limit > 0 else first.count
        size, size_max = 2, _PAGE_KEYS_MAX
        while page.more and len(kvs) < wanted:
            size = min(size, size_max, wanted - len(kvs))
            asked.key, asked.limit = kvs[-1].key + b"\0", size
            try:
                page = await self._range(asked)
            except (DeadlineExceeded, InvalidRequest) as error:
                if size == 1 or not _needs_smaller_page(error):
                    raise
                size, size_max = 1, size // 2
            else:
                kvs += page.kvs
                size *= 2
        return Ranged(first.revision, tuple(kvs), page.more, first.count)

    async def txn(self, request: Txn) -> TxnDone:
        """Write in one transaction; never applied twice, so its outcome may be unknown. Raises what
        ``Store.txn`` does.
        """
        return txn_from(await self._client.write("KV/Txn", txn_to(request), pb.TxnResponse))

    async def current_revision(self) -> int:
        """Return the newest revision, by a linearizable read that carries no data."""
        return int((await self._client.run(Session.probe, repeatable=True)).header.revision)

    async def compact(self, revision: int) -> int:
        """Forget what is older. A ``Compacted`` says where the least is that it can be."""
        request = pb.CompactionRequest(revision=revision)
        await self._client.write("KV/Compact", request, pb.CompactionResponse, revision=revision)
        return revision

    async def lease(
        self, request: LeaseGrant | LeaseRevoke | LeaseKeepAlive | LeaseTimeToLive
    ) -> LeaseState:
        """Grant, end, prolong or inspect; etcd grants 2 s at least."""
        asked: Any
        if isinstance(request, LeaseGrant):
            asked = pb.LeaseGrantRequest(TTL=request.ttl_s, ID=request.id)
            answer = await self._client.write("Lease/LeaseGrant", asked, pb.LeaseGrantResponse)
            return LeaseState(answer.ID, answer.TTL, answer.TTL)
        if isinstance(request, LeaseRevoke):
            asked = pb.LeaseRevokeRequest(ID=request.id)
            await self._client.write(
                "Lease/LeaseRevoke", asked, pb.LeaseRevokeResponse, revision=request.id
            )
            return LeaseState(request.id, -1)
        if isinstance(request, LeaseTimeToLive):
            asked = pb.LeaseTimeToLiveRequest(ID=request.id, keys=request.keys)
            answer = await self._client.read(
                "Lease/LeaseTimeToLive", asked, pb.LeaseTimeToLiveResponse, revision=request.id
            )
            return LeaseState(request.id, answer.TTL, answer.grantedTTL, tuple(sorted(answer.keys)))
        asked = pb.LeaseKeepAliveRequest(ID=request.id)
        answer = await self._client.read(
            "Lease/LeaseKeepAlive", asked, pb.LeaseKeepAliveResponse, revision=request.id
        )
        if answer.TTL <= 0:
            raise LeaseNotFound(request.id)
        return LeaseState(request.id, answer.TTL, answer.TTL)

    async def status(self) -> MemberStatus:
        """Return the status of a voting member that has a leader, else of any that responds.

        ``answering`` is a majority if it knows a leader, else 1; ``compact_revision`` is 0. If the
        user may not call ``Status``, the member that responds stands in for the ``leader``, and
        indexes and sizes are 0.
        """
        return await read_status(self._client)

    def watch(self, request: Watch) -> AbstractAsyncContextManager[AsyncIterator[Watched]]:
        """Watch from a revision on. The stream is not resumed: it ends with an error when its
        member is lost, loses its leader or stops delivering, and with ``Compacted`` on a restore.
        """
        return open_watch(self._client, request)


def _needs_smaller_page(error: DeadlineExceeded | InvalidRequest) -> bool:
    return isinstance(error, DeadlineExceeded) or TOO_LARGE in error.text


def _can_be_paged(request: Range) -> bool:
    """Report whether a range returns several keys, in key order and unfiltered."""
    filters = (
        request.min_mod_revision,
        request.max_mod_revision,
        request.min_create_revision,
        request.max_create_revision,
    )
    ordered = request.sort_target is SortTarget.KEY and request.sort_order is not SortOrder.DESCEND
    several = bool(request.range_end) and request.limit != 1 and not request.count_only
    return several and ordered and not any(filters)
