"""The API objects that suites expect in a new kind cluster, and the export of its pods' logs."""

from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from kube_actors.actor.loop import run_in_thread
from kube_actors.api import Object, StatusError, container_statuses
from kube_actors.cluster.cluster import Cluster
from kube_actors.cluster.stand_ins.kind.plan import KindPlan
from kube_actors.serialization import ANY_FILE, write_output

_CONTROL_PLANE: Final = "node-role.kubernetes.io/control-plane"
_COMPONENTS: Final = {
    "component": ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"),
    "k8s-app": ("kindnet", "kube-dns", "kube-proxy"),
}
"""The labels of the pods for which e2e-framework waits."""
_PLACEHOLDER: Final = "placeholder"


async def mark_nodes(cluster: Cluster, plan: KindPlan) -> None:
    """Label the control-plane nodes, and give each node its taints.

    As with kind, a control-plane node is tainted by default if the file lists several nodes.
    """
    for node, role, registration in plan.nodes:
        is_master, has_others = role == "control-plane", len(plan.config.nodes) > 1
        default = [{"key": _CONTROL_PLANE, "effect": "NoSchedule"}] if is_master else []
        taints = default if registration.taints is None else registration.taints
        taints = [each for each in taints if has_others or each["key"] != _CONTROL_PLANE]
        taints += [each for each in registration.kubelet_taints if each not in taints]
        patch: Object = {"metadata": {"labels": {_CONTROL_PLANE: ""}}} if is_master else {}
        if patch := patch | ({"spec": {"taints": taints}} if taints else {}):
            await cluster.client.patch("nodes", node.name, patch)


async def add_component_pods(cluster: Cluster) -> None:
    """Add a ready pod to kube-system for each component that is a pod in a kind cluster.

    No scheduler binds these pods, so they need no image and no process, and keep their status.
    """
    client, account = cluster.client, {"name": _PLACEHOLDER, "namespace": "kube-system"}
    await client.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": account})
    spec = {
        "schedulerName": _PLACEHOLDER,
        "serviceAccountName": _PLACEHOLDER,
        "containers": [{"name": _PLACEHOLDER, "image": _PLACEHOLDER}],
    }
    container = {"name": _PLACEHOLDER, "ready": True, "restartCount": 0, "state": {"running": {}}}
    status = {
        "phase": "Running",
        "conditions": [{"type": "Ready", "status": "True"}],
        "containerStatuses": [{**container, "image": _PLACEHOLDER, "imageID": ""}],
    }
    for key, components in _COMPONENTS.items():
        for component in components:
            name = f"{component}-{_PLACEHOLDER}"
            metadata = {"name": name, "namespace": "kube-system", "labels": {key: component}}
            await client.create(
                {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
            )
            await client.patch(
                "pods", name, {"status": status}, "kube-system", subresource="status"
            )


async def export_logs(cluster: Cluster, directory: Path) -> None:
    """Write the logs of each container's last two runs where kind puts them. Raises OSError."""
    files = {}
    for pod in await cluster.client.items("pods"):
        if not (node := pod["spec"].get("nodeName")):
            continue
        metadata = pod["metadata"]
        folder = directory / node / "pods" / "{namespace}_{name}_{uid}".format_map(metadata)
        for name, status in container_statuses(pod).items():
            last = status["restartCount"]
            for run in range(max(last - 1, 0), last + 1):
                with suppress(StatusError):  # The container has not started, or the pod is gone.
                    files[folder / name / f"{run}.log"] = await cluster.client.pod(
                        metadata["name"], metadata["namespace"]
                    ).logs(container=name, previous=run < last)
    await run_in_thread(partial(_write, directory, files))


def _write(directory: Path, files: dict[Path, str]) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    for path, text in files.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        write_output(path, text, ANY_FILE)
