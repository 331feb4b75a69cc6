"""Drives a whole chaos test: chooses its runs, then executes, judges and reports each run.

It runs each single fault (the sweep) and random combinations of faults (the seeds), repeats and
minimizes failures, and tries the suggested fixes.
"""

from kube_actors.chaos.search.campaign import Search, SearchOptions, SpoiltRun
from kube_actors.chaos.search.chart_values import with_chart_values
from kube_actors.chaos.search.disks import check_disks
from kube_actors.chaos.search.remedies import try_remedies
from kube_actors.chaos.search.seeds import Interrupted, conclude, confirm, run_once, run_seed
from kube_actors.chaos.search.sweep import run_seeds, run_sweep

__all__ = [
    "Search",
    "SearchOptions",
    "SpoiltRun",
    "check_disks",
    "confirm",
    "Interrupted",
    "conclude",
    "run_once",
    "run_seed",
    "run_seeds",
    "run_sweep",
    "try_remedies",
    "with_chart_values",
]
