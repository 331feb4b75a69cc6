"""A chart renders as it would against a cluster."""

import os
from pathlib import Path

import pytest

from kube_actors.operators.deployment import render
from tests.programs import HELM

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
def test_a_chart_sees_no_removed_version_and_its_hook_is_named(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(Path(HELM).parent), prepend=os.pathsep)
    (tmp_path / "templates").mkdir()
    (tmp_path / "Chart.yaml").write_text("{apiVersion: v2, name: shop, version: 1.0.0}")
    (tmp_path / "templates" / "all.yaml").write_text(TEMPLATE)
    warnings = []
    (budget,) = render(tmp_path, namespace="shop", warn=warnings.append)
    assert (budget["apiVersion"], budget["metadata"]["name"]) == ("policy/v1", "shop-36")
    assert warnings == ["the hook job/migrate does not run"]
