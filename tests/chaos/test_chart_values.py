"""A remedy for a chart is given as the values with which the real Helm renders it."""

import json
import os
import shutil
from pathlib import Path

import pytest

from kube_actors import chaos
from kube_actors.chaos.judge.findings import RunVerdict
from kube_actors.chaos.plan import Workload
from kube_actors.chaos.record import Record
from kube_actors.chaos.report import remedies
from kube_actors.chaos.report.weaknesses import Weakness
from tests.chaos.test_verdict import app
from tests.support.programs import HELM

pytestmark = pytest.mark.system("helm")
DEPLOYMENT = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: NAME}
spec:
  replicas: {{ .Values.COUNT }}
  strategy: {{ toJson .Values.deploymentStrategy }}
  template:
    spec:
      containers: [{name: main, lifecycle: {{ toJson .Values.lifecycleHooks }} }]
      topologySpreadConstraints: {{ toJson .Values.topologySpreadConstraints }}
"""
ROLLING = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1}}
VALUES = {"deploymentStrategy": ROLLING, "lifecycleHooks": {}, "topologySpreadConstraints": []}


def write_chart(path, counts, values):
    (path / "templates").mkdir(parents=True)
    (path / "Chart.yaml").write_text(f"apiVersion: v2\nname: {path.name}\nversion: 1.0.0\n")
    (path / "values.yaml").write_text(json.dumps(values))
    for name, count in counts.items():
        text = DEPLOYMENT.replace("NAME", name).replace("COUNT", count)
        (path / "templates" / f"{name}.yaml").write_text(text)


@pytest.fixture
def chart(tmp_path, monkeypatch):
    """The value `replicas` has no effect, and `shared.replicas` sets two workloads."""
    monkeypatch.setenv("PATH", str(Path(HELM).parent), prepend=os.pathsep)
    write_chart(
        tmp_path / "shop", {"web": "replicaCount"}, VALUES | {"replicas": 1, "replicaCount": 1}
    )
    counts = {"db": "primary.replicas", "a": "shared.replicas", "b": "shared.replicas"}
    values = VALUES | {"primary": {"replicas": 1}, "shared": {"replicas": 1}}
    write_chart(tmp_path / "shop/charts/store", counts, values)
    return tmp_path / "shop"


def advice(chart, name, remedy):
    obj = app(name, pod={"terminationGracePeriodSeconds": 30})[0]
    obj["metadata"]["namespace"] = "default"
    obj["spec"]["template"]["metadata"]["labels"] = {"app.kubernetes.io/name": name}
    weakness = Weakness(name, "outage", "", "", remedy(Workload(obj, [obj["spec"]["template"]])))
    plan = chaos.Plan([], charts=[chaos.Chart(chart, "shop", [], range(0))])
    (row,) = chaos.with_chart_values(
        plan, [chaos.Row(weakness, chaos.Result(Record(0), RunVerdict()), helps=True)]
    )
    return row.advice


@pytest.mark.parametrize(
    ("name", "remedy", "expected"),
    [
        ("web", remedies.add_replica, "--set replicaCount=2"),
        ("db", remedies.add_replica, "--set store.primary.replicas=2"),
        ("a", remedies.add_replica, "replicas: 2"),
        ("other", remedies.add_replica, "replicas: 2"),
        (
            "web",
            remedies.recreate,
            "--set deploymentStrategy.type=Recreate --set deploymentStrategy.rollingUpdate=null",
        ),
        ("web", remedies.sleep_before_stop, "--set lifecycleHooks.preStop.sleep.seconds=5"),
        ("web", remedies.probe_readiness, "add a readiness probe"),
    ],
)
def test_a_fix_is_suggested_as_helm_values_only_if_those_values_change_nothing_else(
    chart, name, remedy, expected
):
    assert advice(chart, name, remedy) == expected


def test_suggested_helm_values_escape_the_dots_in_label_keys(chart):
    archive = Path(shutil.make_archive(str(chart), "gztar", chart.parent, chart.name))
    found = advice(archive, "web", lambda workload: remedies.spread(workload, zones=False))
    assert r"[0].labelSelector.matchLabels.app\.kubernetes\.io/name=web" in found
