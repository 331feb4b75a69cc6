"""Counts that a spec gives as a number or as a percentage: Kubernetes' IntOrString.

The caller chooses the rounding: ``maxSurge`` rounds up, a rollout's ``maxUnavailable`` rounds down
(k8s.io/apimachinery/pkg/util/intstr).
"""

from kube_actors.api import decimal_of


def scaled_value(value: int | str, total: int, *, round_up: bool) -> int:
    """Resolve an integer or a percentage of ``total`` to a count; 0 if it is malformed."""
    if isinstance(value, int):
        return value
    hundredths = (decimal_of(value.rstrip("%")) or 0) * total
    return -(-hundredths // 100) if round_up else hundredths // 100
