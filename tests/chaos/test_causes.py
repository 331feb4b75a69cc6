"""Causes are derived from Events and conditions, and name the manifest field and the faults."""

import math

import pytest

from kube_actors import chaos, faults
from kube_actors.chaos.judge.causes.obstacles import find_obstacles
from kube_actors.chaos.judge.causes.signals import Signal, signals_of
from kube_actors.chaos.judge.causes.workloads import diagnose
from kube_actors.chaos.judge.findings import RunVerdict
from kube_actors.chaos.plan.application import (
    READY,
    STARTING,
    Application,
    PodState,
    Webhook,
    Workload,
)
from kube_actors.chaos.plan.experiments import sweep
from kube_actors.chaos.record.events import Hit, Holdup, Injection
from kube_actors.chaos.record.record import Record
from kube_actors.chaos.record.traffic import Failure, Traffic
from kube_actors.chaos.report import remedies
from kube_actors.chaos.report.causes.settings import quote
from kube_actors.chaos.report.hazards import find_hazards
from kube_actors.chaos.report.result import Result
from kube_actors.chaos.report.weaknesses import label, weaknesses_of
from kube_actors.chaos.search.moves import kills_after_moves
from tests.chaos.test_verdict import SLEEP, SLOW, app, plan_of

WEB = "deployment/default/web"
ZONES = {f"node/{name}": "" for name in "abc"}
HARD = {
    "maxSkew": 1,
    "topologyKey": "kubernetes.io/hostname",
    "whenUnsatisfiable": "DoNotSchedule",
    "labelSelector": {"matchLabels": {"app": "web"}},
}


def application(nodes="ab", budgets=(), **fields):
    """Return an application with one workload, which has a pod on each of ``nodes``."""
    obj = app("web", len(nodes), **{"strategy": {}} | fields)[0]
    obj["spec"]["template"]["spec"].setdefault("terminationGracePeriodSeconds", 30)
    obj["metadata"]["namespace"] = "default"
    pods = [
        {
            "kind": "Pod",
            "metadata": {"name": f"web-{number}", "namespace": "default"},
            "spec": obj["spec"]["template"]["spec"] | {"nodeName": node},
            "status": {},
        }
        for number, node in enumerate(nodes)
    ]
    workload = Workload(obj, pods, budgets)
    hook = Webhook("the configuration gate", "service/default/web", "Fail")
    services = {"service/default/web": (workload.name,)}
    return Application({workload.name: workload}, services, ZONES, webhooks={"gate": hook})


def states(nodes):
    """Return a pod on each node; a capital letter stands for one that is not ready."""
    return tuple(
        PodState(f"pod/default/web-{n}", f"node/{node.lower()}", (STARTING, READY)[node.islower()])
        for n, node in enumerate(nodes)
    )


def record_of(found, changes, hits=(), **fields):
    timeline = [(time_s, states(nodes)) for time_s, nodes in changes.items()]
    pods, injections = dict.fromkeys(found.workloads, timeline), tuple(map(Injection, hits))
    return Record(0, application=found, pods=pods, injections=injections, end_s=200, **fields)


def result_of(found, changes, hits=(), **fields):
    record = record_of(found, changes, hits, **fields)
    return Result(record, RunVerdict(diagnoses=tuple(diagnose(record, ()))))


def kill(node, begin_s, end_s):
    return Hit(begin_s, end_s, faults.Kill(f"node/{node}"), (f"node/{node}",))


@pytest.mark.parametrize(
    ("reason", "message", "field", "advice"),
    [
        ("FailedCreate", 'failed calling webhook "gate": x', "own pods, a deadlock", "exempt"),
        ("FailedCreate", "exceeded quota: team, requested", "ResourceQuota team", "leave room"),
        ("FailedScheduling", "2 Insufficient cpu", "resources.requests.cpu: 3", "add capacity"),
        ("FailedScheduling", "3 node(s) didn't have free ports", "hostPort: 80", ""),
        ("FailedScheduling", "match pod topology spread", "DoNotSchedule", "nodeTaintsPolicy"),
        ("FailedAttachVolume", "Multi-Attach error", "the claim data is ReadWriteOnce", ""),
        ("Preempted", "Preempted by pod 1 on node a", "no priorityClassName", "raise"),
        ("Killing", "Container main failed liveness probe", "periodSeconds: 2", "add a startup"),
        ("Unhealthy", "Liveness probe failed", "livenessProbe: {periodSeconds: 2}", "add a"),
        ("Unhealthy", "Liveness probe failed: statuscode: 404", "livenessProbe", "correct its"),
        ("FailedMount", "no such secret", "pod/web-0 (no such secret)", ""),
    ],
)
def test_a_warning_event_is_reported_with_the_manifest_field_that_caused_it(
    reason, message, field, advice
):
    container = {
        "ports": [{"containerPort": 80, "hostPort": 80}],
        "resources": {"requests": {"cpu": "3"}},
        "livenessProbe": {"periodSeconds": 2},
    }
    volume = {"name": "v", "persistentVolumeClaim": {"claimName": "data"}}
    pod = {"topologySpreadConstraints": [HARD], "volumes": [volume]}
    signal = Signal(WEB, "pod/default/web-0", reason, message, 0, math.inf)
    (obstacle,) = find_obstacles(Record(0), [signal])
    found = quote(obstacle, application(container=container, pod=pod))
    assert message in found.text
    assert field in found.text
    assert found.advice.startswith(advice)


@pytest.mark.parametrize(("changes", "end_s"), [({0: "aB", 90: "ab"}, 90), ({0: "ab"}, 11)])
def test_a_warning_event_of_a_pod_counts_as_a_possible_cause_until_the_pod_is_ready(changes, end_s):
    event = {
        "metadata": {"creationTimestamp": "1970-01-01T00:00:10Z"},
        "involvedObject": {"kind": "Pod", "namespace": "default", "name": "web-1"},
        "type": "Warning",
        "reason": "FailedMount",
    }
    (signal,) = signals_of(record_of(application(), changes, objects={"events": [event]}))
    assert (signal.workload, signal.begin_s, signal.end_s) == (WEB, 10, end_s)


@pytest.mark.parametrize(
    ("nodes", "kind", "harms"),
    [
        ("aab", "StatefulSet", ["no majority", "Budget"]),
        ("aab", "Deployment", ["Budget"]),
        ("abc", "StatefulSet", []),
    ],
)
def test_losing_a_majority_of_pods_or_exceeding_a_disruption_budget_is_reported(nodes, kind, harms):
    status = {"disruptionsAllowed": 1, "desiredHealthy": 2}
    budget = {"kind": "Budget", "metadata": {"name": "b"}, "spec": {}, "status": status}
    changes = {0: nodes, 51: nodes.replace("a", "A"), 100: nodes}
    result = result_of(application(nodes, [budget], kind=kind), changes, [kill("a", 1, 100)])
    causes = "".join(found.cause for found in weaknesses_of(result))
    assert [harm for harm in ("no majority", "Budget") if harm in causes] == harms


@pytest.mark.parametrize(
    ("reason", "cause", "remedy"),
    [("SyncFailed", "counted: jobs have no scale", "select"), ("InsufficientPods", "of 2", "max")],
)
def test_a_disruption_budget_that_blocks_a_drain_is_explained_by_its_condition(
    reason, cause, remedy
):
    condition = {"reason": reason, "message": "jobs have no scale"}
    budget = {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": "b", "namespace": "default"},
        "spec": {"minAvailable": "51%"},
        "status": {"disruptionsAllowed": 0, "expectedPods": 2, "conditions": [condition]},
    }
    drain = Hit(1, 121, faults.Drain("node/a"), ("node/a",))
    holdups = {WEB: Holdup("drain node/a", 120, "refused")}
    (found,) = weaknesses_of(
        result_of(application("ab", [budget]), {0: "ab"}, [drain], holdups=holdups)
    )
    assert cause in found.cause
    assert remedy in found.remedy.text


@pytest.mark.parametrize(
    ("hook_s", "stop_s", "is_cut"), [(60, 0, True), (20, 15, True), (20, 10, False)]
)
def test_a_pre_stop_hook_and_shutdown_longer_than_the_grace_period_get_a_warning(
    hook_s, stop_s, is_cut
):
    hook = {"lifecycle": {"preStop": {"exec": {"command": ["sleep", str(hook_s)]}}}}
    found = application("a", container=hook, pod={"terminationGracePeriodSeconds": 30})
    workload = found.workloads[WEB]
    workload.object["spec"]["strategy"] = {}
    workload.pods[0]["metadata"]["annotations"] = {"simulate.kube-actors.dev/stop-s": str(stop_s)}
    causes = [hazard.cause for hazard in find_hazards(Record(0, application=found))]
    assert ["terminationGracePeriodSeconds: 30" in cause for cause in causes] == (
        [True] if is_cut else []
    )


@pytest.mark.parametrize(("after", "targets"), [("bb", [("node/b",)]), ("cb", [])])
def test_a_drain_is_followed_up_by_a_run_that_kills_the_node_to_which_the_pods_moved(
    after, targets
):
    schedule = faults.Schedule([faults.Entry(1, faults.Drain("node/a"), 120)])
    drained = result_of(application(), {0: "ab", 9: after}, group="drain", schedule=schedule)
    runs = [found.schedule.entries for found in kills_after_moves(chaos.Plan([]), [drained])]
    assert [last.fault.targets for _, last in runs] == targets
    assert all(first == schedule.entries[0] and last.at_s > 121 for first, last in runs)


def test_a_spread_constraint_is_not_advised_if_a_drain_would_undo_the_spread():
    drain = Hit(1, 20, faults.Drain("node/a"), ("node/a",))
    changes = {0: "abc", 9: "bbc", 80: "BBc", 150: "bbc"}
    found = application("abc", kind="StatefulSet")
    (weakness,) = weaknesses_of(
        result_of(found, changes, [drain, kill("b", 30, 150)], group="moved")
    )
    assert weakness.under == "drain node/a + kill node/b"
    assert weakness.remedy.text.startswith("run the pods in more than 3 nodes")


def test_the_seed_determines_when_the_single_fault_runs_inject_their_faults():
    def entries(seed):
        runs = sweep(chaos.Plan([]), application(), (), seed=seed)
        return [run.schedule.entries[0] for run in runs if not run.is_preparation]

    assert entries(0) == entries(0) != entries(1)
    for found in map(entries, range(20)):
        assert all(entry.at_s % 1 and (entry.for_s or 0.5) % 1 for entry in found)
        assert any(60 < (entry.for_s or 0) < 100 for entry in found)


@pytest.mark.parametrize(
    ("changes", "advice"),
    [
        ({}, "matchLabelKeys: [pod-template-hash]"),
        ({"matchLabelKeys": ["pod-template-hash"], "maxSkew": 2}, "maxSkew: 1"),
        ({"matchLabelKeys": ["pod-template-hash"]}, "a required podAntiAffinity"),
    ],
)
def test_advice_for_an_existing_spread_constraint_names_only_the_missing_settings(changes, advice):
    found = application(pod={"topologySpreadConstraints": [HARD | changes]})
    assert remedies.spread(found.workloads[WEB], zones=False).text.startswith(advice)


@pytest.mark.parametrize("unavailable", [0, 1])
def test_a_patch_that_the_manifest_already_satisfies_is_not_suggested_as_a_fix(unavailable):
    pace = {"maxUnavailable": 1, "maxSurge": 1}
    found = application(strategy={"type": "RollingUpdate", "rollingUpdate": pace})
    remedy = remedies.roll(found.workloads[WEB], unavailable=unavailable)
    assert bool(remedies.unless_followed(remedy, found).text) == (unavailable == 0)


@pytest.mark.system
def test_a_cluster_restart_exposes_a_webhook_that_blocks_the_creation_of_its_own_pods():
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"]}
    hook = {
        "name": "gate.example.com",
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "objectSelector": {"matchLabels": {"app": "gate"}},
        "clientConfig": {"service": {"name": "gate", "namespace": "default", "port": 80}},
        "rules": [rule | {"resources": ["pods"]}],
    }
    configuration = {
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "gate"},
        "webhooks": [hook],
    }
    probe = {"readinessProbe": {"httpGet": {"port": 80}, "periodSeconds": 1}}
    manifests = [*app("gate"), *app("db", 2, "StatefulSet", probe, annotations=SLOW), configuration]
    # These delay the configuration until the first pods have been admitted.
    manifests[-1:-1] = [
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": f"filler-{number}"}}
        for number in range(30)
    ]
    plan = chaos.Plan(manifests, masters=1, nodes=2, recover_s=40, limits=chaos.Limits(outage_s=1))
    _, alone, whole = chaos.run_sweep(plan, 0, groups=["restart", "restart statefulset/default/db"])
    assert alone.violation is None
    assert "applies to its own pods, a deadlock" in whole.violation.text
    assert {row.weakness.remedy.text for row in chaos.worst_rows([alone, whole])} == {
        "podManagementPolicy: Parallel",
        "exempt the webhook's own pods with a namespaceSelector or objectSelector",
    }


@pytest.mark.system
def test_an_outage_is_blamed_on_the_rollout_of_another_workload_that_preempted_its_pod():
    high = {
        "apiVersion": "scheduling.k8s.io/v1",
        "kind": "PriorityClass",
        "metadata": {"name": "high"},
        "value": 1000,
    }
    big = SLEEP | {"resources": {"requests": {"cpu": "3"}}}
    urgent = app("urgent", container=big, pod={"priorityClassName": "high"})
    plan = plan_of(
        [high, *urgent, *app("web", container=big)],
        faults.RolloutRestart("deployment/default/urgent"),
    )
    (found,) = (w for w in weaknesses_of(chaos.run_once(plan, 0)) if w.outage_s > 1)
    assert found.subject == "service/default/web"
    assert found.under == "rollout-restart deployment/default/urgent"
    assert "deployment/default/urgent has priorityClassName: high" in found.cause


def test_a_longer_timeout_is_not_advised_for_a_liveness_probe_that_gets_status_404():
    killing = Signal(WEB, "pod/default/web-0", "Killing", "it failed liveness probe", 0, 9)
    unhealthy = killing._replace(
        reason="Unhealthy", message="Liveness probe failed: statuscode: 404"
    )
    (found,) = find_obstacles(Record(0), [killing, unhealthy])
    assert (
        quote(found, application()).advice
        == "correct its liveness probe, whose request gets status 404"
    )


@pytest.mark.parametrize(
    ("fault", "text"),
    [
        (faults.Partition(["pod/a", "pod/b,pod/c"]), "partition pod/a pod/b,pod/c"),
        (faults.Pause(["pod/a", "pod/b"]), "pause pod/a,pod/b"),
        (faults.Delay("pod/a", 1, peers="pod/b"), "delay pod/a peers=pod/b"),
    ],
)
def test_a_fault_label_shows_the_sides_of_a_partition_separately(fault, text):
    result = result_of(application(), {0: "ab"}, [Hit(1, 2, fault, ("pod/default/a",))])
    assert label(result, (WEB,), result.record.hits) == text


def test_an_outage_explanation_that_covers_only_some_failed_requests_also_gives_the_total():
    failed = dict.fromkeys(range(0, 8, 2), Failure("timed out", 2)) | {9: Failure("were reset", 2)}
    traffic = {"service/default/web": Traffic.of((WEB,), 20, 1, failed)}
    (found,) = weaknesses_of(result_of(application(), {0: "ab"}, traffic=traffic))
    assert found.cause == "4 of 20 requests timed out (5 failed in all)"
