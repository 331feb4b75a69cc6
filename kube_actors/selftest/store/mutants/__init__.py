"""Mutants of the store, each with the runs that must find it: ``MUTANTS``.

A mutant changes the code only inside ``injected``. Only the invariants that it names count as
finding it.
"""

from kube_actors.selftest.store.mutants import administration, incarnations, rules  # noqa: F401
from kube_actors.selftest.store.mutants.scenarios import MUTANTS

__all__ = ["MUTANTS"]
