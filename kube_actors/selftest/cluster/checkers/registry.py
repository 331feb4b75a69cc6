"""The list of the checkers that need only the store's history."""

from collections.abc import Callable
from functools import partial

from kube_actors.invariants import Violations
from kube_actors.selftest.cluster.checkers.blocks import blocks_exclusive
from kube_actors.selftest.cluster.checkers.claims import ClaimsStay
from kube_actors.selftest.cluster.checkers.devices import DevicesExclusive
from kube_actors.selftest.cluster.checkers.fields import AppliedFieldsKept
from kube_actors.selftest.cluster.checkers.kinds import KindsGoEmpty
from kube_actors.selftest.cluster.checkers.limits import (
    BoundOnce,
    JobParallelism,
    NodeLoad,
    RolloutAvailability,
    RolloutSurge,
    ServiceAddresses,
)
from kube_actors.selftest.cluster.checkers.quotas import QuotaKept
from kube_actors.selftest.cluster.checkers.rules import RequiredRules
from kube_actors.selftest.cluster.history import Change, History


def history_checkers(history: History, violations: Violations) -> list[Callable[[Change], None]]:
    """Create the checkers; each must be called with every change."""
    return [
        BoundOnce(violations),
        ClaimsStay(history, violations),
        RolloutAvailability(history, violations),
        RolloutSurge(history, violations),
        JobParallelism(history, violations),
        NodeLoad(history, violations),
        RequiredRules(history, violations),
        ServiceAddresses(violations),
        QuotaKept(history, violations),
        KindsGoEmpty(history, violations),
        AppliedFieldsKept(violations),
        DevicesExclusive(history, violations),
        partial(blocks_exclusive, history, violations),
    ]
