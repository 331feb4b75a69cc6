"""Container probes and lifecycle hooks: scheduling, thresholds and handlers.

``handlers`` runs a probe or hook, and ``thresholds`` turns consecutive results into a pass or fail.
What then happens to the container is decided in the ``lifecycle`` package.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.node.probes.connections import ProbeErrored, ProbeFailed
from kube_actors.node.probes.thresholds import (
    EAGER_S,
    ProbeResults,
    ProbeSpec,
    ProbeState,
    combine_probe_results,
    initial_probe_state,
    is_early,
    is_settled,
    liveness_sees_start,
    probe_of,
    record_result,
)

if TYPE_CHECKING:
    from kube_actors.node.probes.handlers import run_hook, run_probe
else:
    __getattr__, __dir__ = lazy_exports(
        __name__, {"kube_actors.node.probes.handlers": ["run_hook", "run_probe"]}
    )

__all__ = [
    "EAGER_S",
    "ProbeErrored",
    "ProbeFailed",
    "ProbeSpec",
    "ProbeState",
    "ProbeResults",
    "initial_probe_state",
    "is_early",
    "is_settled",
    "liveness_sees_start",
    "probe_of",
    "record_result",
    "run_hook",
    "run_probe",
    "combine_probe_results",
]
