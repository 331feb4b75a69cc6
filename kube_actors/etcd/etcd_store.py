"""``EtcdStore``: the ``Store`` interface backed by an external etcd, over the etcd v3 API.

``client`` chooses endpoints and retries, ``history`` detects a restored etcd, and ``watch_stream``
reads watches. etcd has no revision 0 and reports neither its compaction revision nor which members
are reachable; the methods document what they return instead.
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
from kube_actors.net.grpc import Dial, Endpoint, dial_tcp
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
    """Create a storage engine for ``Cluster(engine=…)`` that uses an external etcd.

    Args:
        addresses: etcd client URLs, as a sequence or as one comma-separated string.
        authority: PEM file of the CA that signed the servers' certificates; by default the system's
            CAs are trusted.
        certificate: PEM file of the client certificate; requires ``key``.
        key: PEM file of the client's private key.
        user: User name, if etcd has authentication enabled; requires ``password``.
        password: The user's password.
        timeout_s: Timeout of one attempt at one endpoint.

    Returns:
        A factory that gives each actor an ``EtcdStore`` with its own connection.

    Raises:
        InvalidAddress: A URL or PEM file is invalid, or only half of a pair was given.
    """
    if (user is None) != (password is None):
        raise InvalidAddress("a user and a password must be given together")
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
    """A ``Store`` that keeps its data in an external etcd. Usually created through ``engine``.

    Args:
        actor: The owning actor, which runs the connection's tasks.
        endpoints: The etcd members, tried in order.
        user: Credentials, if etcd has authentication enabled.
        timeout_s: Timeout of one attempt at one endpoint. For a read it is extended while the
            response is still arriving.
        dial: Opens a connection to an endpoint.
        history: If given, revisions keep growing even if etcd is restored or replaced. Otherwise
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
        """Read a range of keys; the read is linearizable unless ``request.serializable`` is set.

        A range that etcd cannot send in one response is read in pages, all at one revision.

        Returns:
            The matching key-values and the revision of the read.

        Raises:
            Compacted: The requested revision has been compacted.
            FutureRevision: The requested revision does not exist yet.
            NoQuorum: etcd has no leader.
            Unreachable: No endpoint can be reached.
            DeadlineExceeded: etcd did not respond in time.
        """
        try:
            return await self._range(range_to(request))
        except (DeadlineExceeded, InvalidRequest) as error:
            if not _needs_smaller_page(error) or not _can_be_paged(request):
                raise
        return await self._range_in_pages(request)

    async def _range(self, etcd_request: Any) -> Ranged:
        return ranged_from(
            await self._client.read(
                "KV/Range", etcd_request, pb.RangeResponse, revision=etcd_request.revision
            )
        )

    async def _range_in_pages(self, request: Range) -> Ranged:
        """Read in growing pages. The first has one key, so a dead etcd costs one more timeout."""
        etcd_request = range_to(request)
        etcd_request.limit = 1
        first = page = await self._range(etcd_request)
        etcd_request.revision = request.revision or first.revision
        kvs: list[KeyValue] = list(first.kvs)
        wanted = request.limit if request.limit > 0 else first.count
        size, size_max = 2, _PAGE_KEYS_MAX
        while page.more and len(kvs) < wanted:
            size = min(size, size_max, wanted - len(kvs))
            etcd_request.key, etcd_request.limit = kvs[-1].key + b"\0", size
            try:
                page = await self._range(etcd_request)
            except (DeadlineExceeded, InvalidRequest) as error:
                if size == 1 or not _needs_smaller_page(error):
                    raise
                size, size_max = 1, size // 2
            else:
                kvs += page.kvs
                size *= 2
        return Ranged(first.revision, tuple(kvs), page.more, first.count)

    async def txn(self, request: Txn) -> TxnDone:
        """Run a transaction, which is applied at most once.

        Returns:
            The revision, whether the comparisons succeeded, and each operation's result.

        Raises:
            OutcomeUnknown: The transaction may or may not have been applied.
            NoQuorum: etcd has no leader; nothing was applied.
            Unreachable: No endpoint can be reached; nothing was applied.
            NoSpace: etcd's storage quota is exhausted.
            InvalidRequest: etcd rejected the request.
        """
        return txn_from(await self._client.write("KV/Txn", txn_to(request), pb.TxnResponse))

    async def current_revision(self) -> int:
        """Return the newest revision, by a linearizable read that carries no data."""
        return int((await self._client.run(Session.probe, repeatable=True)).header.revision)

    async def compact(self, revision: int) -> int:
        """Discard the history before ``revision``, and return ``revision``.

        Raises:
            Compacted: It is already compacted. The error's revision is only a lower bound.
            FutureRevision: ``revision`` does not exist yet.
        """
        request = pb.CompactionRequest(revision=revision)
        await self._client.write("KV/Compact", request, pb.CompactionResponse, revision=revision)
        return revision

    async def lease(
        self, request: LeaseGrant | LeaseRevoke | LeaseKeepAlive | LeaseTimeToLive
    ) -> LeaseState:
        """Grant, revoke, renew or inspect a lease. etcd grants a TTL of at least 2 s.

        Returns:
            The lease's ID and remaining TTL, which is -1 after a revocation.

        Raises:
            LeaseNotFound: The lease to revoke or renew does not exist.
        """
        etcd_request: Any
        if isinstance(request, LeaseGrant):
            etcd_request = pb.LeaseGrantRequest(TTL=request.ttl_s, ID=request.id)
            answer = await self._client.write(
                "Lease/LeaseGrant", etcd_request, pb.LeaseGrantResponse
            )
            return LeaseState(answer.ID, answer.TTL, answer.TTL)
        if isinstance(request, LeaseRevoke):
            etcd_request = pb.LeaseRevokeRequest(ID=request.id)
            await self._client.write(
                "Lease/LeaseRevoke", etcd_request, pb.LeaseRevokeResponse, revision=request.id
            )
            return LeaseState(request.id, -1)
        if isinstance(request, LeaseTimeToLive):
            etcd_request = pb.LeaseTimeToLiveRequest(ID=request.id, keys=request.keys)
            answer = await self._client.read(
                "Lease/LeaseTimeToLive",
                etcd_request,
                pb.LeaseTimeToLiveResponse,
                revision=request.id,
            )
            return LeaseState(request.id, answer.TTL, answer.grantedTTL, tuple(sorted(answer.keys)))
        etcd_request = pb.LeaseKeepAliveRequest(ID=request.id)
        answer = await self._client.read(
            "Lease/LeaseKeepAlive", etcd_request, pb.LeaseKeepAliveResponse, revision=request.id
        )
        if answer.TTL <= 0:
            raise LeaseNotFound(request.id)
        return LeaseState(request.id, answer.TTL, answer.TTL)

    async def status(self) -> MemberStatus:
        """Return the status of a voting member that has a leader, or else of any that responds.

        ``answering`` is the size of a majority if the member has a leader, and otherwise 1.
        ``compact_revision`` is always 0. If the user may not call ``Status``, the responding member
        is reported as the ``leader``, and indexes and sizes are 0.
        """
        return await read_status(self._client)

    def watch(self, request: Watch) -> AbstractAsyncContextManager[AsyncIterator[Watched]]:
        """Open a watch. It is not resumed automatically after a failure.

        Returns:
            A context manager that yields the stream of events. The stream ends with an error if its
                member fails, loses its leader or stops delivering, and with ``Compacted`` if etcd
                is restored.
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
