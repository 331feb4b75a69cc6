"""Parses the duration distributions and inter-region latencies of an experiment file."""

import math
import re
from collections.abc import Callable, Collection, Mapping
from random import Random
from typing import Any, Final

from kube_actors.serialization import Malformed, in_unit, shown

Distribution = Callable[[Random], float]
"""Draws a duration in seconds."""

_TIME: Final = r"([0-9]+(?:\.[0-9]+)?) ?(us|ms|s|m|h)?"
_RANGE: Final = re.compile(rf"{_TIME} *\.\. *{_TIME}")
_KINDS: Final[Mapping[str, tuple[tuple[str, ...], Callable[..., float]]]] = {
    "uniform": (("LEAST", "MOST"), Random.uniform),
    "normal": (
        ("MEAN", "DEVIATION"),
        lambda random, mean, deviation: max(random.normalvariate(mean, deviation), 0),
    ),
    "exponential": (("MEAN",), lambda random, mean: mean * random.expovariate(1)),
    "lognormal": (
        ("MEDIAN", "SIGMA"),
        lambda random, median, sigma: median * math.exp(min(random.normalvariate(0, sigma), 50)),
    ),
}


def number(value: Any, path: str, least: float = 0, most: float = 1e9, unit: str = "ms") -> float:
    """Return ``value`` as a number of ``unit``. Raises Malformed if invalid or out of range."""
    value = in_unit(value, unit, path)
    if isinstance(value, bool) or not isinstance(value, int | float) or not least <= value <= most:
        raise Malformed(path, f"expected a number from {least:g} to {most:g}, got {shown(value)}")
    return value


def distribution(value: Any, path: str) -> Distribution:
    """Parse milliseconds such as ``5``, ``30..40`` or ``{normal: [35, 5]}``. Raises Malformed."""
    if isinstance(value, str) and (match := _RANGE.fullmatch(value.strip())):
        low, low_unit, high, high_unit = match.groups()
        unit = high_unit or "ms"
        value = {"uniform": [low + (low_unit or unit), high + unit]}
    if isinstance(value, int | float) or (isinstance(value, str) and re.fullmatch(_TIME, value)):
        constant_s = number(value, path) / 1000
        return lambda random: constant_s
    if not _is_named(value):
        raise Malformed(
            path,
            "expected milliseconds as a number, a range such as 30..40, or {KIND: [...]} with the "
            f"kind {', '.join(_KINDS)}; got {shown(value)}",
        )
    ((kind, parameters),) = value.items()
    names, draw = _KINDS[kind]
    listed = parameters if isinstance(parameters, list | tuple) else [parameters]
    if len(listed) != len(names):
        raise Malformed(f"{path}.{kind}", f"expected [{', '.join(names)}], got {shown(parameters)}")
    arguments = [number(argument, f"{path}.{kind}") for argument in listed]
    if kind == "uniform" and arguments[0] > arguments[1]:
        raise Malformed(path, "the range runs backwards")
    return lambda random: draw(random, *arguments) / 1000


def _is_named(value: Any) -> bool:
    return isinstance(value, dict) and len(value) == 1 and next(iter(value)) in _KINDS


def latencies(
    value: Any, path: str, regions: Collection[str]
) -> dict[tuple[str, str], Distribution]:
    """Parse a distribution, or a matrix of distributions, into latencies between regions.

    A matrix is ``{FROM: {TO: DISTRIBUTION}}``. An entry also serves the opposite direction unless
    that direction has its own entry. Within a region the latency is 0 unless it is given. Raises
    Malformed.
    """
    pairs = [(source, target) for source in regions for target in regions]
    is_matrix = isinstance(value, dict) and any(isinstance(row, dict) for row in value.values())
    if not is_matrix:
        return dict.fromkeys(pairs, distribution(value, path))
    if "" in regions:
        raise Malformed(
            path, "a matrix needs regions: list one per node, as in nodes: [us, eu, eu]"
        )
    matrix = {}
    for source, row in value.items():
        if not isinstance(row, dict):
            raise Malformed(f"{path}.{source}", f"expected latencies by region, got {shown(row)}")
        for target, cell in row.items():
            matrix[source, target] = distribution(cell, f"{path}.{source}.{target}")
    by_pair = {}
    for source, target in pairs:
        latency = matrix.get((source, target)) or matrix.get((target, source))
        if latency is None and source != target:
            raise Malformed(
                path, f"there is no latency between {shown(source)} and {shown(target)}"
            )
        by_pair[source, target] = latency or (lambda random: 0.0)
    return by_pair
