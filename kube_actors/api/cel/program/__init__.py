"""Compilation and evaluation of CEL expressions.

An ``Environment`` declares the available variables and functions, and compiles source strings to
``Program``s. A program runs on plain data any number of times, within its own cost limit and the
caller's inline budget (``in_one_piece``). Only this package's errors are raised.
"""

from kube_actors.api.cel.program.environment import (
    CALL_COST_MAX,
    Environment,
    Outcome,
    Program,
)
from kube_actors.api.cel.program.inline_budget import Lengthy, in_one_piece

__all__ = [
    "CALL_COST_MAX",
    "Environment",
    "Lengthy",
    "Outcome",
    "Program",
    "in_one_piece",
]
