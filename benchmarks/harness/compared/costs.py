"""What a piece of work has cost one side. Less is always better."""

import time
from collections.abc import Callable

type Costs = dict[str, tuple[float, str]]
"""The name of each piece of work, with an amount and its unit."""


def seconds_of(work: Callable[[], object]) -> float:
    began_s = time.perf_counter()
    work()
    return time.perf_counter() - began_s
