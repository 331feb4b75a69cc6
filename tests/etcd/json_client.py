"""A small client of etcd's JSON gateway over any byte stream, and a gateway to use it on."""

from base64 import b64encode
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any

import anyio
import h11
import orjson
from anyio.abc import ByteStream
from attrs import evolve, field, frozen

from kube_actors.apiserver.http import serve_connection
from kube_actors.etcd.gateway.app import Gateway
from kube_actors.store import member_address
from tests.etcd.wires import EtcdWorld, etcd_world, pipe


def b64(text: str) -> str:
    return b64encode(text.encode()).decode()


class Response:
    """Reads one response; ``status`` is known after the first ``next`` or ``read``."""

    def __init__(self, stream: ByteStream, connection: h11.Connection) -> None:
        self.status = 0
        self._stream = stream
        self._connection = connection
        self._buffer = b""

    async def send(self, data: bytes) -> None:
        await self._stream.send(self._connection.send(h11.Data(data=data)))

    async def end(self) -> None:
        await self._stream.send(self._connection.send(h11.EndOfMessage()))

    async def next(self) -> Any:
        """Return the next line of JSON, None after the last."""
        while b"\n" not in self._buffer and await self._more():
            pass
        line, _, self._buffer = self._buffer.partition(b"\n")
        return orjson.loads(line) if line else None

    async def read(self) -> bytes:
        while await self._more():
            pass
        return self._buffer

    async def _more(self) -> bool:
        if self._connection.their_state in (h11.DONE, h11.MUST_CLOSE):
            return False
        event = self._connection.next_event()
        if event is h11.NEED_DATA:
            with anyio.fail_after(120):
                self._connection.receive_data(await self._stream.receive())
        elif isinstance(event, h11.Response):
            self.status = event.status_code
        elif isinstance(event, h11.Data):
            self._buffer += event.data
        return True


@frozen
class JsonClient:
    """Opens a connection for each request. A path without a leading slash is below /v3/."""

    dial: Callable[[], Awaitable[ByteStream]]
    headers: dict[str, str] = field(factory=dict)

    def with_headers(self, **headers: str) -> "JsonClient":
        return evolve(self, headers={k.replace("_", "-"): v for k, v in headers.items()})

    @asynccontextmanager
    async def stream(
        self, path: str, body: Any = b"", *, method: str = "POST", end: bool = True
    ) -> AsyncIterator[Response]:
        connection = h11.Connection(h11.CLIENT)
        headers = [("host", "localhost"), ("transfer-encoding", "chunked"), *self.headers.items()]
        target = path if path.startswith("/") else f"/v3/{path}"
        async with await self.dial() as stream:
            request = h11.Request(method=method, target=target, headers=headers)
            head = connection.send(request)
            data = body if isinstance(body, bytes) else orjson.dumps(body)
            if data:
                head += connection.send(h11.Data(data=data))
            await stream.send(head + (connection.send(h11.EndOfMessage()) if end else b""))
            yield Response(stream, connection)

    async def request(self, method: str, path: str, body: Any = b"") -> tuple[int, bytes]:
        async with self.stream(path, body, method=method) as response:
            data = await response.read()
            return response.status, data

    async def post(self, path: str, body: Any = b"") -> tuple[int, Any]:
        status, data = await self.request("POST", path, body)
        return status, orjson.loads(data)

    async def ok(self, path: str, **body: Any) -> Any:
        status, data = await self.post(path, body)
        assert status == 200, data
        return data


@asynccontextmanager
async def json_world(members: int = 1) -> AsyncIterator[tuple[EtcdWorld, JsonClient]]:
    """Run a group that has elected a leader, with a gateway for member 1 over memory."""
    async with etcd_world(members) as world:
        gateway = Gateway(world.wires.server, world.actor, member_address(1), secure=False)

        async def dial() -> ByteStream:
            near, far = pipe()
            world.wires.tasks.start_soon(serve_connection, gateway, far)
            return near

        client = JsonClient(dial)
        while (await client.request("GET", "/health"))[0] != 200:  # noqa: ASYNC110
            await anyio.sleep(0.1)
        yield world, client
