"""etcd members that misbehave on request: gRPC proxies before a real store, on virtual time."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

import anyio
from anyio.abc import ByteStream, TaskGroup

from kube_actors.actor import Blob
from kube_actors.etcd import EtcdStore
from kube_actors.etcd.history import History
from kube_actors.etcd.schema import Parser, pb
from kube_actors.net.grpc import Code, Endpoint, GrpcError, GrpcServer, Peer, Streaming, Unary
from kube_actors.store.messages import Put, Txn
from tests.etcd.wires import EtcdWorld, PipeEnd, etcd_world, pipe

NO_LEADER = GrpcError(Code.UNAVAILABLE, "etcdserver: no leader")
_UNARY = {
    "KV/Range": "Range",
    "KV/Txn": "Txn",
    "KV/Compact": "Compaction",
    "Maintenance/Status": "Status",
    "Cluster/MemberList": "MemberList",
}
Rule = Callable[[Any, dict[bytes, bytes]], GrpcError | None]


class Member:
    """Forwards to ``backend``. ``reject`` may fail a request, ``edit`` change a response."""

    def __init__(self, backend: EtcdWorld) -> None:
        self.backend = backend
        self.reject: Rule = lambda request, headers: None
        self.edit: Callable[[Any], None] = lambda response: None
        self.cluster_id = 1
        self.cut_off = False
        """Without peers: no leader, and watches that do not require one stay silent."""
        self.watches_stall = False
        self.black_hole = False
        self.bytes_per_s = 0
        self.requests: list[Any] = []
        self.tokens = 0
        self.ends: list[PipeEnd] = []

    async def disconnect(self) -> None:
        ends, self.ends = self.ends, []
        for end in ends:
            await end.aclose()
        await anyio.wait_all_tasks_blocked()

    def server(self) -> GrpcServer:
        methods: dict[str, Unary | Streaming] = {
            f"/etcdserverpb.{path}": Unary(
                Parser(getattr(pb, f"{name}Request")), partial(self._unary, path, name)
            )
            for path, name in _UNARY.items()
        }
        methods["/etcdserverpb.Watch/Watch"] = Streaming(Parser(pb.WatchRequest), self._watch)
        authenticate = Unary(Parser(pb.AuthenticateRequest), self._authenticate)
        methods["/etcdserverpb.Auth/Authenticate"] = authenticate
        return GrpcServer(methods, lambda error: None)

    def _admit(self, request: Any, peer: Peer) -> None:
        self.requests.append(request)
        headers = dict(peer.headers)
        if self.cut_off and headers.get(b"hasleader") == b"true":
            raise NO_LEADER
        if (error := self.reject(request, headers)) is not None:
            raise error

    def _edited(self, response: Any) -> Any:
        response.header.cluster_id = self.cluster_id
        self.edit(response)
        return response

    async def _authenticate(self, request: Any, peer: Peer) -> Any:
        self._admit(request, peer)
        self.tokens += 1
        return pb.AuthenticateResponse(token=str(self.tokens))

    async def _unary(self, path: str, name: str, request: Any, peer: Peer) -> Any:
        self._admit(request, peer)
        local = name in ("Status", "MemberList") or getattr(request, "serializable", False)
        if self.cut_off and not local:
            await anyio.sleep(7)
            raise GrpcError(Code.UNAVAILABLE, "etcdserver: request timed out")
        data = request.SerializeToString()
        data = await self.backend.channel.unary(f"/etcdserverpb.{path}", data, 30)
        response = getattr(pb, f"{name}Response").FromString(data)
        if self.cut_off and name == "Status":
            response.leader = 0
        return self._edited(response)

    async def _watch(self, requests: Any, answers: Any, peer: Peer) -> None:
        request = await anext(requests)
        self._admit(request, peer)
        async with self.backend.channel.stream("/etcdserverpb.Watch/Watch") as call:
            call.send_nowait(request.SerializeToString())
            while True:
                data = None
                with anyio.move_on_after(3):
                    data = await call.receive()
                if self.cut_off and dict(peer.headers).get(b"hasleader") == b"true":
                    raise NO_LEADER
                if data is not None and not self.cut_off and not self.watches_stall:
                    await answers.send(self._edited(pb.WatchResponse.FromString(data)))


class _Link(ByteStream):
    """The client's end of a connection, slow or silent as the member says."""

    def __init__(self, end: PipeEnd, member: Member) -> None:
        self._end, self._member = end, member

    async def receive(self, max_bytes: int = 65536) -> bytes:
        data = await self._end.receive(max_bytes)
        while self._member.black_hole:
            data = await self._end.receive(max_bytes)
        if self._member.bytes_per_s:
            await anyio.sleep(len(data) / self._member.bytes_per_s)
        return data

    async def send(self, item: bytes) -> None:
        if not self._member.black_hole:
            await self._end.send(item)

    async def send_eof(self) -> None:
        await self._end.send_eof()

    async def aclose(self) -> None:
        await self._end.aclose()


class Members(list[Member]):
    """Members before one ``backend``; ``store`` makes a client of them all."""

    def __init__(self, backend: EtcdWorld, tasks: TaskGroup, count: int) -> None:
        super().__init__(Member(backend) for _ in range(count))
        self.backend, self._tasks = backend, tasks

    def store(self, **options: Any) -> EtcdStore:
        endpoints = [Endpoint("member", number) for number in range(len(self))]
        options.setdefault("history", History())
        actor = options.pop("actor", self.backend.actor)
        return EtcdStore(actor, endpoints, dial=self._dial, **options)

    async def _dial(self, endpoint: Endpoint) -> ByteStream:
        member = self[endpoint.port]
        near, far = pipe()
        member.ends.append(far)
        self._tasks.start_soon(member.server().serve_connection, far)
        return _Link(near, member)


@asynccontextmanager
async def members(count: int) -> AsyncIterator[Members]:
    async with etcd_world() as backend, anyio.create_task_group() as tasks:
        yield Members(backend, tasks, count)
        tasks.cancel_scope.cancel()


async def put(store: EtcdStore, key: bytes, value: bytes = b"v") -> int:
    return (await store.txn(Txn((), (Put(key, Blob(value)),)))).revision
