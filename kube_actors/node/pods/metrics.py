"""Pod worker metrics, with the upstream kubelet's names and histogram buckets."""

from kube_actors.actor import Metrics, read_help_texts
from kube_actors.node.lifecycle.actions import Action, Pull, RunSandbox, Start, Stop, StopSandbox

HELP_TEXTS = read_help_texts("""\
kubelet_pod_start_duration_seconds Time from first seeing a pod to reporting it as running.
kubelet_pod_worker_duration_seconds Duration of one pod sync in seconds.
kubelet_runtime_operations_duration_seconds Duration of container runtime operations, by type.
kubelet_runtime_operations_total Number of container runtime operations, by type.""")
_OPERATIONS: dict[type[Action], str] = {
    RunSandbox: "run_podsandbox",
    Pull: "pull_image",
    Start: "start_container",
    Stop: "stop_container",
    StopSandbox: "stop_podsandbox",
}
_WORK_S = (0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0)
_RUNTIME_S = tuple(0.005 * 2.5**power for power in range(14))
_START_S = (
    *(0.5, 1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 20.0, 30.0, 45.0, 60.0, 120.0),
    *(180.0, 240.0, 300.0, 360.0, 480.0, 600.0, 900.0, 1200.0, 1800.0, 2700.0, 3600.0),
)
_STARTS = ("kubelet_pod_start_duration_seconds", (), _START_S)
_SYNCS = ("kubelet_pod_worker_duration_seconds", (("operation_type", "sync"),), _WORK_S)


class PodWorkerMetrics:
    """Records pod worker durations, in seconds, in the kubelet's ``metrics``."""

    def __init__(self, metrics: Metrics) -> None:
        self._metrics = metrics

    def register_histograms(self) -> None:
        """Export the pod start and sync histograms even if they have no samples yet."""
        self._metrics.histogram(*_STARTS)
        self._metrics.histogram(*_SYNCS)

    def observe_operation(self, action: Action, took_s: float) -> None:
        """Count a runtime operation, successful or not, and record its duration."""
        operation = _OPERATIONS.get(type(action))
        if operation is not None:
            labels = (("operation_type", operation),)
            self._metrics.count("kubelet_runtime_operations_total", labels)
            name = "kubelet_runtime_operations_duration_seconds"
            self._metrics.histogram(name, labels, _RUNTIME_S).observe(took_s)

    def observe_sync(self, took_s: float) -> None:
        """Record the duration of one pod sync."""
        self._metrics.histogram(*_SYNCS).observe(took_s)

    def observe_pod_start(self, took_s: float) -> None:
        """Record the time from first seeing a pod to first reporting it as running."""
        self._metrics.histogram(*_STARTS).observe(took_s)
