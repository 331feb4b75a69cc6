"""A channel to an etcd that asks who we are: each call brings a token of a user."""

from collections.abc import AsyncGenerator, Sequence
from contextlib import asynccontextmanager

import anyio
from attrs import field, frozen

from kube_actors.etcd import failures
from kube_actors.etcd.schema import Parser, pb
from kube_actors.grpc import Call, Channel, Code, Dial, Endpoint, GrpcError, Headers, Spawn

TIMEOUT_S = 10.0
_ANSWER = Parser(pb.AuthenticateResponse)


@frozen
class EtcdUser:
    """Who we are to an etcd."""

    name: str
    password: str = field(repr=False)


class UserChannel(Channel):
    """Asks for a token when it has none, and once more when the etcd takes it no longer.

    An etcd whose authentication is off needs none.
    """

    def __init__(
        self, endpoints: Sequence[Endpoint], spawn: Spawn, user: EtcdUser, *, dial: Dial
    ) -> None:
        super().__init__(endpoints, spawn, dial=dial)
        self._user = user
        self._metadata: Headers | None = None
        self._asking = anyio.Lock()

    async def unary(
        self, path: str, request: bytes, timeout_s: float, metadata: Headers | None = None
    ) -> bytes:
        """As ``Channel.unary``; what is refused for its token was not done, and is asked again."""
        used = await self._signed_in(None)
        try:
            return await super().unary(path, request, timeout_s, [*used, *(metadata or ())])
        except GrpcError as error:
            if error.text not in failures.STALE_TOKEN:
                raise
        used = await self._signed_in(used)
        return await super().unary(path, request, timeout_s, [*used, *(metadata or ())])

    @asynccontextmanager
    async def stream(
        self, path: str, metadata: Headers | None = None
    ) -> AsyncGenerator[Call, None]:
        """As ``Channel.stream``, with a new token: a stream is told too late that it is stale."""
        used = await self._signed_in(self._metadata)
        async with super().stream(path, [*used, *(metadata or ())]) as call:
            yield call

    async def _signed_in(self, stale: Headers | None) -> Headers:
        """Return the headers that say who we are, others than ``stale``."""
        async with self._asking:
            if self._metadata is None or self._metadata is stale:
                self._metadata = await self._authenticate()
            return self._metadata

    async def _authenticate(self) -> Headers:
        request = pb.AuthenticateRequest(name=self._user.name, password=self._user.password)
        path = "/etcdserverpb.Auth/Authenticate"
        try:
            data = await super().unary(path, request.SerializeToString(), TIMEOUT_S)
        except GrpcError as error:
            if error.text == failures.NOT_ENABLED:
                return []
            # The call itself was never made.
            raise GrpcError(error.code, error.text, received=False) from error
        try:
            return [(b"token", _ANSWER.FromString(data).token.encode())]
        except ValueError as error:
            raise GrpcError(Code.INTERNAL, str(error), received=False) from error
