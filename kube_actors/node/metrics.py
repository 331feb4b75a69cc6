"""The kubelet's Prometheus metrics, under the upstream kubelet and resource metric names."""

from collections import Counter
from collections.abc import Mapping

from kube_actors.actor import Metrics, read_help_texts
from kube_actors.client import REQUEST_MEANINGS
from kube_actors.node.pods import POD_HELP_TEXTS, PodEntry
from kube_actors.node.runtimes import ContainerRuntime, ContainerState, SandboxState

_CPU, _MEMORY = "container_cpu_usage_seconds_total", "container_memory_working_set_bytes"
_CONTAINERS = "kubelet_running_containers"
_NODE_HELP_TEXTS = read_help_texts(f"""\
{_CPU} Total CPU time used by a container, in seconds.
{_MEMORY} Resident memory of a container's processes, in bytes.
kubelet_node_name Always 1; the label holds the node's name.
{_CONTAINERS} Number of containers, by state.
kubelet_running_pods Number of pods whose sandbox is ready.""")
HELP_TEXTS = {**_NODE_HELP_TEXTS, **POD_HELP_TEXTS, **REQUEST_MEANINGS}


def update_node_metrics(
    metrics: Metrics, node: str, runtime: ContainerRuntime, pods: Mapping[str, PodEntry]
) -> None:
    """Update the node's pod and container metrics; simulated containers report no usage."""
    for name in (_CPU, _MEMORY, _CONTAINERS):
        metrics.forget(name)
    metrics.gauge("kubelet_node_name", 1, (("node", node),))
    ready = sum(sandbox.state is SandboxState.READY for sandbox in runtime.sandboxes())
    metrics.gauge("kubelet_running_pods", ready)
    runs = {run.id: (run, entry) for uid, entry in pods.items() for run in runtime.containers(uid)}
    for state, count in Counter(run.state for run, _ in runs.values()).items():
        metrics.gauge(_CONTAINERS, count, (("container_state", state.value.lower()),))
    running = [each for each, (run, _) in runs.items() if run.state is ContainerState.RUNNING]
    for container, stats in runtime.stats(running).items():
        run, entry = runs[container]
        where = (("container", run.name), ("namespace", entry.namespace), ("pod", entry.name))
        metrics.counted(_CPU, stats.cpu_s, where)
        metrics.gauge(_MEMORY, stats.memory_bytes, where)
