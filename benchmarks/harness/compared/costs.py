"""The time or memory that a benchmark's workloads took. Less is always better."""

import time
from collections.abc import Callable

type Costs = dict[str, tuple[float, str]]
"""Maps the name of each workload to its measured amount and the unit, such as "ms"."""


def seconds_of(work: Callable[[], object]) -> float:
    began_s = time.perf_counter()
    work()
    return time.perf_counter() - began_s
