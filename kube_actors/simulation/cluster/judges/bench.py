"""The judges that need nothing but what the store has held."""

from collections.abc import Callable
from functools import partial

from kube_actors.simulation.cluster.history import Change, History
from kube_actors.simulation.cluster.judges.blocks import blocks_exclusive
from kube_actors.simulation.cluster.judges.claims import ClaimsStay
from kube_actors.simulation.cluster.judges.devices import DevicesExclusive
from kube_actors.simulation.cluster.judges.fields import AppliedFieldsKept
from kube_actors.simulation.cluster.judges.invariants import BoundOnce, RolloutAvailability
from kube_actors.simulation.cluster.judges.kinds import KindsGoEmpty
from kube_actors.simulation.cluster.judges.limits import (
    JobParallelism,
    NodeLoad,
    RolloutSurge,
    ServiceAddresses,
)
from kube_actors.simulation.cluster.judges.quotas import QuotaKept
from kube_actors.simulation.cluster.judges.rules import RequiredRules
from kube_actors.simulation.cluster.promises import Breaches


def history_judges(history: History, breaches: Breaches) -> list[Callable[[Change], None]]:
    """Make one of each, to be told every change."""
    return [
        BoundOnce(breaches),
        ClaimsStay(history, breaches),
        RolloutAvailability(history, breaches),
        RolloutSurge(history, breaches),
        JobParallelism(history, breaches),
        NodeLoad(history, breaches),
        RequiredRules(history, breaches),
        ServiceAddresses(breaches),
        QuotaKept(history, breaches),
        KindsGoEmpty(history, breaches),
        AppliedFieldsKept(breaches),
        DevicesExclusive(history, breaches),
        partial(blocks_exclusive, history, breaches),
    ]
