"""The engine against members that are cut off, silent, learners, strict about users, or slow."""

from typing import Any

import anyio
import pytest

from kube_actors.actor import ActorCrashed, ActorError, Blob, Overloaded, Unreachable
from kube_actors.etcd.client import EtcdUser
from kube_actors.etcd.client_errors import from_cancel_reason, read_failure, write_failure
from kube_actors.etcd.schema import pb
from kube_actors.net.grpc import Code, GrpcError
from kube_actors.store.messages import (
    Corrupt,
    InvalidRequest,
    NoQuorum,
    OutcomeUnknown,
    Put,
    Range,
    Txn,
    Watch,
)
from tests.etcd.members import Member, members, put

pytestmark = pytest.mark.anyio
EVERYTHING = Watch(b"\0", b"\0")
LEARNER = "etcdserver: rpc not supported for learner"
DENIED = GrpcError(Code.PERMISSION_DENIED, "etcdserver: permission denied")


async def test_a_member_without_peers_is_left_by_writes_reads_and_status() -> None:
    async with members(3) as etcd:
        stores = [etcd.store() for _ in range(3)]
        for store in stores:
            await store.current_revision()
        etcd[0].cut_off = True
        written = await put(stores[0], b"a")
        assert [kv.version for kv in (await stores[1].range(Range(b"a"))).kvs] == [1]
        status = await stores[2].status()
        assert (status.read_only, status.revision) == (False, written)


@pytest.mark.parametrize("fault", ["cut_off", "black_hole", "watches_stall"])
async def test_a_watch_that_gets_nothing_ends_and_the_next_one_is_served(fault: str) -> None:
    async with members(2) as etcd:
        store = etcd.store()
        async with store.watch(EVERYTHING) as items:
            start = (await anext(items)).revision + 1
            setattr(etcd[0], fault, True)
            written = await put(etcd.backend.store, b"a")
            if fault == "watches_stall":
                assert await store.current_revision() == written
            with anyio.fail_after(60), pytest.raises(ActorCrashed):
                await anext(items)
        async with store.watch(Watch(b"\0", b"\0", start)) as items:
            await anext(items)
            assert (await anext(items)).revision == written


async def test_a_watch_with_nothing_to_deliver_stays_open() -> None:
    async with members(2) as etcd:
        store = etcd.store()
        async with store.watch(Watch(b"a")) as one, store.watch(EVERYTHING) as every:
            await put(store, b"elsewhere")
            for items in (one, every, every):
                await anext(items)
            for items in (one, every):
                with anyio.move_on_after(30) as quiet:
                    await anext(items)
                assert quiet.cancelled_caught


async def test_status_reads_and_new_watches_pass_a_member_that_is_silent() -> None:
    async with members(2) as etcd:
        etcd[0].black_hole = True
        assert not (await etcd.store().status()).read_only
        written = await put(etcd.store(), b"a")
        async with etcd.store(history=None).watch(Watch(b"a", start_revision=written)) as items:
            assert (await anext(items)).revision == written - 1


async def test_a_write_waits_for_an_election_and_is_rejected_when_none_ends() -> None:
    async with members(1) as etcd, anyio.create_task_group() as tasks:
        store = etcd.store()
        await put(store, b"a")
        etcd[0].cut_off = True

        async def elect() -> None:
            await anyio.sleep(1.5)
            etcd[0].cut_off = False

        tasks.start_soon(elect)
        await put(store, b"a")
        etcd[0].cut_off = True
        with pytest.raises(NoQuorum):
            await put(store, b"a")
        assert (await store.status()).read_only
        stale = await etcd.store().range(Range(b"a", serializable=True))
        assert [kv.version for kv in stale.kvs] == [2]


def make_learner(member: Member, code: Code) -> None:
    def reject(request: Any, headers: object) -> GrpcError | None:
        served = isinstance(request, pb.StatusRequest) or getattr(request, "serializable", False)
        return None if served else GrpcError(code, LEARNER)

    def edit(response: Any) -> None:
        if isinstance(response, pb.StatusResponse):
            response.isLearner = True

    member.reject, member.edit = reject, edit


@pytest.mark.parametrize("code", [Code.UNAVAILABLE, Code.FAILED_PRECONDITION], ids=["3.5", "3.6"])
async def test_a_learner_is_passed_over_and_alone_is_not_ready(code: Code) -> None:
    async with members(2) as etcd:
        make_learner(etcd[0], code)
        written = await put(etcd.store(history=None), b"a")
        assert await etcd.store().current_revision() == written
        assert not (await etcd.store().status()).learner
        async with etcd.store(history=None).watch(Watch(b"a", start_revision=written)) as items:
            await anext(items)
        make_learner(etcd[1], code)
        status = await etcd.store().status()
        assert (status.learner, status.read_only) == (True, True)
        with pytest.raises(Unreachable, match="learner"):
            await put(etcd.store(history=None), b"a")


@pytest.mark.parametrize("denied", [pb.StatusRequest, pb.MemberListRequest], ids=["status", "list"])
async def test_a_user_who_may_not_ask_for_the_status_still_learns_the_health(denied: Any) -> None:
    async with members(1) as etcd:
        etcd[0].reject = lambda request, _: DENIED if isinstance(request, denied) else None
        store = etcd.store(user=EtcdUser("kube", "secret"))
        written = await put(store, b"a")
        for _ in range(2):
            status = await store.status()
            assert (status.read_only, status.revision, status.leader) == (False, written, 1)
        assert sum(isinstance(each, denied) for each in etcd[0].requests) == 1
        etcd[0].cut_off = True
        assert (await store.status()).read_only
        assert (await etcd.store(user=EtcdUser("kube", "secret")).status()).read_only


async def test_a_corruption_alarm_is_not_health() -> None:
    async with members(1) as etcd:
        etcd[0].edit = lambda response: response.errors.append("memberID:1 alarm:CORRUPT ")
        with pytest.raises(Corrupt):
            await etcd.store().status()


@pytest.mark.parametrize(
    "stale",
    [
        (Code.UNAUTHENTICATED, "etcdserver: invalid auth token"),
        (Code.INVALID_ARGUMENT, "etcdserver: revision of auth store is old"),
        (Code.UNKNOWN, "auth: revision in header is old"),
    ],
)
async def test_a_token_that_is_rejected_is_replaced(stale: tuple[Code, str]) -> None:
    async with members(1) as etcd:
        store = etcd.store(user=EtcdUser("kube", "secret"))
        await put(store, b"a")
        etcd[0].reject = lambda _, sent: GrpcError(*stale) if sent.get(b"token") == b"1" else None
        await put(store, b"a")
        assert ((await store.range(Range(b"a"))).kvs[0].version, etcd[0].tokens) == (2, 2)


@pytest.mark.parametrize(
    ("code", "text", "read", "written"),
    [
        (Code.UNKNOWN, "raft proposal dropped", NoQuorum, NoQuorum),
        (Code.UNKNOWN, "context deadline exceeded", Unreachable, OutcomeUnknown),
        (Code.CANCELLED, "etcdserver: request canceled", Unreachable, OutcomeUnknown),
        (Code.INTERNAL, "the stream was reset: INTERNAL_ERROR", Unreachable, OutcomeUnknown),
        (Code.UNAVAILABLE, "etcdserver: not capable", Unreachable, Unreachable),
        (Code.FAILED_PRECONDITION, "etcdserver: not capable", Unreachable, Unreachable),
        (Code.UNAVAILABLE, "etcdserver: request timed out, possibly", NoQuorum, OutcomeUnknown),
        (Code.RESOURCE_EXHAUSTED, "etcdserver: too many requests", Overloaded, Overloaded),
        (Code.RESOURCE_EXHAUSTED, "reset: ENHANCE_YOUR_CALM", Unreachable, OutcomeUnknown),
        (
            Code.RESOURCE_EXHAUSTED,
            "grpc: received message larger than max (3 vs. 2)",
            InvalidRequest,
            InvalidRequest,
        ),
        (
            Code.RESOURCE_EXHAUSTED,
            "grpc: trying to send message larger than max (3 vs. 2)",
            InvalidRequest,
            OutcomeUnknown,
        ),
        (Code.PERMISSION_DENIED, "etcdserver: permission denied", InvalidRequest, InvalidRequest),
    ],
)
def test_each_error_says_whether_a_write_may_have_happened(
    code: Code, text: str, read: type[ActorError], written: type[ActorError]
) -> None:
    about: Any = {"server": "etcd", "revision": 0, "members": 3}
    error = GrpcError(code, text)
    assert type(read_failure(error, **about)) is read
    assert type(write_failure(error, **about)) is written


def test_the_reason_of_a_cancelled_watch_is_a_status_or_plain_text() -> None:
    denied = from_cancel_reason(f"rpc error: code = PermissionDenied desc = {DENIED.text}")
    assert (denied.code, denied.text) == (DENIED.code, DENIED.text)
    assert from_cancel_reason("mvcc: watcher range is empty").code is Code.INVALID_ARGUMENT


async def test_a_response_may_take_longer_than_the_timeout_while_it_arrives() -> None:
    async with members(1) as etcd:
        store = etcd.store(timeout_s=1)
        await put(store, b"a", bytes(400_000))
        etcd[0].bytes_per_s = 100_000
        assert len((await store.range(Range(b"a"))).kvs[0].value) == 400_000


@pytest.mark.parametrize("limit", [0, 7, 12, 1000])
@pytest.mark.parametrize(
    "failure",
    [
        (Code.DEADLINE_EXCEEDED, "context deadline exceeded"),
        (Code.RESOURCE_EXHAUSTED, "grpc: trying to send message larger than max (9 vs. 3)"),
    ],
)
async def test_a_range_too_large_for_one_response_is_read_in_pages_of_one_revision(
    limit: int, failure: tuple[Code, str]
) -> None:
    async with members(1) as etcd:
        store, asked = etcd.store(), Range(b"k", b"l", limit=limit)
        await store.txn(Txn((), tuple(Put(b"k%02d" % n, Blob(b"v")) for n in range(12))))
        whole = await store.range(asked)
        etcd[0].reject = lambda each, _: (
            GrpcError(*failure) if each.range_end and not 0 < each.limit <= 3 else None
        )
        assert await store.range(asked) == whole
        later = [each for each in etcd[0].requests if getattr(each, "key", b"").endswith(b"\0")]
        assert {each.revision for each in later} == {whole.revision}


async def test_fragments_are_joined_into_whole_revisions() -> None:
    async with members(1) as etcd:
        store = etcd.store()
        async with store.watch(EVERYTHING) as items:
            await anext(items)
            first = await put(store, b"first")
            await anext(items)
            sent: list[tuple[bool, list[int]]] = [(True, [1, 2]), (True, [2]), (False, [2, 3])]

            def edit(response: Any) -> None:
                if isinstance(response, pb.WatchResponse):
                    response.fragment, steps = sent.pop(0)
                    del response.events[:]
                    for step in steps:
                        response.events.add().kv.mod_revision = first + step

            etcd[0].edit = edit
            for _ in range(3):
                await put(store, b"a")
                await anyio.sleep(0.1)
            batches = [await anext(items), await anext(items)]
        assert [(each.revision - first, len(each.events)) for each in batches] == [(1, 1), (3, 4)]
