"""A cause needs a chain of recorded events from a fault to the failed requests."""

import math

import pytest
from attrs import evolve

from kube_actors import chaos, faults
from kube_actors.chaos.judge.causes import kinds
from kube_actors.chaos.judge.causes.obstacles import find_obstacles
from kube_actors.chaos.judge.causes.signals import Signal
from kube_actors.chaos.judge.causes.workloads import diagnose
from kube_actors.chaos.plan import READY, PodState
from kube_actors.chaos.record import (
    NO_ENDPOINT,
    NODE_DOWN,
    STOPPED,
    TIMED_OUT,
    Failure,
    Hit,
    Record,
    Traffic,
)
from kube_actors.chaos.report.causes.settings import quote
from kube_actors.chaos.search import conclude
from tests.chaos.judge.records import PLAN
from tests.chaos.judge.test_own_events import KILLING, event
from tests.chaos.test_causes import WEB, application, kill, record_of

SITE, DB, CACHE = (f"service/default/{name}" for name in ("web", "db", "cache"))
THROUGH_API = {
    WEB: ("deployment/default/api",),
    "deployment/default/api": ("deployment/default/db",),
    "deployment/default/db": ("deployment/default/cache",),
}
ERROR = "got status 500"


def failing(seconds, reason=TIMED_OUT, workload=WEB, endpoints=1, **fields):
    failed = dict.fromkeys(seconds, Failure(reason, endpoints))
    return evolve(Traffic.of((workload,), 200, 1, failed), **fields)


def pod_kill(name, time_s):
    return Hit(time_s, time_s, faults.PodKill(f"pod/{name}"), (f"pod/default/{name}",))


def of_site(record):
    return next(each for each in diagnose(record, ()) if each.subject == SITE)


@pytest.mark.parametrize(
    ("hit", "changes", "seconds", "cause"),
    [
        (kill("a", 10, 90), {0: "a"}, range(10, 90), kinds.SingleReplica()),
        (kill("a", 10, 90), {0: "a"}, range(9, 90), kinds.SingleReplica()),
        (pod_kill("web-0", 10), {0: "a", 10: "A", 40: "a"}, range(10, 40), kinds.SingleReplica()),
        # The pod had long been back, or failed before the fault, or the fault hit another node.
        (pod_kill("web-0", 10), {0: "a", 10: "A", 12: "a"}, range(80, 120), None),
        (kill("a", 50, 90), {0: "a", 10: "A"}, range(10, 90), None),
        (kill("b", 10, 90), {0: "a"}, range(10, 90), None),
    ],
)
def test_an_outage_is_blamed_on_having_one_replica_only_if_a_fault_took_that_replica_down(
    hit, changes, seconds, cause
):
    record = record_of(application("a"), changes, [hit], traffic={SITE: failing(seconds)})
    assert of_site(record).cause == cause


def test_an_outage_is_left_unexplained_if_the_fault_took_down_only_one_of_two_pods():
    record = record_of(application("ab"), {0: "ab"}, [kill("a", 10, 90)])
    found = of_site(evolve(record, traffic={SITE: failing(range(10, 90), endpoints=2)}))
    assert (found.cause, found.faults) == (None, tuple(record.hits))


@pytest.mark.parametrize(
    ("changes", "needed"), [({0: "ab", 5: "Ab"}, [0, 2]), ({0: "ab", 5: "Ab", 9: "ab"}, [2])]
)
def test_an_outage_lists_exactly_the_faults_that_contributed_to_it(changes, needed):
    hits = [pod_kill("web-0", 5), kill("c", 10, 90), kill("b", 20, 90)]
    record = record_of(application(), changes, hits, traffic={SITE: failing(range(20, 40))})
    assert of_site(record).faults == tuple(hits[index] for index in needed)


@pytest.mark.parametrize(
    ("reason", "hits", "blamed"),
    [
        (NODE_DOWN, [pod_kill("web-0", 7), kill("a", 10, 15)], 1),
        (NODE_DOWN, [Hit(7, 20, faults.Pause("node/b"), ("node/b",)), kill("a", 10, 15)], 1),
        (TIMED_OUT, [pod_kill("web-0", 7), Hit(10, 15, faults.Pause("node/b"), ("node/b",))], 1),
        (STOPPED, [pod_kill("web-0", 7), pod_kill("web-1", 10)], 1),
        (STOPPED, [pod_kill("web-0", 10), pod_kill("web-1", 13)], 0),
    ],
)
def test_requests_that_fail_near_two_faults_are_blamed_on_the_fault_that_caused_them(
    reason, hits, blamed
):
    traffic = {SITE: failing([10, 12], reason, endpoints=2)}
    record = record_of(application("ab"), {0: "ab"}, hits, traffic=traffic)
    assert of_site(record).faults == (hits[blamed],)


@pytest.mark.parametrize(("seconds", "cause"), [([10], kinds.EarlyStop()), ([150], None)])
def test_failed_requests_are_blamed_on_a_stopping_pod_only_near_the_time_of_its_deletion(
    seconds, cause
):
    found = application("ab")
    rollout = Hit(5, 5, faults.RolloutRestart(WEB), (WEB,))
    traffic = {SITE: failing(seconds, STOPPED, endpoints=2)}
    assert of_site(record_of(found, {0: "ab", 10: "a"}, [rollout], traffic=traffic)).cause == cause


@pytest.mark.parametrize(
    ("is_stopping", "cause"), [(True, kinds.SingleReplica()), (False, kinds.SingleEndpoint(2))]
)
def test_a_terminating_pod_from_an_earlier_run_does_not_count_as_a_replica(is_stopping, cause):
    found = application("ab")
    if is_stopping:
        found.workloads[WEB].pods[1]["metadata"]["deletionTimestamp"] = "1970-01-01T00:00:00Z"
    traffic = {SITE: evolve(failing(range(10, 90)), endpoints=1)}
    changes = {0: "a" if is_stopping else "ab"}
    assert of_site(record_of(found, changes, [kill("a", 10, 90)], traffic=traffic)).cause == cause


def site_and_stores(seconds, reason=ERROR, changes=None, stores=("db",), **fields):
    """Return a run that kills node c from 10 s to 90 s. It has the stores, and node a the site."""
    record = record_of(application("a"), changes or {0: "a"}, [kill("c", 10, 90)], **fields)
    workloads, pods = dict(record.application.workloads), dict(record.pods)
    traffic = {SITE: failing(seconds, reason)}
    for store in stores:
        name = f"deployment/default/{store}"
        workloads[name] = application("c").workloads[WEB]
        pods[name] = [(0, (PodState(f"pod/default/{store}-0", "node/c", READY),))]
        traffic[f"service/default/{store}"] = failing(range(10, 90), workload=name)
    app = evolve(record.application, workloads=workloads)
    return evolve(record, application=app, pods=pods, traffic=traffic)


@pytest.mark.parametrize(
    ("record", "cause"),
    [
        (site_and_stores(range(11, 90)), kinds.Dependency((DB,), 0)),
        (site_and_stores(range(11, 150)), kinds.Dependency((DB,), 60)),
        (
            site_and_stores(range(20, 90), NO_ENDPOINT, {0: "a", 20: "A", 90: "a"}),
            kinds.Dependency((DB,), 0),
        ),
        (site_and_stores(range(3, 90)), None),
        (site_and_stores(range(120, 150)), None),
        (site_and_stores(range(11, 90), stores=("db", "cache")), None),
        (
            site_and_stores(
                range(11, 90), stores=("db", "cache"), links={WEB: ("deployment/default/cache",)}
            ),
            kinds.Dependency((CACHE,), 0),
        ),
        (site_and_stores(range(11, 90), links={WEB: ("deployment/default/other",)}), None),
        (
            site_and_stores(range(11, 90), stores=("db", "cache"), links=THROUGH_API),
            kinds.Dependency((DB,), 0),
        ),
    ],
)
def test_service_failures_that_begin_during_a_database_outage_are_blamed_on_the_database(
    record, cause
):
    assert of_site(record).cause == cause


def test_an_outage_without_a_cause_shows_its_failed_requests_and_new_log_errors():
    lines = [(1, "error 7 is harmless"), (20, "error 8 is harmless"), (21, "FATAL: no database")]
    logs = tuple((time_s, "web-0/main", line) for time_s, line in lines)
    record = site_and_stores(range(11, 90), stores=(), pod_logs=logs)
    record = evolve(record, application=evolve(record.application, webhooks={}))
    (row,) = chaos.worst_rows([conclude(PLAN, record)])
    assert (row.result.verdict.diagnoses[0].cause, row.weakness.failed, row.advice) == (
        None,
        79,
        "",
    )
    assert row.weakness.log_lines == (("web-0/main", "FATAL: no database"),)


@pytest.mark.parametrize(
    ("reason", "is_obstacle"),
    [
        ("FailedMount", True),
        ("FailedCreatePodSandBox", True),
        ("ImagePullBackOff", True),
        ("CreateContainerConfigError", True),
        ("DNSConfigForming", False),
        ("FailedPreStopHook", False),
        ("LicenseExpiresSoon", False),
    ],
)
def test_only_events_that_keep_a_pod_from_starting_are_used_to_explain_an_outage(
    reason, is_obstacle
):
    signal = Signal(WEB, "pod/default/web-0", reason, "", 0, math.inf)
    assert bool(find_obstacles(Record(0), [signal])) == is_obstacle


@pytest.mark.parametrize(
    ("hit", "advice"),
    [
        (pod_kill("web-0", 1), ["add a startupProbe"]),
        (pod_kill("db-0", 1), [""]),
        (Hit(1, 60, faults.Pause("node/a"), ("node/a",)), []),
        (Hit(1, 60, faults.Delay("pod/web-0", 5), ("pod/default/web-0",)), []),
    ],
)
def test_a_longer_probe_timeout_is_advised_only_for_a_container_that_is_starting(hit, advice):
    found = application("a", container={"livenessProbe": {"periodSeconds": 2}})
    objects = {"events": [event("Killing", KILLING, 30)]}
    traffic = {SITE: failing(range(30, 50), NO_ENDPOINT)}
    record = record_of(found, {0: "a", 30: "A", 50: "a"}, [hit], objects=objects, traffic=traffic)
    assert [quote(each, found).advice for each in of_site(record).obstacles] == advice


def test_a_suggested_fix_is_labelled_untried_until_a_run_has_tested_it():
    record = record_of(application("a"), {0: "a"}, [kill("a", 10, 90)])
    result = conclude(PLAN, evolve(record, traffic={SITE: failing(range(10, 90))}))
    (row,) = chaos.worst_rows([result])
    assert (row.advice, row.to_data()["tried"]) == ("replicas: 2 (untried)", False)
    assert evolve(row, helps=False).advice == "replicas: 2"


@pytest.mark.parametrize(("events", "advice"), [([], ""), ([event("Killing", KILLING, 40)], "own")])
def test_a_fix_is_suggested_for_a_liveness_probe_that_fails_while_the_database_is_down(
    events, advice
):
    result = conclude(PLAN, site_and_stores(range(11, 90), objects={"events": events}))
    (row,) = (row for row in chaos.worst_rows([result]) if row.weakness.subject == SITE)
    assert (bool(row.advice), advice in row.advice) == (bool(advice), True)


@pytest.mark.parametrize(("last", "waits"), [("a", ()), ("", ("no replacement",))])
def test_a_pod_whose_replacement_comes_late_is_not_reported_as_never_replaced(last, waits):
    changes, traffic = {0: "a", 10: "", 20: last}, {SITE: failing(range(10, 20), NO_ENDPOINT)}
    record = record_of(application("a"), changes, [pod_kill("web-0", 10)], traffic=traffic)
    assert of_site(record).waits == waits
