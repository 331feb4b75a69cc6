"""Rejects misspelt regions, which would otherwise change an experiment silently."""

import re
from collections.abc import Collection
from difflib import get_close_matches
from typing import Any, Final

from kube_actors.faults import Fault
from kube_actors.serialization import Malformed, shown

_REQUIREMENT: Final = re.compile(r"([\w./-]+)\s*(?:[!=]?=\s*([^,\s]*)|\s(?:not)?in\s*\(([^)]*)\))")


def check_region(name: object, known: Collection[str], path: str) -> None:
    """Raise Malformed unless a region is one of ``known``."""
    if name not in known:
        names = sorted(map(str, filter(None, set(known))))
        close = get_close_matches(str(name), names, 1)
        hint = f"did you mean {close[0]}?" if close else f"known are {', '.join(names) or 'none'}"
        raise Malformed(path, f"unknown region {shown(name)}; {hint}")


def matrix_pairs(latency: Any) -> list[tuple[str, str]]:
    """List the pairs of regions in a latency matrix; a single distribution has none."""
    rows = latency.items() if isinstance(latency, dict) else ()
    return [(source, target) for source, row in rows if isinstance(row, dict) for target in row]


def check_matrix(latency: Any, path: str, nodes: Collection[str], used: Collection[str]) -> None:
    """Raise Malformed for a region of a latency matrix that is probably misspelt.

    A region is suspect if it is not in ``used``, and the matrix also lacks its latency to at least
    one of the nodes' regions (``nodes``).
    """
    pairs = matrix_pairs(latency)
    for source, target in pairs:
        for region in (source, target):
            if not all((region, node) in pairs or (node, region) in pairs for node in nodes):
                check_region(region, used, f"{path}.{source}")


def check_selectors(fault: Fault, path: str, used: Collection[str]) -> None:
    """Raise Malformed for an unknown region or label in a fault's node selectors.

    A negated selector would otherwise accept the misspelling silently.
    """
    selectors = " ".join((*getattr(fault, "targets", ()), *getattr(fault, "peers", ())))
    requirements = ",".join(re.findall(r"\[(.*?)]", selectors))
    for label, value, values in _REQUIREMENT.findall(requirements):
        if label != "region":
            raise Malformed(path, f"unknown label {shown(label)}; nodes have only region")
        for region in (value or values).split(","):
            check_region(region.strip(), used, path)
