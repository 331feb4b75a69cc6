"""Conversion of resource quantities to the integers that the scheduler uses."""

from collections.abc import Mapping
from typing import Any

from kube_actors.api import in_units, read_amounts

Amounts = dict[str, int]


def amounts(quantities: Mapping[str, Any] | None) -> Amounts:
    """Return millicores, bytes or counts per resource, rounded up; None means no resources."""
    return in_units(read_amounts(quantities))
