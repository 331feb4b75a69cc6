"""Old and thinned views, slow answers, and the trace of all that passes."""

from functools import partial

import anyio
import httpx
import orjson
import pytest

from kube_actors import Cluster
from kube_actors.actor import Blob
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.faults import FaultRuleSet, Subject, plan
from kube_actors.client import INITIAL_EVENTS_END, WatchEvent
from kube_actors.faults import FaultRule, Traced
from kube_actors.store.messages import Watched
from tests.apiserver.faults.test_faults import name_in, site
from tests.apiserver.world import MAPS, fill, names
from tests.cluster.few_controllers import only

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]


async def test_a_stale_watch_begins_in_the_past_and_catches_up_and_the_trace_says_so() -> None:
    async with site() as s:
        await fill(s.world, 2)
        await s.world.ok("DELETE", f"{MAPS}/c0")
        await s.there()
        heard: list[Traced] = []
        s.rules.listeners.append(heard.append)
        s.rules.add(FaultRule("stale-read", changes=2), FaultRule("end-watch", events=("DELETED",)))
        async with s.watch(resourceVersion="0") as events:
            assert [name_in(line) async for line in events] == ["c0", "c1"]
        seen = [(line.event, line.newest > 0) for line in heard if line.event]
        assert seen == [("ADDED", True), ("ADDED", False)]
        assert heard[0].fault == "stale-read"


async def test_the_trace_has_versions_drawn_names_and_strangers() -> None:
    async with site() as s:
        heard: list[Traced] = []
        s.rules.listeners.append(heard.append)
        made = (await s.http.post(MAPS, json={"metadata": {"generateName": "a"}})).json()[
            "metadata"
        ]
        await s.http.get(MAPS, headers={"authorization": "Bearer wrong"})
        assert [(line.user, str(line)) for line in heard] == [
            ("ann", f"create configmaps default/{made['name']} → 201 @{made['resourceVersion']}"),
            ("", "list configmaps default → 401"),
        ]


async def test_a_slow_answer_is_whole_in_the_end_and_a_read_may_be_of_an_hour_ago() -> None:
    async with site() as s:
        await s.create("a")
        await s.there()
        s.rules.add(FaultRule("slow-answer", delay_s=0), FaultRule("stale-read", age_s=3600))
        async with s.http.stream("GET", MAPS, params={"resourceVersion": "0"}) as answer:
            half = await anext(pieces := answer.aiter_bytes())
            s.rules.heal_all()
            rest = b"".join([piece async for piece in pieces])
        assert (bool(rest), names(orjson.loads(half + rest))) == (True, [])


def test_a_cache_knows_how_far_it_was() -> None:
    now = [0.0]
    cache = WatchCache(print, ring_max=1, buffer_max=1, now=lambda: now[0])
    for second in range(1, 6):
        now[0] = second
        cache.apply(Watched(second * 10))
    assert [cache.revision_ago(age_s) for age_s in (0, 0.5, 2.5)] == [50, 40, 20]


@pytest.mark.parametrize(
    ("rule", "left"),
    [
        (FaultRule("drop-bookmark"), [1, 2, 3, 4, 6]),
        (FaultRule("coalesce-event", beyond=True), [1, 2, 4, 5, 6]),
        (FaultRule("drop-event", begin_revision=3, end_revision=6, beyond=True), [1, 2, 5, 6]),
    ],
)
def test_events_are_thinned(rule: FaultRule, left: list[int]) -> None:
    told = [("ADDED", "a"), ("BOOKMARK", INITIAL_EVENTS_END), ("MODIFIED", "a"), ("MODIFIED", "b")]
    events = [
        WatchEvent(kind, Blob(orjson.dumps({"metadata": {"name": name}})), revision)
        for revision, (kind, name) in enumerate([*told, ("BOOKMARK", ""), ("MODIFIED", "a")], 1)
    ]
    book = FaultRuleSet(float)
    book.add(rule)
    (step,) = plan(book, Subject(*[""] * 8), events)
    assert [event.resource_version for event in step.events] == left


async def test_a_clock_that_is_ahead_ages_leases_and_ends_tokens() -> None:
    async with (
        Cluster(1, 0, listen=None, controllers=only()) as cluster,
        httpx.AsyncClient(transport=httpx.ASGITransport(cluster.app), base_url="http://x") as http,
    ):
        http.headers["authorization"] = f"Bearer {cluster.keys.admin_token}"
        await cluster.wait_for("serviceaccount/default", "create")
        issued = await http.post(
            "/api/v1/namespaces/default/serviceaccounts/default/token", json={}
        )
        its = {"authorization": f"Bearer {issued.json()['status']['token']}"}
        who = partial(
            http.post, "/apis/authentication.k8s.io/v1/selfsubjectreviews", json={}, headers=its
        )
        lease = {"metadata": {"name": "a"}, "spec": {"renewTime": "2026-01-01T05:00:00.000000Z"}}
        with cluster.faults.inject(FaultRule("skew-clock", skew_s=7200)):
            made = await http.post(
                "/apis/coordination.k8s.io/v1/namespaces/default/leases", json=lease
            )
            assert made.json()["spec"]["renewTime"] == "2026-01-01T03:00:00.000000Z"
            assert (await who()).status_code == 401
        assert (await who()).status_code == 201


async def test_a_head_is_cut_in_its_middle() -> None:
    async with site() as s, await anyio.connect_tcp("127.0.0.1", s.http.base_url.port) as stream:
        s.rules.add(FaultRule("status", certificates=("CN=*",)), FaultRule("cut-head"))
        await stream.send(
            f"GET {MAPS} HTTP/1.1\r\nhost: x\r\nauthorization: Bearer t\r\n\r\n".encode()
        )
        said = b"".join([each async for each in stream])
        assert (said[:12], b"\r\n\r\n" in said) == (b"HTTP/1.1 200", False)
