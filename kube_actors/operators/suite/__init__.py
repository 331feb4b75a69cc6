"""``kube-actors test --suite``: injects faults under an operator's own tests.

The tests run without faults in ``batches``, and their API requests are grouped into ``kinds``. The
``search`` then repeats a test with one fault at one of its ``points``. If the test fails,
``confirmation`` asks for further runs, from whose records the ``judge`` tells a bug of the operator
from a fault that hit the test itself, and ``patience`` tells it from a test that gave the operator
too little time. ``permissions`` compares the requests with the operator's role, and ``flakes``
finds the delay that breaks a test.
"""

from kube_actors.operators.suite.record import DELAYS_S, FAULTS, Point, check_fault, parse_point
from kube_actors.operators.suite.report import (
    describe,
    page,
    terminal_lines,
    verdict_of,
)
from kube_actors.operators.suite.run import Clusters
from kube_actors.operators.suite.schedule import Shard
from kube_actors.operators.suite.search import Search
from kube_actors.operators.suite.selection import prepared
from kube_actors.operators.suite.settings import Settings
from kube_actors.operators.suite.tally import Found, Tally

__all__ = [
    "DELAYS_S",
    "FAULTS",
    "Clusters",
    "Found",
    "Point",
    "Search",
    "Settings",
    "Shard",
    "Tally",
    "check_fault",
    "describe",
    "page",
    "parse_point",
    "prepared",
    "terminal_lines",
    "verdict_of",
]
