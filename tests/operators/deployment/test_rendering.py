"""A chart renders as it would against a cluster."""

import os
from pathlib import Path

import pytest

from kube_actors.campaign.charts import render
from kube_actors.operators import read_deployment
from tests.support.programs import HELM

TEMPLATE = """
apiVersion: policy/{{ ternary "v1beta1" "v1" (.Capabilities.APIVersions.Has "policy/v1beta1") }}
kind: PodDisruptionBudget
metadata: {name: "{{ .Release.Namespace }}-{{ .Capabilities.KubeVersion.Minor }}"}
spec: {maxUnavailable: 1}
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, annotations: {helm.sh/hook: "pre-install, pre-upgrade"}}
"""


@pytest.mark.system("helm")
def test_a_chart_is_rendered_with_current_api_versions_and_warns_that_its_hook_is_not_run(
    tmp_path, monkeypatch
):
    monkeypatch.setenv("PATH", str(Path(HELM).parent), prepend=os.pathsep)
    (tmp_path / "templates").mkdir()
    (tmp_path / "Chart.yaml").write_text("{apiVersion: v2, name: shop, version: 1.0.0}")
    (tmp_path / "templates" / "all.yaml").write_text(TEMPLATE)
    warnings = []
    (budget,) = render(tmp_path, namespace="shop", warn=warnings.append)
    assert (budget["apiVersion"], budget["metadata"]["name"]) == ("policy/v1", "shop-37")
    assert warnings == ["the hook job/migrate does not run"]


CRD = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: monitors.example.com}
spec: {group: example.com, names: {kind: Monitor}, versions: [{name: v1, served: true}]}
"""
SEES = """
apiVersion: v1
kind: ConfigMap
metadata: {name: sees-{{ .Capabilities.APIVersions.Has "example.com/v1" }}}
"""


@pytest.mark.system("helm")
@pytest.mark.usefixtures("helm")
@pytest.mark.parametrize("enabled", ["true", "false"])
def test_only_the_crds_of_an_enabled_subchart_count_as_installed(enabled, tmp_path):
    files = {
        "Chart.yaml": "{apiVersion: v2, name: shop, version: 1.0.0, "
        "dependencies: [{name: sub, version: 1.0.0, condition: sub.enabled}]}",
        "templates/sees.yaml": SEES,
        "charts/sub/Chart.yaml": "{apiVersion: v2, name: sub, version: 1.0.0}",
        "charts/sub/crds/monitor.yaml": CRD,
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    objects = render(tmp_path, settings=[f"sub.enabled={enabled}"])
    assert objects[-1]["metadata"]["name"] == f"sees-{enabled}"


CAPABILITIES = """
apiVersion: v1
kind: ConfigMap
metadata: {name: "{{ .Capabilities.KubeVersion.Version }}"}
data: {has: "{{ .Capabilities.APIVersions.Has "resource.k8s.io/v1/DeviceTaintRule" }}"}
"""


@pytest.mark.system("helm")
@pytest.mark.parametrize(("version", "has_kind"), [("v1.35.2", "false"), ("v1.37.0", "true")])
def test_a_chart_sees_the_chosen_version_and_its_kinds(tmp_path, monkeypatch, version, has_kind):
    monkeypatch.setenv("PATH", str(Path(HELM).parent), prepend=os.pathsep)
    (tmp_path / "templates").mkdir()
    (tmp_path / "Chart.yaml").write_text("{apiVersion: v2, name: shop, version: 1.0.0}")
    (tmp_path / "templates" / "all.yaml").write_text(CAPABILITIES)
    (found,) = read_deployment(tmp_path, kubernetes_version=version).objects[-1:]
    assert (found["metadata"]["name"], found["data"]["has"]) == (version, has_kind)
