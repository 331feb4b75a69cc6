"""API faults have the same effect on in-process clients of the user's code as over HTTP."""

from contextlib import asynccontextmanager

import anyio
import pytest

from kube_actors import Cluster, FaultRule
from kube_actors.api import StatusError
from kube_actors.client import Informer
from kube_actors.client.remote import connect
from kube_actors.faults import KINDS
from tests.cluster.few_controllers import only
from tests.cluster.programs.harness import pod, running_pods

pytestmark = pytest.mark.anyio
ADMINS = ("system:masters",)
DELAY_S = 0.3
PUBLISHED = "kube-root-ca.crt"


def config_map(name, **data):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data}


def names(objects):
    return "".join(each["metadata"]["name"] for each in objects).removesuffix(PUBLISHED)


async def outcome(request):
    try:
        await request
    except StatusError as error:
        return error.code
    return "ok"


@asynccontextmanager
async def client_of(cluster, way, directory):
    if way == "connect":
        async with connect(cluster.write_kubeconfig(directory / "config")) as client:
            yield client
    else:
        yield cluster.client.acting_as("ann", ADMINS)


# Each scenario begins with the ConfigMaps a and b, and returns what the client saw.


async def create(client, cluster, inject):
    inject()
    seen = await outcome(client.create(config_map("c")))
    return seen, names(await cluster.client.items("configmaps", "default"))


async def get(client, cluster, inject):
    inject()
    return await outcome(client.get("configmaps", "a"))


async def list_any_version(client, cluster, inject):
    inject()
    return names((await client.list("configmaps", "default", resource_version="0"))["items"])


async def next_page(client, cluster, inject):
    inject()
    token = (await client.list("configmaps", "default", limit=1))["metadata"]["continue"]
    return await outcome(client.list("configmaps", "default", limit=1, continue_=token))


async def write_lease(client, cluster, inject):
    inject()
    lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "a"}}
    created = await client.create(lease | {"spec": {"renewTime": "2030-01-01T00:01:00.000000Z"}})
    return created["spec"]["renewTime"]


async def read_events(events, last):
    seen = []
    try:
        async for event in events:
            seen.append(event.decode()["metadata"].get("name") or event.type)
            if seen[-1] == last:
                return seen
    except StatusError as error:
        return [*seen, error.code]
    return [*seen, "end"]


async def open_watch(client, cluster, inject):
    inject()
    async with client.watch("configmaps", "default") as events:
        return await read_events(events, "b")


async def earlier_watch(client, cluster, inject):
    """The watch is open before there is any rule."""
    async with client.watch("configmaps", "default") as events:
        assert await read_events(events, PUBLISHED) == ["a", "b", PUBLISHED]
        inject()
        for name in "cde":
            await cluster.client.create(config_map(name))
        return await read_events(events, "e")


async def replayed_changes(client, cluster, inject):
    version = (await cluster.client.get("configmaps", "b"))["metadata"]["resourceVersion"]
    for number, name in enumerate("aab"):
        await cluster.client.patch("configmaps", name, {"data": {"n": str(number)}})
    inject()
    async with client.watch("configmaps", "default", resource_version=version) as events:
        return await read_events(events, "b")


ONCE, OF_D = {"times": 1}, {"names": ("d",)}
SLOW, WAIT = {"delay_s": DELAY_S}, {"code": 429, "retry_after_s": 1}
BEYOND = {"beyond": True}
# The fault, its parameters, the scenario, what the client sees, the hits and the least duration.
CASES = [
    ("status", {}, create, (503, "ab"), 1, 0),
    ("status", {"code": 409}, create, (409, "ab"), 1, 0),
    ("status", WAIT | ONCE, create, ("ok", "abc"), 1, 1),
    ("status", {"code": 429}, get, 429, 1, 0),
    ("status", {"code": 500}, open_watch, [500], 1, 0),
    ("status", WAIT | ONCE, open_watch, ["a", "b"], 1, 1),
    ("delay", SLOW, create, ("ok", "abc"), 1, DELAY_S),
    ("lose-request", {}, create, (504, "ab"), 1, 0),
    ("lose-request", ONCE, get, "ok", 1, 1),
    ("lose-answer", {}, create, (504, "abc"), 1, 0),
    ("lose-answer", ONCE, open_watch, ["a", "b"], 1, 1),
    ("cut-head", {}, create, (504, "abc"), 1, 0),
    ("cut-head", ONCE, get, "ok", 1, 1),
    ("cut-answer", {}, create, (504, "abc"), 1, 0),
    ("cut-answer", {}, get, 503, 1, 0),
    ("slow-answer", SLOW, get, "ok", 1, DELAY_S),
    ("stale-read", {}, list_any_version, "a", 1, 0),
    ("expire-page", {}, next_page, 410, 1, 0),
    ("skew-clock", {}, write_lease, "2030-01-01T00:00:00.000000Z", 1, 0),
    ("hold-event", SLOW | OF_D, earlier_watch, ["c", "d", "e"], 1, DELAY_S),
    ("end-watch", OF_D, earlier_watch, ["c", "end"], 1, 0),
    ("cut-watch", OF_D, earlier_watch, ["c", "end"], 1, 0),
    ("expire-watch", OF_D, earlier_watch, ["c", 410], 1, 0),
    ("drop-event", OF_D | BEYOND, earlier_watch, ["c", "e"], 1, 0),
    ("repeat-event", OF_D | BEYOND, earlier_watch, ["c", "d", "d", "e"], 1, 0),
    ("coalesce-event", BEYOND, replayed_changes, ["a", "b"], 1, 0),
]
every_case = pytest.mark.parametrize("case", CASES, ids=lambda c: f"{c[0]}-{c[2].__name__}")


async def check_case(case, way, masters, directory):
    fault, parameters, scenario, expected, hits, least_s = case
    listen = {} if way == "connect" else {"listen": None}
    async with (
        Cluster(masters, 0, controllers=only(), **listen) as cluster,
        client_of(cluster, way, directory) as client,
    ):
        await cluster.wait_for(f"configmap/{PUBLISHED}", "create", namespace="default")
        await cluster.client.apply([config_map("a"), config_map("b")])
        rule, began_s = FaultRule(fault, **parameters), anyio.current_time()
        assert await scenario(client, cluster, lambda: cluster.faults.inject(rule)) == expected
        assert anyio.current_time() - began_s >= least_s
        assert [hit.fault for hit in cluster.faults.hits] == [fault] * hits


def test_the_table_has_every_kind_of_api_fault():
    assert {case[0] for case in CASES} | {"drop-bookmark"} == set(KINDS)


@every_case
async def test_api_fault_reaches_an_in_process_client_despite_other_masters(case, tmp_path):
    await check_case(case, "acting_as", 3, tmp_path)


@every_case
@pytest.mark.system
@pytest.mark.real_time
@pytest.mark.parametrize("way", ["connect", "acting_as"])
async def test_api_fault_has_the_same_effect_over_http_and_in_process(case, way, tmp_path):
    await check_case(case, way, 1, tmp_path)


@pytest.mark.parametrize(("rules", "expected"), [([], {"BOOKMARK"}), (["drop-bookmark"], set())])
async def test_drop_bookmark_reaches_an_in_process_watch(rules, expected):
    async with Cluster(1, 0, controllers=only(), listen=None) as cluster:
        for fault in rules:
            cluster.faults.inject(FaultRule(fault))
        client = cluster.client.acting_as("ann", ADMINS)
        version = (await client.list("secrets"))["metadata"]["resourceVersion"]
        watch = client.watch("secrets", resource_version=version, bookmarks=True, timeout_s=200)
        async with watch as events:
            await cluster.client.create(config_map("a"))
            assert {event.type async for event in events} == expected


@pytest.mark.parametrize("fault", [name for name, kind in KINDS.items() if kind.allowed])
async def test_an_in_process_informer_catches_up_after_each_allowed_fault(fault):
    async with Cluster(1, 0, controllers=only(), listen=None) as cluster:
        await cluster.client.apply([config_map("a"), config_map("b")])
        informer = Informer(cluster.client.acting_as("ann", ADMINS), "configmaps")
        cluster.faults.inject(FaultRule(fault, every=1 + KINDS[fault].of_events, times=3))
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(informer.run)
            await informer.wait_synced()
            await cluster.client.create(config_map("c"))
            await cluster.client.delete("configmaps", "a")
            await anyio.sleep(60)
            assert [name for name in "abc" if informer.get("default", name)] == ["b", "c"]
            tasks.cancel_scope.cancel()


async def test_a_read_that_is_always_lost_ends_with_503():
    async with Cluster(3, 0, controllers=only(), listen=None) as cluster:
        fault = cluster.faults.inject(FaultRule("lose-answer"))
        client = cluster.client.acting_as("ann", ADMINS)
        assert await outcome(client.list("configmaps")) == 503
        assert fault.affected == 10


async def test_api_faults_reach_the_users_code_and_spare_the_cluster_and_its_client():
    async def worker(actor, client):
        await outcome(client.with_timeouts(attempt_s=1).list("secrets"))
        await outcome(client.acting_as("bob", ADMINS).list("secrets"))

    async with running_pods(pod("web")) as (cluster, containers):
        cluster.faults.inject(FaultRule("status"))
        cluster.faults.inject(FaultRule("end-watch"))
        await cluster.client.with_timeouts(attempt_s=1).create(pod("other"))
        await cluster.wait_for("pod/other", "Ready")
        assert cluster.faults.hits == ()
        cluster.spawn("worker/1", worker)
        await anyio.sleep(30)
        await outcome(cluster.client.acting_as("ann", ADMINS).list("secrets"))
        review = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
        await outcome(containers["web"].client.create(review | {"metadata": {"name": "me"}}))
        assert [(hit.user, hit.user_agent) for hit in cluster.faults.hits] == [
            ("system:actor:worker/1", "worker/1"),
            ("bob", "worker/1"),
            ("ann", "kube-actors"),
            ("system:serviceaccount:default:default", "kube-actors"),
        ]


@pytest.mark.parametrize("fault", ["status", "expire-watch"])
@pytest.mark.parametrize(
    ("field", "fitting", "other"),
    [
        ("users", "ann", "bob"),
        ("user_agents", "mine/*", "kubectl/*"),
        ("certificates", "CN=ann,O=system:masters", "CN=ann"),
        ("resources", "configmaps", "secrets"),
        ("namespaces", "default", "shop"),
    ],
)
async def test_filters_select_in_process_requests_and_events(fault, field, fitting, other):
    async with Cluster(1, 0, controllers=only(), listen=None) as cluster:
        await cluster.client.create(config_map("a"))
        client = cluster.client.acting_as("ann", ADMINS)
        client.transport.user_agent = "mine/1"
        handles = [
            cluster.faults.inject(FaultRule(fault, **{field: (e,)})) for e in (other, fitting)
        ]
        async with client.watch("configmaps", "default") as events:
            assert await read_events(events, "a") in ([503], [410])
        assert [handle.affected for handle in handles] == [0, 1]


async def test_delayed_calls_of_the_user_leave_room_for_the_components():
    async with Cluster(1, 0, controllers=only(), listen=None) as cluster:
        client = cluster.client.acting_as("ann", ADMINS)
        fault = cluster.faults.inject(FaultRule("delay", delay_s=0))
        async with anyio.create_task_group() as tasks:
            for _ in range(1100):
                tasks.start_soon(outcome, client.list("secrets"))
                await anyio.sleep(0.001)
            assert 0 < fault.affected < 1100
            assert await outcome(cluster.client.list("secrets")) == "ok"
            fault.heal()


@pytest.mark.parametrize(("line", "expected"), [("abcdefg", b"abcd"), ("", b"")])
async def test_cut_answer_breaks_a_followed_log_even_if_it_is_silent(line, expected):
    async with running_pods(pod("web")) as (cluster, containers):
        if line:
            containers["web"].log(line)
        cluster.faults.inject(FaultRule("cut-answer"))
        seen = bytearray()

        async def follow():
            async with cluster.client.acting_as("ann", ADMINS).pod("web").follow_logs() as chunks:
                async for chunk in chunks:
                    seen.extend(chunk)

        assert (await outcome(follow()), seen) == (503, expected)
