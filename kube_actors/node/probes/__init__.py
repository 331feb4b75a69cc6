"""Container probes and lifecycle hooks: scheduling, thresholds and handlers.

``thresholds`` turns results into verdicts; ``handlers`` runs a probe or hook. ``lifecycle`` decides
what happens to the container, from a ``ProbeView``.
"""

from kube_actors.node.probes.connections import ProbeErrored, ProbeFailed
from kube_actors.node.probes.handlers import run_hook, run_probe
from kube_actors.node.probes.thresholds import (
    EAGER_S,
    ProbeSpec,
    ProbeTrack,
    ProbeView,
    first_track,
    is_early,
    is_settled,
    probe_of,
    record,
    view,
)

__all__ = [
    "EAGER_S",
    "ProbeErrored",
    "ProbeFailed",
    "ProbeSpec",
    "ProbeTrack",
    "ProbeView",
    "first_track",
    "is_early",
    "is_settled",
    "probe_of",
    "record",
    "run_hook",
    "run_probe",
    "view",
]
