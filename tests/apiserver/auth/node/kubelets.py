"""What tests of a node's rights have in common: kubelets that ask, and pods that refer to much."""

from typing import Any

from tests.apiserver.world import Answered, World

SPACE = "/api/v1/namespaces/default"
PODS = f"{SPACE}/pods"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"


async def as_node(
    w: World, node: str, method: str, path: str, body: Any = None, **options: Any
) -> Answered:
    """Ask as the kubelet of ``node``, as its process does through the channel."""
    groups = ("system:nodes", "system:authenticated")
    return await w.ask(method, path, body, user=f"system:node:{node}", groups=groups, **options)


async def refused(w: World, node: str, method: str, path: str, body: Any = None, **o: Any) -> str:
    """Ask what a kubelet may not, and give the message of the 403."""
    answered = await as_node(w, node, method, path, body, **o)
    assert answered.status == 403, (method, path, answered)
    assert answered.body["reason"] == "Forbidden"
    return str(answered.body["message"])


def pod(name: str, node: str = "", **spec: Any) -> dict[str, Any]:
    """A pod bound to ``node``."""
    metadata: dict[str, Any] = {"name": name}
    if spec.pop("mirror", False):
        metadata["annotations"] = {"kubernetes.io/config.mirror": "x"}
    full: dict[str, Any] = {"containers": [{"name": "c", "image": "web"}], **spec}
    if node:
        full["nodeName"] = node
    return {"metadata": metadata, "spec": full}


def secret(name: str) -> dict[str, Any]:
    """A volume of a secret."""
    return {"name": f"v-{name}", "secret": {"secretName": name}}
