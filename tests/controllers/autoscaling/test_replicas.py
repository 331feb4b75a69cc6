"""How many pods a use calls for: cases of upstream's replica calculator."""

import pytest

from kube_actors.controllers.autoscaling.replicas import (
    NoReading,
    Pods,
    Reading,
    Target,
    Tolerance,
    for_average_value,
    for_total,
    wanted_replicas,
)

PERCENT = Target(percent=50)
SHARE = Target(amount=20_000)


@pytest.mark.parametrize(
    ("target", "current", "used", "starting", "unmeasured", "expected"),
    [
        (PERCENT, 3, (300, 500, 700), 0, 0, 3),
        (PERCENT, 3, (520, 540, 560), 0, 0, 3),
        (PERCENT, 3, (800, 900, 1000), 0, 0, 6),
        (PERCENT, 5, (100, 300, 500, 250, 250), 0, 0, 3),
        # Those that start use nothing yet: what the others want is shared with them.
        (PERCENT, 3, (1000,), 2, 0, 3),
        (PERCENT, 3, (400, 950), 1, 0, 3),
        (PERCENT, 3, (900, 900), 1, 0, 4),
        # Those without a measurement: nothing when it grows, all they may when it shrinks.
        (PERCENT, 3, (1000, 1000), 0, 1, 4),
        (PERCENT, 4, (100, 100, 100), 0, 1, 3),
        (PERCENT, 2, (100,), 0, 1, 2),
        (SHARE, 3, (10_000, 20_000, 30_000), 0, 0, 3),
        (SHARE, 3, (60_000, 60_000, 60_000), 0, 0, 9),
        (SHARE, 4, (10_000, 10_000, 10_000), 0, 1, 3),
    ],
)
def test_use_is_held_against_the_target(target, current, used, starting, unmeasured, expected):
    ready = [f"ready-{place}" for place in range(len(used))]
    later = [f"starting-{place}" for place in range(starting)]
    unknown = [f"unknown-{place}" for place in range(unmeasured)]
    readings = {name: Reading(amount, 0.0, 60.0) for name, amount in zip(ready, used, strict=True)}
    pods = Pods(frozenset(ready), frozenset(later), frozenset(unknown))
    requests = dict.fromkeys([*ready, *later, *unknown], 1000)
    assert wanted_replicas(current, pods, readings, requests, target, Tolerance())[0] == expected


def test_without_a_ready_pod_nothing_is_decided():
    pods = Pods(frozenset(), frozenset(["a"]), frozenset())
    with pytest.raises(NoReading, match="pods might be unready"):
        wanted_replicas(3, pods, {}, {}, SHARE, Tolerance())


def test_one_number_for_all_is_divided_or_compared():
    assert for_average_value(3, 95_000, 10_000, Tolerance()) == 10
    assert for_average_value(10, 95_000, 10_000, Tolerance()) == 10
    assert for_total(3, 3, 2.0, Tolerance()) == 6
    assert for_total(3, 3, 1.05, Tolerance()) == 3
    assert for_total(0, 0, 1.5, Tolerance()) == 2
