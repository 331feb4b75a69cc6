"""Admission latency metrics, named as in ``k8s.io/apiserver/pkg/admission/metrics``."""

from kube_actors.actor import Metrics
from kube_actors.actor.loop import loop_time

_STEP = "apiserver_admission_step_admission_duration_seconds"
_CONTROLLER = "apiserver_admission_controller_admission_duration_seconds"
_SECONDS = (0.005, 0.025, 0.1, 0.5, 1.0, 2.5)


class AdmissionTimer:
    """A context manager that times an admission step, or the plugin ``name`` within one.

    ``step`` is "admit" or "validate". The request counts as rejected if the block raises.
    """

    __slots__ = ("_began_s", "_metrics", "_name", "_operation", "_step")

    def __init__(self, metrics: Metrics, step: str, operation: str, name: str = "") -> None:
        self._metrics = metrics
        self._step = step
        self._operation = operation
        self._name = name
        self._began_s = loop_time()

    def __enter__(self) -> None:
        pass

    def __exit__(self, raised: object, *_: object) -> None:
        rejected = "false" if raised is None else "true"
        labels = (("operation", self._operation), ("rejected", rejected), ("type", self._step))
        if self._name:
            found = self._metrics.histogram(_CONTROLLER, (("name", self._name), *labels), _SECONDS)
        else:
            found = self._metrics.histogram(_STEP, labels, _SECONDS)
        found.observe(loop_time() - self._began_s)
