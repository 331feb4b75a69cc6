"""Helm's own starter chart lives a whole life: installed, upgraded, tested, rolled back, gone."""

import subprocess
from pathlib import Path

import pytest

from tests.kubectl.conftest import Kubectl
from tests.support.programs import HELM

pytestmark = [
    pytest.mark.real_time,
    pytest.mark.system("kubectl", "helm"),
]

MIGRATION = """
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-migrate
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers:
      - {name: migrate, image: any, command: [echo, "release {{ .Release.Revision }}"]}
"""
SETTINGS = ("image.repository=kube-actors/web", "image.tag=1", "service.port=8080")


class Helm:
    """Runs the real helm in one namespace, on a chart that it has made itself."""

    def __init__(self, kubectl: Kubectl, directory: Path) -> None:
        self._kubectl = kubectl
        self._directory = directory
        self("create", "demo")
        templates = directory / "demo" / "templates"
        (templates / "migrate.yaml").write_text(MIGRATION)
        # A name would need cluster DNS.
        probe = templates / "tests" / "test-connection.yaml"
        named = '{{ include "demo.fullname" . }}:'
        assert named in probe.read_text()
        probe.write_text(probe.read_text().replace(named, "$(SHOP_DEMO_SERVICE_HOST):"))

    def __call__(self, *args: str) -> str:
        """Run to success and return stdout."""
        done = subprocess.run(
            [str(HELM), "--namespace", self._kubectl.namespace, *args],
            cwd=self._directory,
            env=self._kubectl.environment,
            capture_output=True,
            text=True,
            timeout=150,
            check=False,
        )
        assert done.returncode == 0, f"helm {' '.join(args)}: {done.stdout}{done.stderr}"
        return done.stdout

    def release(self, verb: str, *settings: str) -> str:
        """Install or upgrade the release ``shop``, and wait until all of it is ready."""
        given = [part for each in (*SETTINGS, *settings) for part in ("--set", each)]
        return self(verb, "shop", "./demo", "--wait", "--timeout=120s", *given)


def test_a_chart_is_installed_upgraded_tested_rolled_back_and_gone(
    kubectl: Kubectl, tmp_path: Path
) -> None:
    helm = Helm(kubectl, tmp_path)
    ready = ("get", "deployment", "shop-demo", "-o", "jsonpath={.status.readyReplicas}")
    assert "STATUS: deployed" in helm.release("install")
    assert kubectl("logs", "job/shop-migrate") == "release 1\n"
    helm.release("upgrade", "replicaCount=2")
    assert (kubectl("logs", "job/shop-migrate"), kubectl(*ready)) == ("release 2\n", "2")
    tested = helm("test", "shop", "--logs")
    assert "Phase:          Succeeded" in tested
    assert "200 OK" in tested
    helm("rollback", "shop", "1", "--wait")
    assert kubectl(*ready) == "1"
    managers = kubectl("get", "service", "shop-demo", "-o", "json", "--show-managed-fields")
    assert '"operation": "Apply"' in managers
    helm("uninstall", "shop", "--wait")
    assert "shop" not in kubectl("get", "deployments,services,serviceaccounts,secrets")
