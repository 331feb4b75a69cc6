"""etcd's require-leader option (``hasleader: true``): fail calls at a member with no leader.

`etcdctl watch` and Kubernetes' apiserver set it on their watches, which would otherwise hang
forever at a partitioned member.
"""

from collections.abc import Awaitable, Callable

import anyio

from kube_actors.actor import ActorError
from kube_actors.actor.loop import unwrap_single
from kube_actors.etcd.failures import NO_LEADER
from kube_actors.etcd.services.origin import Origin
from kube_actors.net.grpc import Code, GrpcError, Headers

WANTED = (b"hasleader", b"true")
POLL_S = 1.0
MISSES_MAX = 3
"""A stream ends after this many consecutive checks without a leader (etcd's value)."""


class LeaderGuard:
    """A gRPC interceptor that implements etcd's require-leader option.

    While the member has no leader, it rejects calls that set the option, and ends such streams.
    """

    def __init__(self, origin: Origin) -> None:
        self._origin = origin
        self._asking = anyio.Lock()

    async def run(
        self, headers: Headers, handler: Callable[[], Awaitable[None]], *, lasting: bool
    ) -> None:
        """Run a call's handler, enforcing etcd's require-leader option if the headers set it.

        Raises GrpcError "no leader" if the member has no leader. ``lasting`` is True for a
        streaming call, which also fails if the leader is lost later.
        """
        if WANTED not in headers:
            await handler()
            return
        if not await self._has_leader():
            raise GrpcError(Code.UNAVAILABLE, NO_LEADER)
        if not lasting:
            await handler()
            return
        with anyio.CancelScope() as scope:
            try:
                async with anyio.create_task_group() as tasks:
                    tasks.start_soon(self._watch_over, scope)
                    await handler()
                    tasks.cancel_scope.cancel()
            except BaseExceptionGroup as group:
                raise unwrap_single(group) from None
        if scope.cancelled_caught:
            raise GrpcError(Code.UNAVAILABLE, NO_LEADER)

    async def _watch_over(self, scope: anyio.CancelScope) -> None:
        misses = 0
        while misses < MISSES_MAX:
            await anyio.sleep(POLL_S)
            misses = 0 if await self._has_leader() else misses + 1
        scope.cancel()

    async def _has_leader(self) -> bool:
        # Many streams check at the same time; the lock lets them share one status request.
        async with self._asking:
            try:
                return not (await self._origin.recent()).read_only
            except ActorError:
                return False
