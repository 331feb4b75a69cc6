"""Soak runs: the user's manifests under generated or written faults.

``run_once`` runs a ``Plan`` with one seed, on virtual time or with real pods, and ``run_seed`` also
shrinks a failure. ``write_report`` writes the results as HTML and JUnit XML.
"""

from kube_actors.soak.chaos_mesh import read_faults
from kube_actors.soak.report import write_report
from kube_actors.soak.runner import Plan, Probe, Result, run_once, run_seed

__all__ = ["Plan", "Probe", "Result", "read_faults", "run_once", "run_seed", "write_report"]
