"""Claims get devices: the search against trying everything, and in whole clusters."""

from itertools import combinations, product
from typing import Any

import anyio
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors import Cluster
from kube_actors.api import Object
from kube_actors.scheduler.devices.allocation import Unallocatable, allocate
from kube_actors.scheduler.devices.inventory import Inventory
from kube_actors.scheduler.devices.records import project_claim, project_slice
from tests.api.objects import stored
from tests.cluster.few_controllers import CLAIMS, small_cluster
from tests.node.whole import events, pod, run, until
from tests.support.property_examples import examples

DRIVER = "gpu.example.com"
OWN = f"device.attributes['{DRIVER}']"


def made(kind: str, name: str, **spec: Any) -> Object:
    return {
        "apiVersion": "resource.k8s.io/v1",
        "kind": kind,
        "metadata": {"name": name},
        "spec": spec,
    }


def a_slice(node: str, *buses: int, name: str = "", **pool: int) -> Object:
    devices = [
        {
            "name": f"d{number}",
            "attributes": {"bus": {"int": bus}, "at": {"int": number}, "v": {"version": "1.2.0"}},
            "capacity": {"memory": {"value": f"{number + 1}Gi"}},
        }
        for number, bus in enumerate(buses)
    ]
    whole = {"name": node, "generation": 1, "resourceSliceCount": 1, **pool}
    return made(
        "ResourceSlice", name or node, driver=DRIVER, nodeName=node, pool=whole, devices=devices
    )


def wish(expression: str = "true", **more: Any) -> Object:
    return {"deviceClassName": "gpu", "selectors": [{"cel": {"expression": expression}}], **more}


def asking(*wishes: Object, **more: Any) -> Object:
    return {
        "requests": [{"name": f"r{n}", "exactly": each} for n, each in enumerate(wishes)],
        **more,
    }


def inventory_of(*slices: Object) -> Inventory:
    inventory = Inventory()
    inventory.set_class(None, made("DeviceClass", "gpu"))
    for each in slices:
        inventory.set_slice(None, project_slice(each))
    return inventory


def granted(inventory: Inventory, asked: Object) -> list[str] | None:
    claim = stored(made("ResourceClaim", "c", devices=asked))
    claim["metadata"]["namespace"] = "default"
    found = allocate([project_claim(claim)], inventory, "n", {})
    if found is None:
        return None
    inventory.assume_allocation(("default", str(len(inventory.assumed))), found[0])
    return [f"{each['request']}={each['device']}" for each in found[0]["devices"]["results"]]


@settings(max_examples=examples(50))
@given(
    buses=st.lists(st.integers(0, 1), min_size=5, max_size=5),
    wishes=st.lists(
        st.tuples(st.sets(st.integers(0, 4), min_size=1), st.integers(1, 2)), min_size=1, max_size=3
    ),
    one_bus=st.booleans(),
)
def test_the_search_finds_a_way_if_and_only_if_there_is_one(
    buses: Any, wishes: Any, one_bus: bool
) -> None:
    wanted = None
    for way in product(*(combinations(sorted(some), count) for some, count in wishes)):
        used = [number for some in way for number in some]
        if len(set(used)) == len(used) and not (one_bus and len({buses[n] for n in used}) > 1):
            wanted = [*(wanted or ()), [f"r{r}=d{n}" for r, some in enumerate(way) for n in some]]
    asked = asking(
        *(wish(f"{OWN}.at in {sorted(some)}", count=count) for some, count in wishes),
        constraints=[{"matchAttribute": f"{DRIVER}/bus"}] * one_bus,
    )
    assert granted(inventory_of(a_slice("n", *buses)), asked) in (wanted or [None])


@pytest.mark.parametrize(
    "expression",
    [
        f"device.capacity['{DRIVER}'].memory.compareTo(quantity('2Gi')) >= 0",
        f"cel.bind(own, {OWN}, own.at == 1 && own.v.isGreaterThan(semver('1.0.0')))",
        f"!has(device.attributes['other.example.com'].at) && {OWN}.?at.orValue(0) == 1",
    ],
)
def test_expressions_see_what_kubernetes_shows_them(expression: str) -> None:
    assert granted(inventory_of(a_slice("n", 0, 0)), asking(wish(expression))) == ["r0=d1"]


def test_all_means_all_and_an_administrator_takes_them_from_nobody() -> None:
    inventory, every = inventory_of(a_slice("n", 0, 0)), wish(allocationMode="All")
    for _ in range(2):
        assert granted(inventory, asking({**every, "adminAccess": True})) == ["r0=d0", "r0=d1"]
        assert granted(inventory, asking(wish())) is not None
        assert granted(inventory, asking(every)) is None


def test_the_first_choice_that_can_be_had_is_taken() -> None:
    choices = [wish(name="two", count=2), wish(name="one")]
    inventory, asked = (
        inventory_of(a_slice("n", 0, 0, 0)),
        {"requests": [{"name": "r", "firstAvailable": choices}]},
    )
    assert granted(inventory, asked) == ["r/two=d0", "r/two=d1"]
    assert granted(inventory, asked) == ["r/one=d2"]


def test_a_pool_that_is_being_published_anew_has_no_devices() -> None:
    newer = a_slice("n", 0, name="half", generation=2, resourceSliceCount=2)
    assert granted(inventory_of(a_slice("n", 0), newer), asking(wish())) is None


@pytest.mark.parametrize(
    ("asked", "why"),
    [
        (asking(wish(count=16), wish(count=16)), "timed out"),
        (asking(wish(f"{OWN}.colour == 'red'")), "no such key: colour"),
        (asking(wish(deviceClassName="tpu")), "device class tpu does not exist"),
    ],
)
def test_a_search_that_cannot_be_made_says_why(asked: Object, why: str) -> None:
    with pytest.raises(Unallocatable, match=why):
        granted(inventory_of(a_slice("n", *[0] * 31)), asked)


async def offer(cluster: Cluster, *more: Object) -> None:
    for each in (made("DeviceClass", "gpu"), *more):
        await cluster.client.create(each)


@pytest.mark.anyio
async def test_pods_take_turns_with_one_device_and_leave_no_claim() -> None:
    claims = [{"name": "gpu", "resourceClaimTemplateName": "one"}]
    async with small_cluster(3, *CLAIMS) as cluster:
        for name in "abc":
            await cluster.client.create(
                pod(name, script={"run-s": "10"}, restartPolicy="Never", resourceClaims=claims)
            )
        await offer(cluster, made("ResourceClaimTemplate", "one", spec={"devices": asking(wish())}))
        await anyio.sleep(5)
        assert any(
            "3 cannot allocate all claims" in each
            for each in await events(cluster, "FailedScheduling")
        )
        await cluster.client.create(a_slice("node-2", 0))
        began = anyio.current_time()
        for name in "abc":
            assert (await until(cluster, name, "phase", "Succeeded"))["spec"][
                "nodeName"
            ] == "node-2"
        assert 30 <= round(anyio.current_time() - began, 3) < 40
        await anyio.sleep(1)
        assert (await cluster.client.list("resourceclaims"))["items"] == []


@pytest.mark.anyio
async def test_pods_that_share_a_claim_meet_and_keep_it_until_the_last_is_gone() -> None:
    claims = [{"name": "gpu", "resourceClaimName": "ours"}]
    async with small_cluster(2, *CLAIMS) as cluster:
        await offer(
            cluster,
            a_slice("node-1", 0),
            a_slice("node-2", 0),
            made("ResourceClaim", "ours", devices=asking(wish())),
        )
        await cluster.client.create(pod("a", resourceClaims=claims))
        node = (await run(cluster, pod("b", resourceClaims=claims)))["spec"]["nodeName"]
        assert (await until(cluster, "a", "phase", "Running"))["spec"]["nodeName"] == node
        await run(cluster, pod("c", resourceClaims=claims, nodeName=node))
        await cluster.client.delete("resourceclaims", "ours")
        for left, name in zip((3, 2, 1), "abc", strict=True):
            claim = await cluster.client.get("resourceclaims", "ours")
            assert len(claim["status"]["reservedFor"]) == left
            await cluster.client.delete("pods", name)
            await anyio.sleep(1)
        await cluster.wait_for("resourceclaim/ours", "delete", timeout_s=1)


@pytest.mark.parametrize(
    ("rule", "effect", "tolerations", "device"),
    [
        ({"deviceSelector": {"device": "d0"}}, "NoSchedule", [], "d1"),
        ({"deviceSelector": {"driver": DRIVER, "pool": "n"}}, "NoExecute", [], None),
        ({"deviceSelector": {}}, "NoSchedule", [{"key": "other", "operator": "Exists"}], None),
        ({"deviceSelector": {}}, "NoSchedule", [{"key": "hot", "operator": "Exists"}], "d0"),
        ({"deviceSelector": {}}, "None", [], "d0"),
        ({"deviceSelector": {"pool": "other"}}, "NoSchedule", [], "d0"),
        ({}, "NoSchedule", [], "d0"),
    ],
)
def test_a_tainted_device_goes_only_to_a_request_that_tolerates_it(
    rule, effect, tolerations, device
):
    inventory, taint = inventory_of(a_slice("n", 0, 0)), {"key": "hot", "effect": effect}
    inventory.set_taint_rule(None, made("DeviceTaintRule", "a", taint=taint, **rule))
    found = granted(inventory, asking(wish(tolerations=tolerations)))
    assert found == (device and [f"r0={device}"])


@pytest.mark.anyio
async def test_a_pod_is_scheduled_when_the_taint_of_its_device_is_removed() -> None:
    taint = {"key": "hot", "effect": "NoSchedule"}
    async with small_cluster(1, *CLAIMS) as cluster:
        await cluster.client.create(made("DeviceTaintRule", "a", taint=taint, deviceSelector={}))
        await offer(
            cluster, a_slice("node-1", 0), made("ResourceClaim", "c", devices=asking(wish()))
        )
        await cluster.client.create(
            pod("a", resourceClaims=[{"name": "c", "resourceClaimName": "c"}])
        )
        await anyio.sleep(5)
        assert "nodeName" not in (await cluster.client.get("pods", "a"))["spec"]
        await cluster.client.delete("devicetaintrules", "a")
        await cluster.wait_for("pod/a", "Ready", timeout_s=20)
