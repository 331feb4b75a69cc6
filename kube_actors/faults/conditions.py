"""The ``[where ...]`` conditions of a pod selector, which test more than the pod's labels."""

import re
from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import unquote

Condition = tuple[tuple[str, frozenset[str]], ...]
"""Alternatives, each a field and the values that it may have."""

_TERM: Final = r"((?:metadata|spec|status|annotations|node\.labels)\.[\w./-]+)=(\S*)"


def parse_condition(text: str) -> Condition:
    """Parse ``FIELD=VALUE|VALUE or FIELD=VALUE``; values are percent-encoded. Raises ValueError."""
    terms = []
    for term in text.split(" or "):
        if not (found := re.fullmatch(_TERM, term.strip())):
            raise ValueError(
                f"{term!r} is not a condition: write status.phase=Pending|Running, "
                "annotations.KEY=VALUE or node.labels.KEY=VALUE"
            )
        terms.append((found[1], frozenset(map(unquote, found[2].split("|")))))
    return tuple(terms)


def holds(condition: Condition, pod: Mapping[str, Any], node_labels: Mapping[str, str]) -> bool:
    """Test a condition on a pod. As in a field selector, an absent field is "" and "false"."""
    return any(not values.isdisjoint(_read(key, pod, node_labels)) for key, values in condition)


def _read(key: str, pod: Mapping[str, Any], node_labels: Mapping[str, str]) -> tuple[object, ...]:
    if key.startswith("node.labels."):
        return (node_labels.get(key.removeprefix("node.labels.")),)
    if key.startswith("annotations."):
        return ((pod["metadata"].get("annotations") or {}).get(key.removeprefix("annotations.")),)
    value: object = pod
    for name in key.split("."):
        value = value.get(name) if isinstance(value, Mapping) else None
    if value is None:
        return ("", "false")
    return (str(value).lower() if isinstance(value, bool) else str(value),)
