"""Calls to an etcd cluster: choice of the member, authentication, retries.

Every call requires a leader (etcd's ``hasleader`` metadata), so a member that is cut off rejects it
at once and the next endpoint is tried. Reads are retried after any failure of a member. A write is
retried only when it surely was not applied; otherwise its outcome is reported as unknown.
"""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any, TypeVar

import anyio
from attrs import field, frozen

from kube_actors.etcd import client_errors, failures
from kube_actors.etcd.history import OFFSET_KEY, History, stored_offset
from kube_actors.etcd.offsets import from_etcd, to_etcd
from kube_actors.etcd.schema import Parser, pb
from kube_actors.net.grpc import (
    Channel,
    Code,
    Dial,
    Endpoint,
    GrpcError,
    Headers,
    Spawn,
    Subchannel,
)

T = TypeVar("T")
ELECTION_S = 3.0
"""How long calls wait for a leader. After that they fail at once, until there is one again."""
AUTHENTICATE_TIMEOUT_S = 10.0
REQUIRE_LEADER = (b"hasleader", b"true")
_ELECTION_POLL_S = 0.5
_WRITES = ("KV/Txn", "KV/Compact", "Lease/LeaseGrant", "Lease/LeaseRevoke")


@frozen
class EtcdUser:
    """The name and password for an etcd that has authentication enabled."""

    name: str
    password: str = field(repr=False)


class Credentials:
    """Holds an etcd user's auth token, fetched on first use and whenever etcd rejects it."""

    def __init__(self, user: EtcdUser | None) -> None:
        self._user = user
        self._lock = anyio.Lock()
        self.metadata: Headers | None = [] if user is None else None

    async def refresh(self, subchannel: Subchannel, stale: Headers | None) -> Headers:
        """Return the gRPC metadata that carries an auth token, logging in again if necessary.

        ``stale`` is metadata that must not be reused, or None. A failed login raises GrpcError with
        ``received=False``, because the caller's own request was never sent.
        """
        if self._user is None:
            return []
        async with self._lock:
            if self.metadata is None or self.metadata is stale:
                self.metadata = await _authenticate(subchannel, self._user)
            return self.metadata


async def _authenticate(subchannel: Subchannel, user: EtcdUser) -> Headers:
    request = pb.AuthenticateRequest(name=user.name, password=user.password).SerializeToString()
    path = "/etcdserverpb.Auth/Authenticate"
    try:
        data = await subchannel.unary(path, request, AUTHENTICATE_TIMEOUT_S, [REQUIRE_LEADER])
        return [(b"token", parse(pb.AuthenticateResponse, data).token.encode())]
    except GrpcError as error:
        if error.text == failures.NOT_ENABLED:
            return []
        raise _unsent(error) from error


def parse(response: Any, data: bytes) -> Any:
    """Decode a message of the type ``response``; raises GrpcError."""
    try:
        return Parser(response).FromString(data)
    except ValueError as error:
        raise GrpcError(Code.INTERNAL, str(error)) from error


def _unsent(error: GrpcError) -> GrpcError:
    """Copy the error of a preparatory call, marking the actual request as never sent."""
    return GrpcError(error.code, error.text, received=False)


class Session:
    """A client connection to one member of an external etcd.

    Restoring etcd from a backup closes all connections. So each connection checks once, before its
    first use, whether etcd still has the revisions seen so far. Methods raise GrpcError.
    """

    def __init__(
        self,
        subchannel: Subchannel,
        credentials: Credentials,
        history: History | None,
        endpoints: int,
        timeout_s: float,
    ) -> None:
        self.subchannel = subchannel
        self.credentials = credentials
        self.history = history
        self.timeout_s = timeout_s
        self.abandoned = False
        """True once the client has switched to another member because this one failed."""
        self.denied: set[str] = set()
        """Optional methods that the user may not call here."""
        self._endpoints = endpoints
        self._verified: int | None = None
        self._verifying = anyio.Lock()

    async def send(
        self, method: str, request: Any, response: Any, timeout_s: float = 0, *, leader: bool = True
    ) -> Any:
        """Call an etcd method with the request as it is; retry once if the auth token is rejected.

        Unlike ``call``, this does not adjust revisions for an etcd that was restored from a backup.
        """
        token = self.credentials.metadata
        if token is None:
            token = await self.credentials.refresh(self.subchannel, None)
        required = [REQUIRE_LEADER] if leader else []
        unary = partial(
            self.subchannel.unary,
            f"/etcdserverpb.{method}",
            request.SerializeToString(),
            timeout_s or self.timeout_s,
            extend=method not in _WRITES,
        )
        try:
            return parse(response, await unary([*token, *required]))
        except GrpcError as error:
            if not client_errors.is_stale_token(error):
                raise
        token = await self.credentials.refresh(self.subchannel, token)
        return parse(response, await unary([*token, *required]))

    async def call(self, method: str, request: Any, response: Any, timeout_s: float = 0) -> Any:
        """Call an etcd method, adjusting revisions so that they keep growing after an etcd restore.

        After a restore, the caller's revisions are etcd's plus an offset (see ``history.py``).
        Raises GrpcError, and Compacted for a revision from before a restore.
        """
        if isinstance(request, pb.RangeRequest) and request.serializable:
            return await self._read_serializable(request)
        while True:
            offset = await self.verify()
            history = self.history if method in ("KV/Range", "KV/Txn") else None
            floor = history.revision if history is not None else 0
            answer = await self.send(method, to_etcd(request, offset), response, timeout_s)
            if history is None or history.record(offset, request, answer, floor):
                break
            # Behind a gRPC proxy the connection outlives a restore.
            self._verified = None
            if await self.verify() == offset:
                break
            if method in _WRITES:
                raise GrpcError(Code.ABORTED, "etcd was restored while the write was in progress")
        from_etcd(answer, offset)
        return answer

    async def probe(self, timeout_s: float = 0) -> Any:
        """Make a minimal linearizable read, whose response carries etcd's current revision."""
        # The key is a single zero byte, which rarely exists and is cheap to count.
        request = pb.RangeRequest(key=b"\0", count_only=True)
        return await self.call("KV/Range", request, pb.RangeResponse, timeout_s)

    async def verify(self, *, again: bool = False) -> int:
        """Check whether etcd was restored, and return the offset to add to its revisions.

        The result is cached for this connection. ``again`` forces a new check.
        """
        history = self.history
        if history is None:
            return 0
        if again or self._verified is None or self._verified != history.offset:
            async with self._verifying:
                if again or self._verified is None or self._verified != history.offset:
                    self._verified = None
                    self._verified = await self._verify(history)
        return self._verified

    async def _verify(self, history: History) -> int:
        try:
            return await history.verify(self.send, str(self.subchannel.endpoint), self._endpoints)
        except GrpcError as error:
            if error.code is not Code.PERMISSION_DENIED or history.offset is not None:
                raise _unsent(error) from error
        # A user without access to the offset key runs no cluster: use etcd's own revisions.
        self.history = None
        return 0

    async def _read_serializable(self, request: Any) -> Any:
        """Do a serializable read. It works without a leader, but then skips the history check."""
        send = partial(self.send, "KV/Range", response=pb.RangeResponse, leader=False)
        try:
            offset = await self.verify()
        except GrpcError as error:
            if not client_errors.has_no_leader(error):
                raise
            offset = stored_offset(await send(pb.RangeRequest(key=OFFSET_KEY, serializable=True)))
        answer = await send(to_etcd(request, offset))
        from_etcd(answer, offset)
        return answer


class EtcdClient:
    """An etcd client that uses one member at a time and fails over to the next."""

    def __init__(
        self,
        endpoints: Sequence[Endpoint],
        spawn: Spawn,
        *,
        user: EtcdUser | None,
        timeout_s: float,
        dial: Dial,
        history: History | None,
    ) -> None:
        self._channel = Channel(endpoints, spawn, dial=dial)
        self._credentials = Credentials(user)
        self._timeout_s = timeout_s
        self._history = history
        self._session: Session | None = None
        self._leaderless_since_s: float | None = None
        self.endpoints = len(endpoints)
        self.voters: tuple[int, ...] = ()
        """The IDs of the voting members, once they have been listed."""

    @property
    def members(self) -> int:
        """The number of voting members, as far as it is known."""
        return len(self.voters) or self.endpoints

    async def read(self, method: str, request: Any, response: Any, *, revision: int = 0) -> Any:
        """Call an etcd method that is safe to retry, failing over between members.

        Failures are raised as the store's errors, such as NoQuorum. ``revision`` is the revision or
        lease ID that the request names. It is used only to fill in such an error, because etcd's
        errors lack it.
        """
        return await self.run(
            lambda session: session.call(method, request, response),
            repeatable=True,
            revision=revision,
        )

    async def write(self, method: str, request: Any, response: Any, *, revision: int = 0) -> Any:
        """Call an etcd method that must be applied at most once.

        It is retried only if it certainly was not applied. Failures are raised as the store's
        errors, such as OutcomeUnknown.
        """
        rejected = False

        async def attempt(session: Session) -> Any:
            nonlocal rejected
            if rejected:
                # The write may be large: resend it only to a member that passes a probe.
                try:
                    await session.probe()
                except GrpcError as error:
                    raise _unsent(error) from error
            rejected = True
            return await session.call(method, request, response)

        return await self.run(attempt, repeatable=False, revision=revision)

    async def run(
        self, attempt: Callable[[Session], Awaitable[T]], *, repeatable: bool, revision: int = 0
    ) -> T:
        """Call the function ``attempt`` with a connection to etcd, failing over between endpoints.

        Each pass tries every endpoint, and the current one twice. Passes are repeated while an
        election lasts. If ``repeatable`` is false, an attempt is retried only if it certainly was
        not applied.
        """
        translate = client_errors.read_failure if repeatable else client_errors.write_failure
        while True:
            leaderless: GrpcError | None = None
            for _ in range(self.endpoints + 1):
                try:
                    result = await self.once(attempt)
                except AttemptFailed as failed:
                    error, server = failed.error, failed.server
                else:
                    self._leaderless_since_s = None
                    return result
                safe = repeatable or client_errors.was_not_applied(error)
                if not safe or not client_errors.is_about_server(error):
                    leaderless = None
                    break
                if client_errors.has_no_leader(error):
                    leaderless = error
            if leaderless is None or not self._election_may_end():
                error = leaderless or error
                raise translate(
                    error, server=server, revision=revision, members=self.members
                ) from error
            await anyio.sleep(_ELECTION_POLL_S)

    async def once(self, attempt: Callable[[Session], Awaitable[T]]) -> T:
        """Call the function ``attempt`` once, with a connection to the etcd member in use.

        Raises AttemptFailed.
        """
        session, endpoint = None, self._channel.endpoint
        try:
            session = self._session_of(await self._channel.connect())
            endpoint = session.subchannel.endpoint
            return await attempt(session)
        except GrpcError as error:
            if session is not None and client_errors.is_about_server(error):
                self.abandon(session)
            raise AttemptFailed(error, str(endpoint)) from error

    def abandon(self, session: Session) -> None:
        """Give up a failed connection, so that later calls use the next etcd endpoint."""
        session.abandoned = True
        self._channel.leave(session.subchannel)

    def saw_leader(self) -> None:
        """Record that etcd has a leader, so that calls wait the full time for the next election.

        While etcd has no leader, calls are retried only for a limited time, counted from the first
        one that found none.
        """
        self._leaderless_since_s = None

    def _session_of(self, subchannel: Subchannel) -> Session:
        if self._session is None or self._session.subchannel != subchannel:
            self._session = Session(
                subchannel, self._credentials, self._history, self.endpoints, self._timeout_s
            )
        return self._session

    def _election_may_end(self) -> bool:
        now_s = anyio.current_time()
        if self._leaderless_since_s is None:
            self._leaderless_since_s = now_s
        return now_s - self._leaderless_since_s < min(ELECTION_S, self._timeout_s)


class AttemptFailed(Exception):
    """Raised when a single attempt to call the etcd endpoint ``server`` failed with ``error``."""

    def __init__(self, error: GrpcError, server: str) -> None:
        super().__init__(error, server)
        self.error = error
        self.server = server
