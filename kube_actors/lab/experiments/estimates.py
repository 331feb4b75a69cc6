"""Estimates with 95 % confidence intervals.

Each seed's run is one independent observation; the samples within a run are not independent.
"""

import math
from collections.abc import Sequence
from statistics import NormalDist
from typing import Final

from attrs import frozen

_Z: Final = NormalDist().inv_cdf(0.975)
_STUDENT: Final = (12.706, 4.303, 3.182, 2.776, 2.571, 2.447, 2.365, 2.306, 2.262)


@frozen
class Estimate:
    """A value and the bounds of its confidence interval; each is None if data are too few."""

    value: float | None = None
    low: float | None = None
    high: float | None = None


def _student(freedom: int) -> float:
    """Return the 97.5th percentile of Student's t: from a table, or by Fisher's expansion."""
    if freedom <= len(_STUDENT):
        return _STUDENT[freedom - 1]
    first = (_Z**3 + _Z) / 4
    second = (5 * _Z**5 + 16 * _Z**3 + 3 * _Z) / 96
    return _Z + first / freedom + second / freedom**2


def _finite(value: float) -> float | None:
    return value if math.isfinite(value) else None


def ratio(totals: Sequence[float], counts: Sequence[float]) -> Estimate:
    """Estimate sum(numerators) / sum(denominators), given a non-negative pair for each seed."""
    seeds = len(counts)
    count = sum(counts)
    if not count:
        return Estimate()
    value = math.fsum(totals) / count
    if not math.isfinite(value):
        return Estimate()
    if sum(seed_count != 0 for seed_count in counts) < 2:
        return Estimate(value)
    squares = math.fsum(
        (seed_total - value * seed_count) ** 2
        for seed_total, seed_count in zip(totals, counts, strict=True)
    )
    margin = _student(seeds - 1) * math.sqrt(squares * seeds / (seeds - 1)) / count
    return Estimate(value, max(value - margin, 0.0), value + margin)


def mean(values: Sequence[float]) -> Estimate:
    """Estimate the mean of one non-negative value per seed."""
    return ratio(values, [1] * len(values))


def percentile(samples: Sequence[Sequence[float]], percent: float) -> Estimate:
    """Estimate a percentile of all seeds' samples together, by Woodruff's method (1952).

    It computes a confidence interval for the fraction of samples at or below the percentile, then
    converts the interval's ends into sample values. A sample may be infinite, as for an election
    that never ended.
    """
    pooled = sorted(value for run in samples for value in run)
    if not pooled:
        return Estimate()

    def quantile(share: float) -> float:
        rank = math.ceil(share * len(pooled) - 1e-9)  # The nearest rank, despite rounding errors.
        rank = min(max(rank, 1), len(pooled))
        return pooled[rank - 1]

    share = percent / 100
    value = quantile(share)
    below = ratio([sum(sample <= value for sample in run) for run in samples], [*map(len, samples)])
    if below.high is None or below.value is None or value == math.inf:
        return Estimate(_finite(value))
    # With too few samples above the percentile, their share says nothing about its spread.
    margin = max(below.high - below.value, _Z * math.sqrt(share * (1 - share) / len(pooled)))
    high = _finite(quantile(share + margin)) if share + margin <= 1 else None
    return Estimate(value, quantile(share - margin) if share >= margin else None, high)
