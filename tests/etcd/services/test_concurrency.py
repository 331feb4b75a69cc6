"""The Lock and Election services: order, cancellation, lease expiry, authentication, failover."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import anyio
import pytest
from anyio.abc import TaskGroup

from kube_actors.etcd.schema import pb
from kube_actors.etcd.services.concurrency import WRITE_TIMEOUT_S
from kube_actors.net.grpc import Code, GrpcError
from kube_actors.store import StoreClient, member_address
from tests.etcd.json_client import JsonClient, b64, json_world
from tests.etcd.wires import EtcdWorld, etcd_world

pytestmark = pytest.mark.anyio

LOCK, CAMPAIGN = "v3lockpb.Lock/Lock", "v3electionpb.Election/Campaign"
SETTLE_S = 0.5


class Contenders:
    """Calls over gRPC; ``results`` has those that ended, by lease, in the order they ended."""

    def __init__(self, world: EtcdWorld, tasks: TaskGroup) -> None:
        self.world = world
        self.results: dict[int, Any] = {}
        self._tasks = tasks

    async def call(self, method: str, request: Any) -> Any:
        data = await self.world.channel.unary(f"/{method}", request.SerializeToString(), 3600)
        return getattr(pb, request.DESCRIPTOR.name.replace("Request", "Response")).FromString(data)

    async def contend(self, method: str, lease: int, ttl_s: int = 600) -> anyio.CancelScope:
        await self.call("etcdserverpb.Lease/LeaseGrant", pb.LeaseGrantRequest(ID=lease, TTL=ttl_s))
        request = (pb.LockRequest if method == LOCK else pb.CampaignRequest)(name=b"n", lease=lease)
        scope = anyio.CancelScope()

        async def wait() -> None:
            with scope:
                try:
                    self.results[lease] = await self.call(method, request)
                except GrpcError as error:
                    self.results[lease] = (error.code, error.text)

        self._tasks.start_soon(wait)
        await anyio.sleep(SETTLE_S)
        return scope

    async def release(self, lease: int) -> None:
        await self.call("v3lockpb.Lock/Unlock", pb.UnlockRequest(key=b"n/%x" % lease))
        await anyio.sleep(SETTLE_S)

    async def keys(self) -> list[bytes]:
        found = await self.call("etcdserverpb.KV/Range", pb.RangeRequest(key=b"n", range_end=b"o"))
        return [kv.key for kv in found.kvs]


@asynccontextmanager
async def contending(members: int = 1) -> AsyncIterator[Contenders]:
    async with etcd_world(members) as world, anyio.create_task_group() as tasks:
        await anyio.sleep(2)
        yield Contenders(world, tasks)
        tasks.cancel_scope.cancel()


@pytest.mark.parametrize("method", [LOCK, CAMPAIGN])
async def test_contenders_win_one_at_a_time_in_the_order_they_came(method: str) -> None:
    async with contending() as queue:
        leases = [0xFF, 0x1, 0xA0]
        for lease in leases:
            await queue.contend(method, lease)
        assert await queue.keys() == [b"n/1", b"n/a0", b"n/ff"]
        for count, lease in enumerate(leases, 1):
            assert list(queue.results) == leases[:count]
            await queue.release(lease)
        assert await queue.keys() == []


@pytest.mark.parametrize("method", [LOCK, CAMPAIGN])
async def test_a_cancelled_waiter_leaves_and_its_successor_still_waits(method: str) -> None:
    async with contending() as queue:
        _, second, _ = [await queue.contend(method, lease) for lease in (1, 2, 3)]
        second.cancel()
        await anyio.sleep(SETTLE_S)
        assert (await queue.keys(), list(queue.results)) == ([b"n/1", b"n/3"], [1])
        await queue.release(1)
        assert list(queue.results) == [1, 3]


@pytest.mark.parametrize(
    ("method", "text"), [(LOCK, "mutex: session is expired"), (CAMPAIGN, "election: not leader")]
)
async def test_an_expired_holder_is_succeeded_but_not_by_an_expired_waiter(
    method: str, text: str
) -> None:
    async with contending() as queue:
        for lease, ttl_s in ((1, 6), (2, 2), (3, 600)):
            await queue.contend(method, lease, ttl_s)
        await anyio.sleep(3)
        assert list(queue.results) == [1]
        await anyio.sleep(4)
        assert queue.results[2] == (Code.UNKNOWN, text)
        assert queue.results[3].header.revision > 0
        assert await queue.keys() == [b"n/3"]


@pytest.mark.parametrize("victim", ["leader", "serving member"])
async def test_a_waiter_outlives_the_loss_of_a_member(victim: str) -> None:
    async with contending(3) as queue:
        await queue.contend(LOCK, 1)
        await queue.contend(LOCK, 2)
        leader = (await StoreClient(queue.world.actor, [member_address(1)]).status()).leader
        queue.world.supervisor.kill(member_address(leader if victim == "leader" else 1))
        await anyio.sleep(5)
        assert list(queue.results) == [1]
        await queue.release(1)
        assert queue.results[2].key == b"n/2"


async def test_a_waiter_does_not_delay_a_server_whose_members_have_stopped() -> None:
    async with contending(3) as queue:
        await queue.contend(LOCK, 1)
        await queue.contend(LOCK, 2)
        for number in (1, 2, 3):
            queue.world.supervisor.kill(member_address(number))
        stopped_s = anyio.current_time()
    assert anyio.current_time() - stopped_s < WRITE_TIMEOUT_S


async def test_observe_streams_proclamations_and_successors_once_across_a_failover() -> None:
    async with json_world(3) as (world, client):
        for lease in (1, 2):
            await client.ok("lease/grant", ID=lease, TTL=600)
        async with client.stream("election/observe", {"name": b64("n")}) as lines:

            async def observed() -> str:
                return str((await lines.next())["result"]["kv"]["value"])

            await anyio.sleep(SETTLE_S)
            won = await client.ok("election/campaign", name=b64("n"), lease=1, value=b64("a"))
            assert await observed() == b64("a")
            # What ``etcdctl elect`` writes for a candidate.
            await client.ok("kv/put", key=b64("n/2"), lease=2, value=b64("c"))
            world.supervisor.kill("store/1")
            await anyio.sleep(5)
            await client.ok("election/proclaim", leader=won["leader"], value=b64("b"))
            assert await observed() == b64("b")
            await client.ok("election/resign", leader=won["leader"])
            assert await observed() == b64("c")


@pytest.mark.system
async def test_a_lock_needs_permission_for_its_whole_prefix() -> None:
    async with json_world() as (_, client):
        await client.ok("lease/grant", ID=1, TTL=600)
        ann = await restricted_user(client, ("mine/", "mine0"), ("half/1", "half/2"))
        assert (await ann.ok("lock/lock", name=b64("mine"), lease=1))["key"] == b64("mine/1")
        for route in ("lock/lock", "election/campaign", "election/leader"):
            for name in ("other", "half"):
                status, body = await ann.post(route, {"name": b64(name), "lease": 1})
                assert (status, body["message"]) == (500, "etcdserver: permission denied")
        assert "kvs" not in await ann.ok("kv/range", key=b64("half/1"))
        status, body = await client.post("lock/unlock", {"key": b64("mine/1")})
        assert (status, body["message"]) == (500, "etcdserver: user name is empty")


async def restricted_user(client: JsonClient, *ranges: tuple[str, str]) -> JsonClient:
    for name in ("root", "ann"):
        await client.ok("auth/user/add", name=name, password="secret")
        await client.ok("auth/role/add", name=name)
        await client.ok("auth/user/grant", user=name, role=name)
    for key, end in ranges:
        permission = {"permType": "READWRITE", "key": b64(key), "range_end": b64(end)}
        await client.ok("auth/role/grant", name="ann", perm=permission)
    await client.ok("auth/enable")
    token = (await client.ok("auth/authenticate", name="ann", password="secret"))["token"]
    return client.with_headers(authorization=token)
