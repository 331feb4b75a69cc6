"""An etcd that is restored, wiped or replaced: revisions keep growing, everybody lists again."""

import shutil
from functools import partial
from pathlib import Path
from typing import Any

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.actor import Blob
from kube_actors.api import StatusError
from kube_actors.cluster import Timings
from kube_actors.controllers.loop.informer_view import InformerView
from kube_actors.etcd import EtcdStore, engine
from kube_actors.etcd.history import FOREIGN_AFTER_S, OFFSET_KEY, OFFSET_STEP
from kube_actors.net.grpc import Endpoint
from kube_actors.store.messages import (
    Compacted,
    Compare,
    CompareResult,
    CompareTarget,
    DeleteRange,
    InvalidRequest,
    NoQuorum,
    Put,
    Range,
    Txn,
    Watch,
)
from tests.apiserver import world as api
from tests.cluster.test_engine import DEPLOYMENT
from tests.etcd.members import members, put
from tests.etcd.real_etcd import etcdctl, real_etcd
from tests.etcd.wires import HERE, etcd_world
from tests.support.polling import eventually

pytestmark = pytest.mark.anyio
MAPS = "/api/v1/namespaces/default/configmaps"


async def replay(store: EtcdStore, steps: str) -> int:
    """Put ``key=value``, delete ``-key``, compact ``!``; return the last revision."""
    for step in steps.split():
        if step == "!":
            await store.compact(await store.current_revision())
        elif step.startswith("-"):
            await store.txn(Txn((), (DeleteRange(step[1:].encode()),)))
        else:
            await put(store, *step.encode().split(b"="))
    return await store.current_revision()


@pytest.mark.parametrize(
    ("seen", "found", "cluster_id", "diverged"),
    [
        pytest.param("a=1 a=2", "a=1 a=2", 1, False, id="restarted"),
        pytest.param("a=1 -a", "a=1 -a a=2", 1, False, id="written-meanwhile"),
        pytest.param("a=1 b=1 -a", "a=1 b=1 -a c=1 !", 1, False, id="compacted-meanwhile"),
        pytest.param("a=1 -a", "a=1 -a !", 1, False, id="deleted-and-compacted"),
        pytest.param("b=1 a=1 -a -b", "b=1 a=1 -a -b !", 1, False, id="all-deleted-and-compacted"),
        pytest.param("a=1 -a", "a=1 b=1 !", 1, True, id="a-deletion-lost-and-compacted"),
        pytest.param("a=1 a=2", "a=1", 1, True, id="older"),
        pytest.param("a=1 a=2", "", 1, True, id="wiped"),
        pytest.param("a=1 a=2", "a=1 b=1 b=2", 1, True, id="overtaken"),
        pytest.param("a=1 a=2", "a=1 a=3", 1, True, id="same-key-other-value"),
        pytest.param("a=1 -a", "a=1 b=1 b=2", 1, True, id="only-a-deletion-lost"),
        pytest.param("a=1 a=2", "a=1 b=1 b=2 !", 1, True, id="overtaken-and-compacted"),
        pytest.param("a=1", "a=1", 2, True, id="other-cluster-id"),
    ],
)
async def test_another_history_is_told_from_the_same_one(
    seen: str, found: str, cluster_id: int, diverged: bool
) -> None:
    async with members(1) as etcd, etcd_world() as other:
        store = etcd.store()
        async with store.watch(Watch(b"\0", b"\0")) as items:
            last = await replay(etcd.backend.store, seen)
            while (await anext(items)).revision < last:
                pass
        own = await replay(other.store, found)
        etcd[0].backend, etcd[0].cluster_id = other, cluster_id
        await etcd[0].disconnect()
        # Storing the offset is one more revision.
        assert await store.current_revision() == (OFFSET_STEP + own + 1 if diverged else own)
        if diverged:
            with pytest.raises(Compacted):
                async with store.watch(Watch(b"\0", b"\0", last + 1)):
                    pass


async def test_after_a_restore_every_revision_is_shifted_and_no_old_guard_holds() -> None:
    async with members(1) as etcd, etcd_world() as other:
        store, peer = etcd.store(), etcd.store()
        old = await replay(store, "a=1")
        await replay(store, "b=1")
        await replay(peer, "c=1")
        await replay(other.store, "a=1")
        # The connections stay open, as they do behind a gRPC proxy.
        etcd[0].backend = other
        (kv,) = (await store.range(Range(b"a"))).kvs
        assert kv.mod_revision == kv.create_revision == OFFSET_STEP + old
        for each in (peer, etcd.store()):
            assert (await each.range(Range(b"a"))).kvs == (kv,)
        assert (await store.status()).revision == OFFSET_STEP + old + 1

        async def holds(key: bytes, result: str, number: int) -> bool:
            guard = Compare(key, CompareTarget.MOD, CompareResult(result), number)
            return (await store.txn(Txn((), (Txn((guard,), ()),)))).responses[0].succeeded  # type: ignore[union-attr]

        assert [await holds(b"a", sign, old) for sign in "=<>"] == [False, False, True]
        assert [await holds(b"none", sign, old) for sign in "=<>"] == [False, True, False]
        assert await holds(b"a", "=", kv.mod_revision)
        assert await holds(b"none", "=", 0)
        with pytest.raises(Compacted):
            await store.range(Range(b"a", revision=old))
        written = await put(store, b"a", b"2")
        assert (await store.range(Range(b"a", revision=written - 1))).kvs == (kv,)
        async with store.watch(Watch(b"a", start_revision=written, prev_kv=True)) as items:
            await anext(items)
            (event,) = (await anext(items)).events
        assert (event.kv.mod_revision, event.prev_kv) == (written, kv)


async def test_a_second_restore_raises_the_offset_again_and_ends_the_watch_of_a_peer() -> None:
    async with members(1) as etcd, etcd_world() as second, etcd_world() as third:
        store = etcd.store()
        await replay(store, "a=1")
        etcd[0].backend = second
        assert await store.current_revision() // OFFSET_STEP == 1
        etcd[0].backend = third
        async with etcd.store().watch(Watch(b"\0", b"\0")) as items:
            await anext(items)
            assert await store.current_revision() // OFFSET_STEP == 2
            with pytest.raises(Compacted):
                await anext(items)


@pytest.mark.parametrize("was_ours", [False, True])
async def test_one_endpoint_of_another_cluster_does_not_take_over(was_ours: bool) -> None:
    async with members(3) as etcd, etcd_world() as other:
        store = etcd.store()
        written = await put(store, b"a")
        stray = etcd[0 if was_ours else 1]
        stray.backend, stray.cluster_id = other, 2
        etcd[0].cut_off = not was_ours
        assert await store.current_revision() == written
        for each in etcd:
            each.cut_off = each is not stray
        with pytest.raises(NoQuorum):
            await put(store, b"b")
        assert not (await other.store.range(Range(b"\0", b"\0"))).kvs
        # Disaster recovery starts with one member, at an address that the cluster had.
        await anyio.sleep(FOREIGN_AFTER_S)
        assert (await store.status()).read_only is not was_ours


async def test_an_offset_that_is_no_number_is_named() -> None:
    async with members(1) as etcd:
        await etcd.backend.store.txn(Txn((), (Put(OFFSET_KEY, Blob(b"x")),)))
        with pytest.raises(InvalidRequest, match="revision-offset holds b'x'"):
            await etcd.store().current_revision()


async def test_an_apiserver_on_a_wiped_etcd_expires_watches_and_bootstraps_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with members(1) as etcd, etcd_world() as empty:
        monkeypatch.setattr(api, "ENGINE", lambda actor: etcd.store(actor=actor))
        async with api.world() as w:
            lost = await w.ok("POST", MAPS, api.config_map("lost"))
            etcd[0].backend = empty
            await etcd[0].disconnect()
            await anyio.sleep(5)
            await w.ok("POST", MAPS, api.config_map("new"))
            assert _names(await w.ok("GET", MAPS)) == {"new"}
            await w.ok("GET", "/apis/rbac.authorization.k8s.io/v1/clusterroles/cluster-admin")
            since = {"resourceVersion": lost["metadata"]["resourceVersion"]}
            async with w.watch(MAPS, since) as stream:
                kind, status = await api.Events(stream).next()
            assert (kind, status["code"]) == ("ERROR", 410)


async def test_an_apiserver_whose_cache_stands_still_is_not_ready(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with members(1) as etcd:
        monkeypatch.setattr(api, "ENGINE", lambda actor: etcd.store(actor=actor))
        async with api.world() as w:

            async def ready() -> tuple[int, bytes]:
                asked = api.ApiRequest("GET", "/readyz", user="admin", groups=api.MASTERS)
                response = await w.client.call("apiserver/1", asked)
                return response.status, bytes(response.body)

            etcd[0].watches_stall = True
            await put(etcd.backend.store, b"a")
            await ready()
            await anyio.sleep(w.server.config.read_timeout_s + 1)
            status, body = await ready()
            assert (status, b"the watch cache is at revision" in body) == (500, True)
            etcd[0].watches_stall = False
            await anyio.sleep(30)
            assert await ready() == (200, b"ok")


def test_a_controller_forgets_deleted_uids_when_revisions_jump_by_the_offset() -> None:
    view = InformerView({})
    for revision, remembered in ((OFFSET_STEP - 1, True), (OFFSET_STEP, False), (5, True)):
        view.note_deleted("uid")
        view.note_revision(revision)
        assert view.was_deleted("uid") is remembered


async def test_a_cluster_that_cannot_reach_its_etcd_says_why() -> None:
    async def dial(endpoint: Endpoint) -> Any:
        raise OSError("certificate verify failed")

    unreachable = partial(EtcdStore, endpoints=(HERE,), dial=dial)
    options: Any = {"masters": 1, "nodes": 1, "runtime": "simulated", "listen": None, "dns": False}
    with pytest.raises(TimeoutError, match=r"engine does not answer: .*certificate verify failed"):
        async with Cluster(engine=unreachable, ready_timeout_s=1, **options):
            pass


def _names(listed: Any) -> set[str]:
    return {each["metadata"]["name"] for each in listed["items"]}


def _uids(listed: Any) -> set[str]:
    # Not names: a ReplicaSet derives those from its state, so a new pod may get a lost one's.
    return {pod["metadata"]["uid"] for pod in listed["items"]}


@pytest.mark.system("etcd", "etcdctl")
@pytest.mark.real_time
@pytest.mark.parametrize("anyio_backend", ["asyncio"])
async def test_controllers_scheduler_and_kubelets_go_on_after_a_real_restore(
    tmp_path: Path, anyio_backend: str
) -> None:
    with real_etcd(tmp_path / "etcd") as etcd:
        async with Cluster(
            nodes=1,
            masters=1,
            runtime="simulated",
            listen=None,
            timings=Timings.quick(),
            engine=engine(etcd.url),
        ) as cluster:

            async def scale(replicas: int) -> None:
                await cluster.client.patch("deployments", "web", {"spec": {"replicas": replicas}})
                await cluster.wait_for(
                    "deployment/web",
                    f"jsonpath={{.status.readyReplicas}}={replicas}",
                    timeout_s=200,
                )

            await cluster.client.create(DEPLOYMENT)
            await scale(2)
            saved = _uids(await cluster.client.list("pods", "default"))
            assert etcdctl(etcd.url, "snapshot", "save", str(tmp_path / "saved")).returncode == 0
            await scale(4)
            lost = _uids(await cluster.client.list("pods", "default")) - saved
            etcd.kill()
            shutil.rmtree(etcd.directory / "data")
            restore = ("snapshot", "restore", str(tmp_path / "saved"))
            assert etcdctl(etcd.url, *restore, f"--data-dir={etcd.directory}/data").returncode == 0
            etcd.start()
            await eventually(lambda: scale(3), StatusError, timeout_s=200)
            pods = _uids(await cluster.client.list("pods", "default"))
            # A saved pod may be gone too: informers list again one by one, so the ReplicaSet
            # controller can see the restored count beside four pods, and delete some.
            assert len(lost) == 2
            assert len(pods) >= 3
            assert not pods & lost
            # An empty etcd has no Node either: the kubelet must register again.
            etcd.kill()
            shutil.rmtree(etcd.directory / "data")
            etcd.start()
            await eventually(lambda: cluster.client.create(DEPLOYMENT), StatusError, timeout_s=200)
            await eventually(lambda: scale(1), StatusError, timeout_s=200)
