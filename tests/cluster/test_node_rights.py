"""Real nodes under the rules for nodes: a pod is handed what it refers to, with nothing said no."""

import base64
from functools import partial
from typing import Any

import pytest

from kube_actors import Cluster
from kube_actors.cluster import Timings
from tests.support.polling import NotYet, eventually

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.system]

SCRIPT = """
test "$COLOR" = blue || exit 11
test "$(cat keys/password)" = hidden || exit 12
test "$(cat maps/color)" = blue || exit 13
test -s tokens/vault || exit 14
test -s tokens/api || exit 15
"""


def named(api_version: str, kind: str, name: str, **fields: Any) -> dict[str, Any]:
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def pod(name: str) -> dict[str, Any]:
    tokens = [
        {"serviceAccountToken": {"path": "vault", "audience": "vault"}},
        {"serviceAccountToken": {"path": "api"}},
    ]
    color = {"configMapKeyRef": {"name": "paint", "key": "color"}}
    container = {
        "name": "c",
        "image": "any",
        "command": ["sh", "-c", SCRIPT],
        "env": [{"name": "COLOR", "valueFrom": color}],
        "volumeMounts": [
            {"name": "keys", "mountPath": "/keys"},
            {"name": "maps", "mountPath": "/maps"},
            {"name": "tokens", "mountPath": "/tokens"},
        ],
    }
    volumes = [
        {"name": "keys", "secret": {"secretName": "keys"}},
        {"name": "maps", "configMap": {"name": "paint"}},
        {"name": "tokens", "projected": {"sources": tokens}},
    ]
    spec = {
        "containers": [container],
        "restartPolicy": "Never",
        "serviceAccountName": "robot",
        "volumes": volumes,
    }
    return named("v1", "Pod", name, spec=spec)


async def test_a_pod_on_a_real_node_gets_all_it_refers_to() -> None:
    async with Cluster(masters=3, nodes=2, timings=Timings.quick()) as cluster:
        client = cluster.client
        password = base64.b64encode(b"hidden").decode()
        await client.create(named("v1", "ServiceAccount", "robot"))
        await client.create(named("v1", "Secret", "keys", data={"password": password}))
        await client.create(named("v1", "ConfigMap", "paint", data={"color": "blue"}))
        for number in range(4):
            await client.create(pod(f"p{number}"))

        async def ended(name: str) -> dict[str, Any]:
            status: dict[str, Any] = (await client.get("pods", name, "default"))["status"]
            if status.get("phase") not in ("Succeeded", "Failed"):
                raise NotYet
            return status

        for number in range(4):
            status = await eventually(partial(ended, f"p{number}"), timeout_s=120)
            assert status["phase"] == "Succeeded", status
        events = (await client.list("events", "default"))["items"]
        assert [each["message"] for each in events if "forbidden" in each["message"]] == []
