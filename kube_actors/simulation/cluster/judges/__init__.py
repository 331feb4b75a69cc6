"""Checkers of a cluster's invariants, during the run and after the faults have stopped.

Most read only the store's history. They report violations and never raise them.
"""

from kube_actors.simulation.cluster.judges.bench import history_judges
from kube_actors.simulation.cluster.judges.claims import ClaimsStay
from kube_actors.simulation.cluster.judges.collector import OwnersKeep
from kube_actors.simulation.cluster.judges.convergence import unfinished
from kube_actors.simulation.cluster.judges.fields import AppliedFieldsKept
from kube_actors.simulation.cluster.judges.invariants import BoundOnce, RolloutAvailability
from kube_actors.simulation.cluster.judges.kinds import DEFINITIONS, KindsGoEmpty
from kube_actors.simulation.cluster.judges.leases import LeaseExclusive
from kube_actors.simulation.cluster.judges.limits import (
    JobParallelism,
    NodeLoad,
    RolloutSurge,
    ServiceAddresses,
)
from kube_actors.simulation.cluster.judges.quotas import QuotaKept
from kube_actors.simulation.cluster.judges.rights import WithinRights
from kube_actors.simulation.cluster.judges.rules import RequiredRules
from kube_actors.simulation.cluster.judges.watching import WatchJudge

__all__ = [
    "AppliedFieldsKept",
    "BoundOnce",
    "ClaimsStay",
    "DEFINITIONS",
    "JobParallelism",
    "KindsGoEmpty",
    "LeaseExclusive",
    "NodeLoad",
    "OwnersKeep",
    "QuotaKept",
    "RequiredRules",
    "RolloutAvailability",
    "RolloutSurge",
    "ServiceAddresses",
    "WatchJudge",
    "WithinRights",
    "history_judges",
    "unfinished",
]
