"""Mutants of a Raft group, each with the runs that must find it: ``MUTANTS``.

A mutant patches a rule of the algorithm or uses a faulty driver, only inside ``injected``.
``drives`` makes a mutant from any other faulty driver.
"""

from kube_actors.selftest.raft.mutants import callers, joints, reads, rules  # noqa: F401
from kube_actors.selftest.raft.mutants.callers import AnswersBeforeTheDisk, drives
from kube_actors.selftest.raft.mutants.scenarios import MUTANTS, SMALL

__all__ = ["AnswersBeforeTheDisk", "MUTANTS", "SMALL", "drives"]
