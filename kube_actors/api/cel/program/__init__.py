"""Compiles CEL expressions to programs and evaluates them, raising only this package's errors.

An ``Environment`` declares the available variables and functions and compiles source strings; the
resulting ``Program`` runs on plain data any number of times, within its own cost limit and any
total limit that the caller sets with ``run_within_budget``.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.api.cel.program.inline_budget import InlineBudgetExceeded, run_within_budget

if TYPE_CHECKING:
    from kube_actors.api.cel.program.environment import Environment, Outcome, Program
else:
    __getattr__, __dir__ = lazy_exports(
        __name__, {"kube_actors.api.cel.program.environment": ["Environment", "Outcome", "Program"]}
    )

__all__ = [
    "Environment",
    "InlineBudgetExceeded",
    "Outcome",
    "Program",
    "run_within_budget",
]
