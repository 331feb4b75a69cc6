"""One spelling of a target and of a condition works in every wait and check."""

from contextlib import suppress

import anyio
import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors import Cluster
from kube_actors._base.invariants import InvariantViolation
from kube_actors.campaign import check_failure, read_checks
from kube_actors.client import split_target
from kube_actors.operators.plan.steps import parse_entry
from kube_actors.plugins import crd_of
from tests.support.core_api import CONFIG_MAP, Widget

pytestmark = pytest.mark.anyio

SHOP = """
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
apiVersion: v1
kind: Pod
metadata: {name: web-1, namespace: shop, labels: {app: web}}
spec: {containers: [{name: c, image: nginx}]}
---
apiVersion: v1
kind: Pod
metadata: {name: web-2, namespace: shop, labels: {tier: stuck}}
spec: {containers: [{name: c, image: nginx}], nodeSelector: {zone: none}}
"""
CONDITIONS = [
    *("Ready", "ready", "Running", "condition=Ready", "Ready=True"),
    *("jsonpath={.status.phase}=Running", "object.status.phase == 'Running'"),
    "has(object.status.podIP)",
    lambda pod: pod["status"]["podIP"],
]


@pytest.fixture
async def cluster():
    async with Cluster(1, 1, runtime="simulated", listen=None) as running:
        await running.client.apply(SHOP)
        await running.wait_for("pod/web-1", "Ready", namespace="shop")
        yield running


def checks(cluster):
    async def always(target, condition, timeout_s):
        async with cluster.always(target, condition, start_timeout_s=timeout_s):
            await anyio.sleep(1)

    return cluster.wait_for, cluster.eventually, always


async def test_every_check_takes_every_target_and_condition(cluster):
    for check in checks(cluster):
        for condition in CONDITIONS:
            for target in ("pod/shop/web-1", "po/shop/*-1", "pod[app=web]", "v1/Pod/shop/web-1"):
                await check(target, condition, timeout_s=1)
            for target in ("pod/shop/web-2", "pod/shop/web-*", "pod[tier]", "pod/web-1", "pods"):
                with pytest.raises((TimeoutError, InvariantViolation)):
                    await check(target, condition, timeout_s=1)
        await check("pod/shop/db-*", "delete", timeout_s=1)


async def test_faults_and_pod_handles_take_the_same_targets(cluster):
    for target in ("pod/shop/web-1", "pod/shop/*-1", "pod[app=web]"):
        with cluster.faults.unready(target) as handle:
            pod = await cluster.wait_for(target, "Ready=False")
        assert handle.targets == (f"pod/shop/{pod['metadata']['name']}",)
        await cluster.wait_for(target, "Ready")
    assert repr(cluster.pod("pod/shop/web-1")) == "<PodHandle shop/web-1>"


async def test_a_wait_for_several_objects_ends_with_the_last(cluster):
    with pytest.raises(TimeoutError, match="web-2: phase Pending"):
        await cluster.wait_for("pod/shop/web-*", "Running", timeout_s=0)
    await cluster.client.patch("nodes", "node-1", {"metadata": {"labels": {"zone": "none"}}})
    await cluster.wait_for("pod/shop/web-*", "Running")
    assert await cluster.wait_for("pod/shop/web-2", "Running", timeout_s=0)


async def test_a_near_miss_is_named(cluster):
    for check in checks(cluster):
        for target, condition, meant in (
            ("pod/shop/web-1", "Redy", "Ready"),
            ("pod/shop/web-1", "Runing", "Running"),
            ("pod/shop/web-1", "Available", "Ready"),
            ("pod/shop/wbe-1", "Ready", "pod/shop/web-1"),
            ("pod/web-1", "Ready", "pod/shop/web-1"),
        ):
            with pytest.raises((TimeoutError, InvariantViolation)) as caught:
                await check(target, condition, timeout_s=1)
            assert f"did you mean {meant!r}?" in str(caught.value)


async def test_a_condition_that_only_promises_a_result_never_passes(cluster):
    async def never(obj):
        return False

    def yields(obj):
        yield False

    for condition in (never, yields, lambda obj: never(obj=obj), lambda obj: filter(None, ())):
        for check in checks(cluster):
            with pytest.raises(TypeError, match="condition"):
                await check("pod/shop/web-1", condition, timeout_s=1)
    assert "cannot be async" in check_failure(read_checks(lambda objects: never(obj=objects)), {})


async def test_objects_of_one_name_in_two_namespaces_are_both_checked(cluster):
    for namespace, value in (("default", "bad"), ("shop", "good")):
        metadata = {"name": "db", "namespace": namespace}
        await cluster.client.apply(CONFIG_MAP | {"metadata": metadata, "data": {"k": value}})
    for check in checks(cluster):
        for wanted in ("good", "bad"):
            with pytest.raises((TimeoutError, InvariantViolation)):
                await check("cm/*/db", f"object.data.k == '{wanted}'", timeout_s=1)
        await check("cm/*/db", "has(object.data.k)", timeout_s=0)


async def test_a_check_refuses_a_kind_that_it_cannot_see_in_the_store(cluster):
    for kind in ("events.events.k8s.io", "pods.metrics.k8s.io", "componentstatuses"):
        with pytest.raises(ValueError, match="use wait_for"):
            await cluster.eventually(kind, "delete")
    await cluster.client.apply(crd_of(Widget))
    await cluster.eventually("widgets", "delete")


async def test_always_outlasts_a_new_generation_but_not_a_false_condition(cluster):
    async with cluster.always("pod/shop/web-1", "Ready"):
        await cluster.client.patch("pods", "web-1", {"spec": {"activeDeadlineSeconds": 99}}, "shop")
        await anyio.sleep(5)
    with pytest.raises(InvariantViolation, match="Ready=False"):
        async with cluster.always("pod/shop/web-1", "Ready"):
            await cluster.faults.unready("pod/shop/web-1", for_s=5).wait()


async def test_a_violation_is_raised_however_the_block_ends(cluster):
    async def violate(ending):
        async with cluster.always("pod/shop/web-1", "Ready"):
            with anyio.CancelScope(shield=True):
                await cluster.faults.unready("pod/shop/web-1", for_s=5).wait()
            await ending()

    with pytest.raises(InvariantViolation), anyio.move_on_after(3):
        await violate(anyio.sleep_forever)
    with pytest.raises(InvariantViolation), suppress(KeyError):
        await violate({}.popitem)


@pytest.mark.parametrize(
    ("mapping", "text"),
    [
        ({"wait": "5m"}, "wait 5m"),
        ({"wait": 90}, "wait 90"),
        ({"wait": "pod[app=web] Running"}, "wait pod[app=web] Running"),
        ({"delete": "pod/shop/web"}, "delete pod/shop/web"),
    ],
)
def test_a_step_may_be_a_mapping(mapping, text):
    assert parse_entry(mapping) == parse_entry(text)


def test_a_step_takes_a_target_with_its_namespace():
    assert parse_entry("delete pod/shop/web").deleted == ("pod", "web", "shop")


NAMES = st.sampled_from(["web", "v1", "v2beta1", "a.b", "web-*", "system:node"])


@given(
    st.sampled_from(["pod", "deploy.apps", "apps/v1/Deployment", "v1/Pod", "a.io/v1beta1/As"]),
    st.one_of(st.just(""), NAMES),
    NAMES,
    st.sampled_from(["", "app=web", "a.io/b in (c,d)"]),
)
def test_a_target_splits_into_its_parts(kind, namespace, name, labels):
    text = "/".join(filter(None, (kind, namespace, name))) + f"[{labels}]" * bool(labels)
    assert split_target(text) == (kind, namespace, name, labels)
