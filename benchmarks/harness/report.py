"""Prints the results of a benchmark, with units and the machine, as a table or as JSON."""

import json
import os
import platform
import statistics
import sys
from collections.abc import Sequence
from typing import Any

import attrs


@attrs.frozen
class Row:
    """One measurement, or a ratio of two."""

    what: str
    value: float
    unit: str


def machine() -> str:
    """Name the machine as far as a figure depends on it."""
    model = platform.machine()
    try:
        with open("/proc/cpuinfo") as file:
            names = [
                line.split(":", 1)[1].strip() for line in file if line.startswith("model name")
            ]
        model = names[0] if names else model
    except OSError:
        pass
    return f"{os.cpu_count()} × {model}, Python {platform.python_version()}, {sys.platform}"


def publish(title: str, workload: str, rows: Sequence[Row], *, as_json: bool) -> None:
    """Print one benchmark's result, for people or as one JSON line."""
    if as_json:
        figures: list[dict[str, Any]] = [attrs.asdict(row) for row in rows]
        record = {
            "benchmark": title,
            "workload": workload,
            "machine": machine(),
            "figures": figures,
        }
        print(json.dumps(record, ensure_ascii=False))
        return
    print(f"{title}: {workload}")
    print(f"  on {machine()}")
    width = max(len(row.what) for row in rows)
    for row in rows:
        print(f"  {row.what:<{width}}  {row.value:>12,.3f} {row.unit}")


def median(values: Sequence[float]) -> float:
    return statistics.median(values)
