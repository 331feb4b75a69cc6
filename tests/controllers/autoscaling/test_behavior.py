"""How fast a workload follows; cases of the documentation's scaling policies among them."""

import pytest

from kube_actors.controllers.autoscaling.behavior import Moment, ScaleHistory, limit, stabilize

NOW_S = 10_000.0


def rules(*policies, select="Max", window=0):
    known = [{"type": type_, "value": value, "periodSeconds": 60} for type_, value in policies]
    return {"selectPolicy": select, "stabilizationWindowSeconds": window, "policies": known}


UP = rules(("Pods", 4), ("Percent", 100))
DOWN = rules(("Pods", 4), ("Percent", 10))


@pytest.mark.parametrize(
    ("behavior", "current", "wanted", "bounds", "changed", "expected"),
    [
        ({}, 1, 10, (1, 20), (), (4, "ScaleUpLimit")),
        ({}, 5, 30, (1, 100), (), (10, "ScaleUpLimit")),
        ({}, 5, 30, (1, 8), (), (8, "TooManyReplicas")),
        ({}, 9, 1, (3, 20), (), (3, "TooFewReplicas")),
        ({}, 9, 4, (1, 20), (), (4, "DesiredWithinRange")),
        # The documentation's example: 80 pods lose a tenth, and from 40 on four a minute.
        ({"scaleUp": UP, "scaleDown": DOWN}, 80, 10, (1, 99), (), (72, "ScaleDownLimit")),
        ({"scaleUp": UP, "scaleDown": DOWN}, 30, 10, (1, 99), (), (26, "ScaleDownLimit")),
        ({"scaleUp": UP, "scaleDown": DOWN}, 26, 10, (1, 99), (-4,), (26, "ScaleDownLimit")),
        ({"scaleUp": UP, "scaleDown": DOWN}, 3, 50, (1, 99), (), (7, "ScaleUpLimit")),
        ({"scaleUp": UP, "scaleDown": DOWN}, 7, 50, (1, 99), (4,), (7, "ScaleUpLimit")),
        ({"scaleUp": UP, "scaleDown": DOWN}, 50, 90, (1, 99), (), (90, "DesiredWithinRange")),
        (
            {"scaleUp": UP, "scaleDown": rules(("Pods", 9), select="Disabled")},
            *(9, 1, (1, 99), (), (9, "ScaleDownLimit")),
        ),
        (
            {"scaleUp": UP, "scaleDown": rules(("Pods", 5), ("Percent", 10), select="Min")},
            *(80, 1, (1, 99), (), (75, "ScaleDownLimit")),
        ),
    ],
)
def test_a_change_stays_within_its_bounds_and_its_rate(
    behavior, current, wanted, bounds, changed, expected
):
    past = ScaleHistory(changed=tuple(Moment(NOW_S - 30, each) for each in changed))
    found = limit(behavior, current, wanted, bounds, past, NOW_S)
    assert (found.replicas, found.reason) == expected


def test_changes_older_than_a_period_do_not_count():
    past = ScaleHistory(changed=(Moment(NOW_S - 61, -4),))
    behavior = {"scaleUp": UP, "scaleDown": DOWN}
    assert limit(behavior, 26, 10, (1, 99), past, NOW_S).replicas == 22


@pytest.mark.parametrize(
    ("behavior", "current", "wanted", "recommended", "expected"),
    [
        ({}, 5, 2, ((299, 5), (30, 3)), (5, "ScaleDownStabilized")),
        ({}, 5, 2, ((301, 5), (30, 3)), (3, "ScaleDownStabilized")),
        ({}, 5, 9, ((30, 5),), (9, "ReadyForNewScale")),
        (
            {"scaleUp": {"stabilizationWindowSeconds": 60}},
            5,
            9,
            ((30, 6),),
            (6, "ScaleUpStabilized"),
        ),
        (
            {"scaleUp": {"stabilizationWindowSeconds": 60}},
            5,
            9,
            ((61, 6),),
            (9, "ReadyForNewScale"),
        ),
        (
            {"scaleDown": {"stabilizationWindowSeconds": 0}},
            *(5, 2, ((30, 5),), (2, "ReadyForNewScale")),
        ),
    ],
)
def test_what_was_recommended_lately_holds_a_change_back(
    behavior, current, wanted, recommended, expected
):
    past = ScaleHistory(tuple(Moment(NOW_S - ago_s, replicas) for ago_s, replicas in recommended))
    found = stabilize(behavior, current, wanted, past, NOW_S)
    assert (found.replicas, found.reason) == expected
