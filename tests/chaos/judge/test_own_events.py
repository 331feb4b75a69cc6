"""Events that kube_actors or an injected fault caused are not blamed on the application."""

from datetime import UTC, datetime

import pytest

from kube_actors import faults
from kube_actors.chaos.judge.own_events import without_own_events
from kube_actors.chaos.judge.verdict import judge_run
from tests.chaos.judge.records import NODE, PLAN, POD, ended, injected, record

KILLING = "Container main failed liveness probe, will be restarted"


def event(reason, message, first_s, last_s=None, pod="web-0"):
    """Return an Event about web-0, which the test record pauses from 1 s to 9 s."""
    first, last = (datetime.fromtimestamp(s, UTC).isoformat() for s in (first_s, last_s or first_s))
    return {
        "metadata": {"creationTimestamp": first},
        "involvedObject": {"kind": "Pod", "namespace": "default", "name": pod},
        "reason": reason,
        "message": message,
        "lastTimestamp": last,
    }


@pytest.mark.parametrize(
    ("found", "is_ours"),
    [
        (event("NotEnforced", "this node does not enforce requests.cpu", 50), True),
        (event("Unhealthy", "Liveness probe failed: timeout", 3, 8), True),
        (event("Unhealthy", "Liveness probe failed: timeout", 3, 60), False),
        (event("Unhealthy", "Liveness probe failed: timeout", 3, pod="web-1"), False),
        (event("Killing", KILLING, -200, 8), True),
        (event("Killing", KILLING, -200, 60), False),
        (event("FailedMount", "no such secret", 3), False),
    ],
)
def test_events_caused_by_the_simulator_or_a_pause_fault_are_not_blamed_on_the_application(
    found, is_ours
):
    kept = without_own_events(record(objects={"events": [found]}))["events"]
    assert kept == ([] if is_ours else [found])


@pytest.mark.parametrize(
    ("events", "exits_s", "crashes_s"),
    [
        ([event("Killing", KILLING, 8)], [10], []),
        ([event("Killing", KILLING, 8)], [10, 30], [30]),
        ([event("Killing", KILLING, 50)], [51], [51]),
        ([event("Killing", KILLING.replace("main", "sidecar"), 8)], [10], [10]),
        ([], [10], [10]),
    ],
)
def test_a_restart_is_not_counted_as_a_crash_if_a_pause_fault_made_the_liveness_probe_fail(
    events, exits_s, crashes_s
):
    found = record(objects={"events": events}, exits=tuple(map(ended, exits_s)))
    assert [crash.seen_s for crash in judge_run(PLAN, found).crashes] == crashes_s


@pytest.mark.parametrize(
    ("fault", "is_crash"),
    [
        (faults.Partition(POD), False),
        (faults.Pause(NODE), False),
        (faults.Partition("pod/default/db-0"), True),
        (faults.Partition([POD, "pod/default/db-0"]), True),
    ],
)
def test_a_liveness_restart_counts_as_a_crash_unless_a_fault_cut_off_that_pod(fault, is_crash):
    objects = {"events": [event("Killing", KILLING, 8)]}
    found = record(objects=objects, exits=(ended(10),), injections=(injected(fault, 1, 9),))
    assert bool(judge_run(PLAN, found).crashes) == is_crash
