"""What a real pod writes into its claim's volume, the next pod of that claim finds."""

from typing import Any

import pytest

from kube_actors import Cluster
from kube_actors.api import StatusError
from tests.support.polling import NotYet, eventually

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.system]

CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "data", "namespace": "default"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
}


def writer(name: str) -> dict[str, Any]:
    container = {
        "name": "c",
        "image": "any",
        "command": ["sh", "-c", f"echo {name} >> data/log; cat data/log"],
        "volumeMounts": [{"name": "v", "mountPath": "/data"}],
    }
    claimed = {"name": "v", "persistentVolumeClaim": {"claimName": "data"}}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"restartPolicy": "Never", "containers": [container], "volumes": [claimed]},
    }


async def test_a_claims_volume_outlives_the_pods_that_use_it() -> None:
    async with Cluster(masters=1, nodes=2, listen=None) as cluster:
        client = cluster.client
        await client.create(CLAIM)
        places = []
        for name in ("first", "second"):
            await client.create(writer(name))

            async def ended(name: str = name) -> Any:
                pod = await client.get("pods", name, "default")
                if (pod.get("status") or {}).get("phase") != "Succeeded":
                    raise NotYet
                return pod

            places.append((await eventually(ended, StatusError))["spec"]["nodeName"])
        assert await client.pod("second").logs() == "first\nsecond\n"
        assert places[0] == places[1]
