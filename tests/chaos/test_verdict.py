"""The verdict names the true cause of an outage, and judges a remedy by running it."""

import json
import os
import shlex
from pathlib import Path

import pytest
import yaml
from attrs import evolve
from click.testing import CliRunner

from kube_actors import PythonImage, chaos, faults
from kube_actors.chaos.judge.causes import kinds
from kube_actors.chaos.plan.experiments import combination
from kube_actors.chaos.record.traffic import Failure, Traffic
from kube_actors.chaos.report import Outcome, verdict_of
from kube_actors.chaos.run.workloads.load import Load
from kube_actors.cli import main
from tests.support.programs import KUBECTL

SLOW = {"simulate.kube-actors.dev/ready-s": "8"}
PROBE = {"readinessProbe": {"tcpSocket": {"port": 80}, "periodSeconds": 1}}
SLEEP = {"lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", "sleep 3"]}}}}
CLAIM = {
    "metadata": {"name": "data"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
}


def app(name, replicas=1, kind="Deployment", container=(), pod=(), annotations=None, **spec):
    labels = {"app": name}
    main = {"name": "main", "image": name, "ports": [{"containerPort": 80}], **dict(container)}
    template = {
        "metadata": {"labels": labels, "annotations": annotations or {}},
        "spec": {"containers": [main], **dict(pod)},
    }
    spec |= {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    service = {"selector": labels, "ports": [{"port": 80}]}
    return [
        {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec},
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": service},
    ]


def plan_of(manifests, fault, for_s=None, **fields):
    schedule = faults.Schedule([faults.Entry(1, fault, for_s)])
    return chaos.Plan(manifests, schedule=schedule, masters=1, nodes=2, recover_s=60, **fields)


def verdict(plan):
    rows = chaos.try_remedies(plan, chaos.worst_rows([chaos.run_once(plan, 0)]))
    return {row.weakness.subject.split("/", 2)[2]: row for row in rows}


def diagnosis_of(row):
    return next(
        each for each in row.result.verdict.diagnoses if each.subject == row.weakness.subject
    )


def summary(rows):
    return {name: (row.weakness.remedy.text, row.helps) for name, row in rows.items()}


def chaos_run(text):
    return CliRunner().invoke(main, ["chaos", "run", "--masters=1", *shlex.split(text)])


def test_consecutive_failed_requests_count_as_an_outage_once_they_cover_every_endpoint():
    failed = dict.fromkeys([3, 5, 7, 20, 21, 22, 23], Failure("a", 2)) | {40: Failure("b", 0)}
    traffic = Traffic.of((), 50, 10, failed)
    assert (traffic.outages, traffic.outage_s) == (((2.0, 2.4), (4.0, 4.1)), 0.4)
    assert (traffic.reasons, traffic.failures) == ({"a": 7, "b": 1}, {0: 3, 2: 4, 4: 1})


@pytest.mark.system
def test_failed_requests_during_a_rollout_are_traced_to_each_workloads_misconfiguration():
    apart = {
        "topologyKey": "kubernetes.io/hostname",
        "labelSelector": {"matchLabels": {"app": "full"}},
    }
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [apart]}}
    manifests = [
        *app("sound", 2, container=PROBE | SLEEP, annotations=SLOW),
        *app("abrupt", 2),
        *app("db", 1, "StatefulSet", {"ports": [{"containerPort": 5432}, {"containerPort": 80}]}),
        *app("unprobed", 2, container=SLEEP, annotations=SLOW),
        *app(
            "recreated", 2, container=PROBE | SLEEP, annotations=SLOW, strategy={"type": "Recreate"}
        ),
        *app("full", 2, pod={"affinity": affinity}),
    ]
    rows = verdict(
        plan_of(manifests, faults.RolloutRestart("deployment/default/*,statefulset/default/db"))
    )
    assert summary(rows) == {
        "sound": ("", None),
        "db": ("set up replication; port 5432 suggests PostgreSQL", None),
        "abrupt": ("add a preStop sleep", True),
        "unprobed": ("add a readiness probe", True),
        "recreated": ("RollingUpdate with maxUnavailable: 0", True),
        "full": ("RollingUpdate with maxUnavailable: 1", True),
    }
    assert rows["sound"].weakness.cause == "no request failed"
    assert "anti-affinity" in rows["full"].weakness.cause
    assert 8 <= rows["recreated"].weakness.outage_s <= 11


@pytest.mark.system
def test_outages_during_a_node_kill_are_traced_to_each_workloads_placement_or_storage():
    first = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["node-1"]}]}
    preferred = {
        "preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": first}]
    }
    toleration = {"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 30}
    pod = {"tolerations": [toleration], "affinity": {"nodeAffinity": preferred}}
    mount = {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    manifests = [
        *app("together", 2, pod=pod),
        *app("pinned", pod=pod | {"nodeSelector": {"kubernetes.io/hostname": "node-1"}}),
        *app("db", 1, "StatefulSet", mount, pod, volumeClaimTemplates=[CLAIM]),
        *app("spread", 2),
    ]
    rows = verdict(plan_of(manifests, faults.Kill("node/node-1"), 120))
    assert summary(rows) == {
        "together": ("spread over nodes", True),
        "pinned": ("replicas: 2", False),
        "db": (
            "set up replication of the data in /data; a second pod alone would not have that data",
            None,
        ),
        "spread": ("make its clients retry", None),
    }
    together = diagnosis_of(rows["together"])
    assert (type(together.cause), together.cause.pods) == (kinds.Colocated, 2)
    assert "toleration" in together.waits
    assert "unschedulable (0/2 nodes" in rows["pinned"].weakness.cause
    assert "node away" in diagnosis_of(rows["db"]).waits
    assert 60 < rows["together"].weakness.outage_s < 90 < 120 <= rows["db"].weakness.outage_s
    assert rows["spread"].weakness.outage_s == 0


@pytest.mark.system
@pytest.mark.parametrize("fault", [faults.Partition, faults.Pause])
def test_a_fault_on_a_pod_makes_the_load_generators_requests_fail(fault):
    result = chaos.run_once(plan_of([*app("web"), *app("other")], fault("pod[app=web]"), 5), 0)
    assert result.traffic["service/default/web"].worst == pytest.approx((1, 6), abs=0.11)
    assert result.traffic["service/default/other"].failed == 0


@pytest.mark.system
def test_calculated_request_counts_match_the_counts_from_actually_sending_each_request(monkeypatch):
    plan = plan_of(app("web", 2), faults.Kill("node/node-1"), 20.03)
    plan = evolve(plan, schedule=faults.Schedule([evolve(plan.schedule.entries[0], at_s=3.03)]))
    counted = chaos.run_once(plan, 0).traffic["service/default/web"]
    monkeypatch.setattr(Load, "_steady_outcomes", lambda load: None)
    sent = chaos.run_once(plan, 0).traffic["service/default/web"]
    assert (counted.sent, counted.failures) == (sent.sent, sent.failures)
    assert counted.failed >= 100


def test_every_random_schedule_takes_down_a_pod():
    plan = chaos.Plan(app("web"), masters=1, schedule=faults.Schedule())
    found = chaos.run_once(plan, 0).application
    for seed in range(200):
        assert any(
            entry.fault.name in ("pod-kill", "container-exit", "oom-kill")
            or (entry.fault.name in ("kill", "shutdown") and [*entry.fault.targets] == found.hosts)
            for entry in combination(plan, seed, found, 3, {"web"}).entries
        )
    with pytest.raises(faults.UnsupportedFault, match="did you mean drain"):
        combination(evolve(plan, faults=["drian"]), 0, found, 3, {"web"})


REPORTER = """
import json, os, sys, time
def write(variable, value):
    with open(os.environ[variable], "a") as file: print(json.dumps(value), file=file)
def claim(kind, message, condition):
    fields = dict(assert_type=kind, message=message, condition=condition, hit=True, must_hit=True)
    write("ANTITHESIS_SDK_LOCAL_OUTPUT", {"antithesis_assert": fields})
claim("always", "balanced", sys.argv[1] != "property")
claim("sometimes", "retried", False)
for f, value in ("write", 1), ("read", 2 if sys.argv[1] == "linearizability" else 1):
    for step in "invoke", "ok":
        write("KUBE_ACTORS_HISTORY", dict(process=0, type=step, f=f, value=value))
print("<b>started</b>")
time.sleep(1e6)
"""


@pytest.mark.parametrize(
    "bug",
    [
        "property",
        *(pytest.param(bug, marks=pytest.mark.system) for bug in ("linearizability", "none")),
    ],
)
def test_a_property_violation_that_a_pod_reports_about_itself_fails_the_run(bug, tmp_path):
    manifests = app("web", container={"command": ["python", "-c", REPORTER, bug]})[:1]
    cluster = {"images": {"web": PythonImage(tmp_path)}}
    result = chaos.run_once(plan_of(manifests, faults.PodKill("pod[app=web]"), cluster=cluster), 0)
    assert (result.violation.invariant if result.violation else "none") == bug
    assert verdict_of(Outcome([result]), {}).untested == ["sometimes 'retried' never held"]
    page = chaos.write_report([result], {0: "again"}, tmp_path).read_text("utf-8")
    assert page.count("&lt;b&gt;started") == 2  # The killed pod's log is kept.


@pytest.mark.system("kubectl")
def test_a_failing_single_fault_run_can_be_replayed_and_its_suggested_patch_fixes_it(
    tmp_path, monkeypatch
):
    monkeypatch.setenv("PATH", str(Path(KUBECTL).parent), prepend=os.pathsep)
    monkeypatch.chdir(tmp_path)
    Path("app.yaml").write_text(yaml.safe_dump_all(json.loads(json.dumps(app("web", 2)))))
    Path("kustomization.yaml").write_text("resources: [app.yaml]\n")
    command = "-f . -n shop --fault rollout-restart --sweep-only --max-errors 0.1% --json"
    failed = chaos_run(f"{command} --report out")
    (finding,) = json.loads(failed.stdout)["findings"]
    assert (failed.exit_code, finding["object"]) == (1, "service/shop/web")
    again = chaos_run(finding["replay"].removeprefix("kube-actors chaos run"))
    assert finding["text"] in again.output
    Path("kustomization.yaml").write_text(
        "resources: [app.yaml]\npatches: [{path: out/remedies.yaml}]"
    )
    cured = chaos_run(command)
    assert cured.exit_code == 0, cured.output


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ("--max-errors lots", "a count or a share"),
        ("--set a=b", "no -f argument is a chart"),
        ("--config real.yaml", "needs --real-time"),
        ("--sweep-only --fault loss", "no single fault"),
        pytest.param(
            "--no-sweep --fault pod-kill --duration 2 --max-drain 1m",
            "no run had a drain",
            marks=pytest.mark.system,
        ),
    ],
)
def test_chaos_run_rejects_options_that_would_have_no_effect(flags, message, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("app.yaml").write_text(json.dumps(app("web")[0]))
    Path("real.yaml").write_text("runtime: process")
    result = chaos_run(f"-f app.yaml {flags}")
    assert (result.exit_code, message in result.output) == (2, True), result.output


@pytest.mark.system
def test_more_replicas_are_not_advised_for_a_service_that_selects_only_one_pod():
    manifests = app("db", 2, "StatefulSet")
    manifests[1]["spec"]["selector"] = {"statefulset.kubernetes.io/pod-name": "db-0"}
    row = verdict(plan_of(manifests, faults.RolloutRestart("statefulset/default/db")))["db"]
    assert (diagnosis_of(row).cause, row.advice) == (kinds.SingleEndpoint(2), "")


@pytest.mark.system
def test_killing_a_bare_pod_fails_the_run_only_if_the_users_own_schedule_asked_for_it():
    pod = {"apiVersion": "v1", "kind": "Pod", **app("web")[0]["spec"]["template"]}
    plan = plan_of(
        [pod | {"metadata": {"name": "web"}}], faults.PodKill("pod/web"), faults=["pod-kill"]
    )
    assert chaos.run_once(plan, 0).violation.object == "pod/default/web"
    (row,) = chaos.worst_rows(list(chaos.run_sweep(plan, 0)))
    assert (row.result.violation, row.weakness.is_single_replica) == (None, True)
    assert "no replacement" in diagnosis_of(row).waits


@pytest.mark.system
@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("open('f', 'w').write('1'); os.stat('f')", []),
        (
            "sqlite3.connect('db').execute('create table if not exists t (x)')",
            ["power cut loses nothing of db:"],
        ),
        (
            "sqlite3.connect('db').execute('create table if not exists t (x)'); os.stat('db');"
            "socket.socket().setsockopt(6, socket.TCP_CORK, 1)",
            ["TCP_CORK", "power cut loses nothing of db:"],
        ),
    ],
    ids=["simulated", "sqlite", "seen-by-python"],
)
def test_a_pod_that_uses_a_feature_that_is_not_simulated_gets_a_warning(code, expected, tmp_path):
    code = f"import os, socket, sqlite3, time; os.chdir('/data'); {code}; time.sleep(1e6)"
    container = {
        "command": ["python", "-c", code],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    pod = {"nodeName": "node-1", "volumes": [{"name": "data", "emptyDir": {}}]}
    manifests, images = (
        app("db", 1, container=container, pod=pod)[:1],
        {"db": PythonImage(tmp_path)},
    )
    plan = plan_of(manifests, faults.Kill("node/node-1"), 2, cluster={"images": images})
    warnings = [
        text
        for text in chaos.run_once(evolve(plan, recover_s=15), 0).warnings
        if "namespace" not in text
    ]
    assert len(warnings) == len(expected), warnings
    assert all(part in text for part, text in zip(expected, warnings, strict=True))
