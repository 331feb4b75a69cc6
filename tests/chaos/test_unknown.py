"""A chaos test reports whatever it did not measure, use or understand."""

import pytest

from benchmarks.simulation.verdicts import judge
from kube_actors import chaos, faults
from kube_actors.chaos.plan.application import standby_services
from kube_actors.chaos.record.traffic import WAITED, Failure, Traffic
from tests.chaos.test_verdict import SLEEP, app, plan_of

PREFIX = "simulate.kube-actors.dev/"
WEB = "service/default/web"


def test_a_service_without_ready_pods_before_any_fault_is_reported_as_not_measured():
    outside = {"type": "ExternalName", "externalName": "db.example"}
    manifests = [
        *app("web", 2, container=SLEEP, annotations={f"{PREFIX}ready-s": "40s"}),
        app("typo")[1],
        app("spare")[1],
        *app("green", 0),
        app("db")[1] | {"spec": outside},
    ]
    fault, limits = faults.RolloutRestart("deployment/default/web"), chaos.Limits(outage_s=50)
    result = chaos.run_once(plan_of(manifests, fault, limits=limits, excluded=["spare"], rate=2), 0)
    assert result.traffic[WEB].outage_s == pytest.approx(40, abs=1.5)
    assert list(result.unmeasured) == [result.violation.object] == ["service/default/typo"]
    assert result.verdict.findings[0].detail.answering == 0
    assert [text.split()[0] for text in result.warnings] == [
        "service/default/db",
        "service/default/green",
    ]


def workload(kind, label="web", namespace="default", status=None, **spec):
    template = {"template": {"metadata": {"labels": {"app": label}}}}
    return {
        "apiVersion": "batch/v1" if "Job" in kind else "apps/v1",
        "kind": kind,
        "metadata": {"name": "w", "namespace": namespace},
        "spec": spec | ({"jobTemplate": {"spec": template}} if kind == "CronJob" else template),
        "status": status or {},
    }


@pytest.mark.parametrize(
    ("workloads", "is_standby"),
    [
        ([workload("StatefulSet", replicas=0)], True),
        ([workload("CronJob")], True),
        ([workload("Job", suspend=True)], True),
        ([workload("Job", status={"completionTime": "2026-01-01T00:00:00Z"})], True),
        ([workload("Job", status={"failed": 7})], False),
        ([workload("DaemonSet", status={"desiredNumberScheduled": 0})], False),
        ([workload("Deployment", label="wbe", replicas=0)], False),
        ([workload("Deployment", namespace="other", replicas=0)], False),
        ([workload("Deployment", replicas=0), workload("StatefulSet", replicas=1)], False),
    ],
)
def test_a_service_gets_no_test_traffic_if_its_workloads_intentionally_have_no_pods(
    workloads, is_standby
):
    service = app("web")[1] | {"metadata": {"name": "web", "namespace": "default"}}
    objects = {f"{each['kind'].lower()}s": [each] for each in (service, *workloads)}
    assert (WEB in standby_services(objects)) == is_standby


@pytest.mark.system
def test_a_probe_that_never_succeeds_fails_the_run_before_any_fault_is_injected():
    manifests = app("web", annotations={f"{PREFIX}ready-s": "inf"})
    plan = plan_of(manifests, faults.PodKill("pod/*"), probes=[chaos.Probe.parse("web:80")])
    result = chaos.run_once(plan, 0)
    assert (result.violation.invariant, result.injected) == ("start", [])


def test_a_request_that_stalls_during_an_outage_adds_to_the_outage_but_is_not_a_failure():
    traffic = Traffic.of((), 9, 1, {3: Failure("timed out", 1), 4: Failure(WAITED, 1)})
    assert (traffic.outage_s, traffic.failed) == (2, 1)


@pytest.mark.system
@pytest.mark.parametrize("seeds", [(10, 11), range(5)])
def test_outage_verdicts_agree_with_an_independent_record_of_pod_and_network_state(seeds):
    counts = judge(seeds)
    assert counts["cases over their limit"]
    assert counts["false passes"] == counts["understated outages"] == counts["false alarms"] == 0


@pytest.mark.soak
def test_no_outage_is_missed_or_understated_with_fresh_random_seeds(first_seed):
    for seed in range(first_seed, first_seed + 50, 5):
        counts = judge(range(seed, seed + 5))
        assert counts["false passes"] == counts["understated outages"] == 0, f"from seed {seed}"
