"""Counts that a spec gives as a number or as a percentage: Kubernetes' IntOrString.

Every rule that takes one says to which side it rounds: a surge rounds up, what may be unavailable
in a rollout rounds down (k8s.io/apimachinery/pkg/util/intstr).
"""

from kube_actors.api import decimal_of


def scaled_value(value: int | str, total: int, *, round_up: bool) -> int:
    """Resolve a count or a percentage of ``total``; 0 for what is neither."""
    if isinstance(value, int):
        return value
    hundredths = (decimal_of(value.rstrip("%")) or 0) * total
    return -(-hundredths // 100) if round_up else hundredths // 100
