"""What pods request and nodes offer, as the integers that scheduling counts in."""

from collections.abc import Mapping
from typing import Any

from kube_actors.api import in_units, read_amounts

Amounts = dict[str, int]


def amounts(quantities: Mapping[str, Any] | None) -> Amounts:
    """Return millicores, bytes and pieces by resource, rounded up; None is no resources."""
    return in_units(read_amounts(quantities))
