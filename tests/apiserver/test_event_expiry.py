"""Events are deleted one TTL after their last write."""

from typing import Any

import anyio
import click
import pytest

from kube_actors import Cluster, InvalidConfig
from kube_actors.api import Object
from kube_actors.apiserver.event_expiry import age_s
from kube_actors.cli.options import event_ttl_of
from tests.cluster.few_controllers import only
from tests.cluster.local_engine import LocalEngine

pytestmark = pytest.mark.anyio
POD = {"kind": "Pod", "name": "p", "namespace": "default"}
EARLY, LATE = "1970-01-01T00:00:09Z", "1970-01-01T00:00:59Z"
NEW_GROUP = {
    "apiVersion": "events.k8s.io/v1",
    "kind": "Event",
    "metadata": {"name": "new-group"},
    "regarding": POD,
    "eventTime": "2020-01-01T00:00:00.000000Z",
    "type": "Normal",
    **dict.fromkeys(("action", "reason", "reportingController", "reportingInstance"), "test"),
}


def event(name: str, **metadata: Any) -> Object:
    metadata["name"] = name
    return {"apiVersion": "v1", "kind": "Event", "metadata": metadata, "involvedObject": POD}


async def names_after(cluster: Cluster, seconds: float) -> list[str]:
    await anyio.sleep(seconds)
    return [found["metadata"]["name"] for found in await cluster.client.items("events", "default")]


@pytest.mark.parametrize("external", [False, True])
async def test_an_event_expires_after_its_last_write(external: bool) -> None:
    engine = LocalEngine() if external else None
    async with Cluster(
        1, 0, listen=None, engine=engine, event_ttl_s=40, controllers=only()
    ) as cluster:
        for manifest in (event("held", finalizers=["a.test/b"]), NEW_GROUP, event("repeated")):
            await cluster.client.create(manifest)
        assert await names_after(cluster, 39.9) == ["held", "new-group", "repeated"]
        await cluster.client.patch("events", "repeated", {"count": 2})
        assert await names_after(cluster, 2.2) == ["repeated"]
        assert await names_after(cluster, 37.7) == ["repeated"]
        assert await names_after(cluster, 2.2) == []


async def test_a_restart_neither_extends_nor_shortens_the_ttl() -> None:
    async with Cluster(1, 0, listen=None, event_ttl_s=40, controllers=only()) as cluster:
        await cluster.client.create(event("old"))
        await anyio.sleep(20)
        cluster.faults.kill("master/1", for_s=5)
        assert await names_after(cluster, 19) == ["old"]
        assert await names_after(cluster, 5) == []


@pytest.mark.system
async def test_events_that_were_stored_without_a_ttl_expire() -> None:
    async with Cluster(1, 0, listen=None, event_ttl_s=0, controllers=only()) as cluster:
        await cluster.client.create(event("old"))
        assert await names_after(cluster, 60) == ["old"]
        snapshot = await cluster.snapshot()
    async with Cluster(
        1, 0, listen=None, event_ttl_s=40, snapshot=snapshot, controllers=only()
    ) as cluster:
        assert await names_after(cluster, 43) == []


@pytest.mark.system
async def test_expiry_resumes_when_the_quorum_returns() -> None:
    async with Cluster(3, 0, listen=None, event_ttl_s=5, controllers=only()) as cluster:
        await cluster.client.create(event("old"))
        cluster.faults.kill(["store/1", "store/2"], for_s=10)
        assert await names_after(cluster, 20) == []
        assert not cluster.faults.crash_loops(1)


@pytest.mark.parametrize(
    ("metadata", "fields", "expected_s"),
    [
        ({}, {}, 90),
        ({"managedFields": [{"time": LATE}]}, {}, 40),
        ({}, {"lastTimestamp": LATE}, 40),
        ({}, {"series": {"lastObservedTime": LATE}}, 40),
        ({}, {"lastTimestamp": "9999-01-01T00:00:00Z"}, 0),
    ],
)
def test_a_stored_events_age_is_that_of_its_newest_timestamp(
    metadata: Object, fields: Object, expected_s: float
) -> None:
    assert age_s(event("e", creationTimestamp=EARLY, **metadata) | fields, 100) == expected_s


@pytest.mark.parametrize("ttl", [-1, float("nan"), "long", None, True])
def test_an_invalid_ttl_is_rejected(ttl: Any) -> None:
    with pytest.raises(InvalidConfig, match="event_ttl_s takes a number of seconds"):
        Cluster(1, 0, event_ttl_s=ttl)


def test_the_flag_takes_a_go_duration() -> None:
    assert [event_ttl_of(text) for text in ("1h0m0s", "90s", "0")] == [3600, 90, 0]
    for text in ("", "60", "-1h", "1d"):
        with pytest.raises(click.UsageError, match="--event-ttl takes a duration"):
            event_ttl_of(text)
