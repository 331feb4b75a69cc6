"""Runs a plan on a cluster, under load and faults, and records what happens.

A run waits for the application to be healthy for as long as the plan allows, and stops at the first
problem that makes it impossible to continue. Judging and reporting the result are left to ``judge``
and ``report``.
"""

from kube_actors.chaos.run.clients import BrokenClient
from kube_actors.chaos.run.real_pods import disks_of
from kube_actors.chaos.run.runner import ChaosRun
from kube_actors.chaos.run.series import SeriesRun

__all__ = ["BrokenClient", "SeriesRun", "ChaosRun", "disks_of"]
