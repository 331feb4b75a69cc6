"""Mutants of the control plane, each with a plan that must find it: ``MUTANTS``.

A mutant changes the code only inside ``injected``. Only the invariants that it names count as
finding it.
"""

from kube_actors.selftest.cluster.mutants import control_plane  # noqa: F401
from kube_actors.selftest.cluster.mutants.scenarios import MUTANTS

__all__ = ["MUTANTS"]
