"""A scripted pod needs the ConfigMaps, Secrets and keys that a real one needs."""

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.node.pods import missing_references
from tests.cluster.few_controllers import only
from tests.node.whole import events

PRESENT = [
    {"kind": "Secret", "metadata": {"name": "s", "namespace": "default"}, "data": {"k": ""}},
    {"kind": "ConfigMap", "metadata": {"name": "c", "namespace": "default"}, "data": {"k": ""}},
    {"kind": "Secret", "metadata": {"name": "x", "namespace": "other"}},
]
ITEM = {"items": [{"key": "y", "path": "p"}]}


def pod(name="p", volume=None, *, mounted=True, field="containers", **container):
    spec = {"containers": [{"name": "main", "image": "web"}]}
    spec[field] = [{"name": "it", "image": "web", **container}]
    if volume:
        spec["volumes"] = [{"name": "v", **volume}]
        spec[field][0]["volumeMounts"] = [{"name": "v", "mountPath": "/v"}] * mounted
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def variable(source, name, key, **more):
    return [{"name": "V", "valueFrom": {source: {"name": name, "key": key, **more}}}]


@pytest.mark.parametrize(
    ("subject", "missing"),
    [
        (pod(volume={"secret": {"secretName": "s"}}), ""),
        (pod(volume={"secret": {"secretName": "x"}}), 'secret "x" not found'),
        (pod(volume={"secret": {"secretName": "x"}}, mounted=False), ""),
        (pod(volume={"secret": {"secretName": "x", "optional": True}}), ""),
        (pod(volume={"configMap": {"name": "s"}}), 'configmap "s" not found'),
        (pod(volume={"configMap": {"name": "c", **ITEM}}), "non-existent configmap key: y"),
        (pod(volume={"projected": {"sources": [{"secret": {"name": "s", **ITEM}}]}}), "key: y"),
        (pod(env=variable("secretKeyRef", "s", "k")), ""),
        (pod(env=variable("secretKeyRef", "s", "y")), "key y in Secret default/s"),
        (pod(env=variable("secretKeyRef", "s", "y", optional=True)), ""),
        (pod(env=variable("configMapKeyRef", "x", "k"), field="initContainers"), '"x" not found'),
        (pod(envFrom=[{"secretRef": {"name": "x"}}]), 'secret "x" not found'),
    ],
)
def test_what_a_pod_lacks_is_named(subject, missing):
    found = missing_references(subject, PRESENT)
    assert [text.endswith(missing) for text in found] == [True] * bool(missing)


@pytest.mark.anyio
async def test_a_scripted_pod_waits_until_its_secret_exists_and_says_why():
    async with Cluster(1, 1, runtime="simulated", listen=None, controllers=only()) as cluster:
        await cluster.client.create(pod("a", {"secret": {"secretName": "s"}}))
        await cluster.client.create(pod("b", env=variable("secretKeyRef", "s", "k")))
        await cluster.client.create(pod("c", env=variable("secretKeyRef", "s", "k", optional=True)))
        await anyio.sleep(2)
        statuses = [each["status"] for each in await cluster.client.items("pods")]
        assert [each["phase"] for each in statuses] == ["Pending", "Pending", "Running"]
        assert statuses[1]["containerStatuses"][0]["state"]["waiting"] == {
            "reason": "CreateContainerConfigError",
            "message": 'secret "s" not found',
        }
        assert 'secret "s" not found' in (await events(cluster, "FailedMount"))[0]
        await cluster.client.create({"apiVersion": "v1", **PRESENT[0]})
        for name in "ab":
            await cluster.wait_for(f"pod/{name}", "Ready", timeout_s=6)
