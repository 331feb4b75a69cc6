"""The list of the checkers that need only the store's history."""

from collections.abc import Callable, Iterator

from kube_actors.selftest.cluster.checkers.blocks import blocks_exclusive
from kube_actors.selftest.cluster.checkers.claims import ClaimsStay
from kube_actors.selftest.cluster.checkers.devices import devices_exclusive
from kube_actors.selftest.cluster.checkers.fields import applied_fields_kept
from kube_actors.selftest.cluster.checkers.kinds import kinds_go_empty
from kube_actors.selftest.cluster.checkers.limits import (
    BoundOnce,
    JobParallelism,
    RolloutAvailability,
    RolloutSurge,
    ServiceAddresses,
    node_load,
)
from kube_actors.selftest.cluster.checkers.quotas import quota_kept
from kube_actors.selftest.cluster.checkers.rules import required_rules
from kube_actors.selftest.cluster.history import Change, History


def history_checker(history: History) -> Callable[[Change], None]:
    """Create a listener that reports what the checkers yield, each under its invariant."""
    checkers: dict[str, Callable[[History, Change], Iterator[str]]] = {
        "pod-bound-once": BoundOnce(),
        "claims-stay": ClaimsStay(),
        "rollout-availability": RolloutAvailability(),
        "rollout-surge": RolloutSurge(),
        "job-parallelism": JobParallelism(),
        "node-not-overcommitted": node_load,
        "required-rules-kept": required_rules,
        "service-address-unique": ServiceAddresses(),
        "quota-kept": quota_kept,
        "kinds-go-empty": kinds_go_empty,
        "applied-field-kept": applied_fields_kept,
        "devices-exclusive": devices_exclusive,
        "blocks-exclusive": blocks_exclusive,
    }

    def check(change: Change) -> None:
        for invariant, checker in checkers.items():
            for text in checker(history, change):
                history.violations.report(invariant, text)

    return check
