"""Users at the doors of three members, on virtual time: what no single real etcd shows."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any

import anyio
import pytest

from kube_actors.actor import Address, Blob
from kube_actors.etcd.schema import pb
from kube_actors.etcd.serving import etcd_server
from kube_actors.net.grpc import Channel, Code, GrpcError
from kube_actors.store import StoreClient
from kube_actors.store.backup import disks_from_snapshot
from kube_actors.store.messages import Put, Range, Txn
from tests.etcd.test_differential_auth import ANN, BEGIN, ROOT, Side, cheap, grant
from tests.etcd.wires import ENTROPY, EtcdWorld, etcd_world, wired

__all__ = ["cheap"]
pytestmark = pytest.mark.anyio


@asynccontextmanager
async def guarded() -> AsyncIterator[tuple[EtcdWorld, list[Side]]]:
    """Three members, the door of each, and ann who may read and write a."""
    async with etcd_world(3) as world, AsyncExitStack() as stack:
        doors: list[Side] = []
        for home in (1, 2, 3):
            members = sorted((1, 2, 3), key=lambda one: one != home)
            known = [Address(f"store/{one}") for one in members]
            server = etcd_server(world.actor, known, entropy=ENTROPY)
            wires = await stack.enter_async_context(wired(server))
            doors.append(Side(wires.channel()))
        for step in (*BEGIN, grant("reader", 2, b"a")):
            await doors[0].call(*step)
        yield world, doors


async def refusal(door: Side, who: Any, method: str, **fields: Any) -> tuple[Code, str]:
    with pytest.raises(GrpcError) as refused:
        await door.call(who, method, fields)
    return refused.value.code, refused.value.text.removeprefix("etcdserver: ")


async def token_of(door: Side) -> str:
    answer = await door.call(None, "Authenticate", {"name": ANN[0], "password": ANN[1]})
    return str(answer.token)


async def test_a_token_is_good_at_every_member_while_it_is_used(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("kube_actors.store.auth.tokens.TTL_S", 10)
    async with guarded() as (_, doors):
        token = await token_of(doors[1])
        for door in doors:
            await door.call(token, "Put", {"key": b"a"})
        for _ in range(3):
            await anyio.sleep(7)
            await doors[2].call(token, "Range", {"key": b"a"})
        void = (Code.UNAUTHENTICATED, "invalid auth token")
        assert await refusal(doors[0], token, "Range", key=b"a") == void
        await doors[2].call(token, "Range", {"key": b"a"})
        await anyio.sleep(11)
        assert await refusal(doors[2], token, "Put", key=b"a") == void
        await doors[0].call(ROOT, "AuthDisable", {})
        await doors[2].call(token, "Put", {"key": b"a"})


async def test_every_member_knows_whose_lease_it_is() -> None:
    async with guarded() as (_, doors):
        await doors[0].call(ROOT, "LeaseGrant", {"ID": 5, "TTL": 60})
        await doors[0].call(ROOT, "LeaseGrant", {"ID": 6, "TTL": 60})
        await doors[0].call(ROOT, "Put", {"key": b"z", "lease": 5})
        for door in doors:
            token = await token_of(door)
            denied = (Code.PERMISSION_DENIED, "permission denied")
            assert await refusal(door, token, "LeaseTimeToLive", ID=5) == denied
            assert await refusal(door, token, "LeaseKeepAlive", ID=5) == denied
            assert await refusal(door, token, "LeaseRevoke", ID=5) == denied
            assert await refusal(door, token, "LeaseLeases") == denied
            assert (await door.call(token, "LeaseKeepAlive", {"ID": 6})).TTL == 60
            empty = (Code.INVALID_ARGUMENT, "user name is empty")
            assert await refusal(door, None, "LeaseGrant", TTL=5) == empty


@pytest.mark.parametrize(
    ("path", "message"),
    [
        ("Maintenance/Defragment", "Defragment"),
        ("Maintenance/Snapshot", "Snapshot"),
        ("Maintenance/Hash", "Hash"),
        ("Maintenance/HashKV", "HashKV"),
        ("Maintenance/MoveLeader", "MoveLeader"),
        ("Cluster/MemberRemove", "MemberRemove"),
        ("KV/Compact", "Compaction"),
        ("Auth/AuthEnable", "AuthEnable"),
        ("Auth/UserAdd", "AuthUserAdd"),
        ("Auth/UserChangePassword", "AuthUserChangePassword"),
    ],
)
async def test_what_is_the_roots_is_refused_to_others(path: str, message: str) -> None:
    request = getattr(pb, f"{message}Request")().SerializeToString()
    async with guarded() as (_, doors):
        token = await token_of(doors[0])
        for metadata, code in (
            ([(b"token", token.encode())], Code.PERMISSION_DENIED),
            ([(b"authorization", f"Bearer {token}".encode())], Code.PERMISSION_DENIED),
            (None, Code.INVALID_ARGUMENT),
        ):
            with pytest.raises(GrpcError) as refused:
                await doors[0].channel.unary(f"/etcdserverpb.{path}", request, 10, metadata)
            assert refused.value.code is code, refused.value


async def watch_a(channel: Channel, key: bytes, token: str) -> Any:
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=key)).SerializeToString()
    metadata = [(b"token", token.encode())] if token else None
    async with channel.stream("/etcdserverpb.Watch/Watch", metadata) as call:
        call.send_nowait(request)
        return pb.WatchResponse.FromString(await call.receive())


async def test_a_watch_that_is_not_allowed_says_why() -> None:
    async with guarded() as (_, doors):
        token = await token_of(doors[0])
        assert not (await watch_a(doors[1].channel, b"a", token)).canceled
        refused = await watch_a(doors[1].channel, b"b", token)
        assert (refused.created, refused.canceled) == (True, True)
        assert refused.cancel_reason == (
            "rpc error: code = PermissionDenied desc = etcdserver: permission denied"
        )
        refused = await watch_a(doors[1].channel, b"a", "")
        assert refused.cancel_reason.endswith("user name is empty")


async def test_a_restored_group_knows_its_users_and_no_old_token() -> None:
    async with guarded() as (_, doors):
        old = await token_of(doors[0])
        root = await doors[0].call(None, "Authenticate", {"name": ROOT[0], "password": ROOT[1]})
        metadata = [(b"token", root.token.encode())]
        saved = b""
        async with doors[0].channel.stream("/etcdserverpb.Maintenance/Snapshot", metadata) as call:
            call.send_nowait(b"", end=True)
            while data := await call.receive():
                saved += pb.SnapshotResponse.FromString(data).blob
    async with etcd_world(disks=disks_from_snapshot(saved, 1)) as world:
        door = Side(world.channel)
        void = (Code.UNAUTHENTICATED, "invalid auth token")
        assert await refusal(door, old, "Range", key=b"a") == void
        await door.call(ANN, "Put", {"key": b"a"})
        assert await refusal(door, old, "Range", key=b"a") == void


async def test_the_clusters_own_actors_are_not_asked() -> None:
    async with guarded() as (world, _):
        store = StoreClient(world.actor, [Address("store/2")])
        assert (await store.txn(Txn((), (Put(b"z", Blob(b"")),)))).succeeded
        assert (await store.range(Range(b"z"))).count == 1
