"""The experiments, placement and warnings of runs with real pods, checked without processes."""

from collections import Counter
from functools import cache

import pytest
from attrs import evolve

from kube_actors import NodeSpec, chaos, faults
from kube_actors.chaos.judge.dependencies import find_dependencies
from kube_actors.chaos.judge.findings import RunVerdict
from kube_actors.chaos.plan.application import Application, state_of
from kube_actors.chaos.plan.experiments import combination, sweep
from kube_actors.chaos.plan.visits import Page, Visit
from kube_actors.chaos.record.events import Hit, Injection, NoDisks
from kube_actors.chaos.record.record import Record
from kube_actors.chaos.record.traffic import Failure, Traffic
from kube_actors.chaos.run.placement import Placement, Rehearsal
from kube_actors.chaos.run.real_pods import spared_volumes
from kube_actors.chaos.search.seeds import conclude
from tests.chaos.judge.records import REQUESTS
from tests.chaos.test_verdict import CLAIM, app

MOUNT = {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
MANIFESTS = [
    *app("web", 2),
    *app("cache"),
    *app("db", 2, "StatefulSet", MOUNT, volumeClaimTemplates=[CLAIM]),
]
PLAN = chaos.Plan(MANIFESTS, masters=1, nodes=5, schedule=faults.Schedule())
REAL = evolve(PLAN, real_time=True)


@cache
def baseline():
    return chaos.run_once(PLAN, 0)


def nodes_of(result):
    workloads = result.application.workloads
    return {name: sorted(state_of(pod).node for pod in workloads[name].pods) for name in workloads}


@pytest.mark.system
def test_pods_land_on_the_nodes_that_a_dry_run_chose_regardless_of_the_cluster_seed():
    nodes = [NodeSpec("process", f"node-{number}", cpu="4", memory="8Gi") for number in range(1, 6)]
    slots = Rehearsal(7, nodes, PLAN).execute()
    placement = Placement(slots)
    result = chaos.run_once(evolve(PLAN, cluster={"scheduler_plugins": [placement.plugin]}), 0)
    assert slots.total() == 5
    assert placement.finish(result.application) == []
    assert nodes_of(result) != nodes_of(baseline())
    assert Placement(slots).finish(baseline().application)


@pytest.mark.system
def test_the_placement_dry_run_waits_for_the_last_pod_of_a_slow_stateful_set():
    probe = {"readinessProbe": {"tcpSocket": {"port": 80}, "initialDelaySeconds": 45}}
    plan = evolve(PLAN, manifests=app("db", 3, "StatefulSet", probe))
    nodes = [NodeSpec("process", "node-1", cpu="4", memory="8Gi")]
    assert Rehearsal(7, nodes, plan).execute().total() == 3


@pytest.mark.parametrize(
    ("requests", "first"), [(None, "rollout-restart"), (REQUESTS, "kill")], ids=["no data", "data"]
)
def test_a_rollout_is_the_first_fault_tried_unless_the_test_checks_for_lost_writes(requests, first):
    experiments = sweep(evolve(REAL, requests=requests), baseline().application, (), {"pause"})
    assert experiments[0].schedule.entries[0].fault.name == first


@pytest.mark.parametrize("possible", [{"pause", "partition"}, {"pause"}])
def test_single_fault_runs_use_the_faults_that_can_affect_real_pods(possible):
    experiments = sweep(REAL, baseline().application, {"cache"}, possible)
    inside = Counter(found.group for found in experiments if found.group.count("/") == 2)
    for name in ("container-exit", "pause", "partition"):
        counts = [inside[f"{name} {workload}"] for workload in baseline().application.workloads]
        assert counts == ([0, 1, 2] if name in {"container-exit", *possible} else [0, 0, 0])


@pytest.mark.parametrize("possible", [set(), {"pause", "partition", "loss", "delay", "clock-skew"}])
def test_random_schedules_target_real_pods_only_with_faults_that_can_reach_them(possible):
    aimed = {
        entry.fault.name
        for seed in range(100)
        for entry in combination(REAL, seed, baseline().application, 1, (), possible).entries
        if entry.fault.spec.group != "pod" and "pod/" in str(entry.fault)
    }
    assert aimed == possible


@pytest.mark.parametrize("provisioner", ["kube-actors.io/disk", "kube-actors.io/local"])
def test_a_warning_says_when_a_volume_cannot_simulate_the_loss_of_unsynced_writes(provisioner):
    claim = {
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data-db-0", "namespace": "default"},
        "spec": {"storageClassName": "standard"},
    }
    objects = {
        "storageclasses": [{"metadata": {"name": "standard"}, "provisioner": provisioner}],
        "persistentvolumeclaims": [claim],
    }
    notes = spared_volumes(baseline().application, objects, NoDisks("machine", "root"))
    kill = Injection(Hit(1, 2, faults.Kill("node/node-1"), ("node/node-1",)))
    record = Record(0, application=baseline().application, injections=(kill,), notes=tuple(notes))
    warnings = conclude(PLAN, record).warnings
    expected = "killing a node loses no unsynced write in the volume data of statefulset/default/db"
    expected += ": disk volumes need root"
    assert warnings == ([] if provisioner.endswith("disk") else [expected])


def outage(hit, down):
    """Return a run in which a fault hit some Services' workloads, and some were down for 40 s."""
    services = baseline().application.services
    failed = dict.fromkeys(range(1, 41), Failure("timed out", 1))
    traffic = {
        name: Traffic.of(workloads, 60, 1, failed if name.split("/")[2] in down.split() else {})
        for name, workloads in services.items()
    }
    targets = tuple(services[f"service/default/{name}"][0] for name in hit.split())
    pause = Injection(Hit(1, 41, faults.Pause("pod/*"), targets))
    return evolve(baseline().record, injections=(pause,), traffic=traffic)


@pytest.mark.parametrize(
    ("runs", "counts"),
    [
        ([("db", "db web")] * 2, [(2, 2)]),
        ([("db", "db web"), ("db", "db")], [(1, 2)]),
        ([("db web", "db web")], []),
        ([("db cache", "db cache web")], []),
        ([("db", "web")], []),
    ],
)
def test_a_service_dependency_is_inferred_only_if_nothing_else_explains_a_shared_outage(
    runs, counts
):
    expected = [("service/default/web", "service/default/db", *count) for count in counts]
    assert find_dependencies([outage(*run) for run in runs]) == expected


@pytest.mark.parametrize(
    ("down", "talks", "is_warned"),
    [("db", True, True), ("db web", True, False), ("db", False, False)],
)
def test_a_warning_is_given_if_the_probed_pages_of_a_site_work_while_its_database_is_down(
    down, talks, is_warned
):
    record, web, db = outage("db", down), "service/default/web", "service/default/db"
    visits = {web: Visit((Page("/", usual_statuses=frozenset({200})),)), db: Visit()}
    services = record.application.services
    links = {services[web][0]: services[db]} if talks else {}
    result = chaos.Result(evolve(record, visits=visits, links=links), RunVerdict())
    warning = "warning: web talks to db, but its pages worked while db was down"
    assert any(line.startswith(warning) for line in chaos.remarks([result], [])) == is_warned


def test_a_service_without_a_selector_is_mapped_to_the_workloads_of_its_endpoints():
    def obj(kind, name, **fields):
        metadata = {"name": name, "namespace": "n", "uid": name, **fields.pop("metadata", {})}
        return {"apiVersion": "v1", "kind": kind, "metadata": metadata, "spec": {}, **fields}

    def endpoints(service, **endpoint):
        labels = {"kubernetes.io/service-name": service}
        return obj("EndpointSlice", service, metadata={"labels": labels}, endpoints=[endpoint])

    objects = {
        "pods": [obj("Pod", "db", status={"phase": "Running"})],
        "services": [obj("Service", "leader"), obj("Service", "outside")],
        "endpointslices": [endpoints("leader", targetRef={"uid": "db"}), endpoints("outside")],
    }
    assert Application.of(objects).services == {"service/n/leader": ("pod/n/db",)}


@pytest.mark.parametrize(
    ("limits", "rate"), [({}, 1), ({"errors": 5}, 1), ({"errors": 0}, 10), ({"error_share": 0}, 10)]
)
def test_real_pods_get_the_full_request_rate_if_no_request_may_fail(limits, rate):
    assert chaos.Plan([], real_time=True, limits=chaos.Limits(**limits)).load_rate == rate
