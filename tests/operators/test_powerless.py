"""Operator tests where user namespaces have no capabilities: a fallback or exit 2, no finding."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.operators.test_real_pods import DEPLOYMENT, OPERATOR, READY, SITE
from tests.support.powerless import powerless

pytestmark = pytest.mark.system("unshare")

STAND_INS = "http: [{url: 'site/*', body: ready}]"
COMMAND = ("--operator", f"{sys.executable} {OPERATOR}")
VOLUME = """
        volumeMounts: [{name: data, mountPath: /operator-data}]
      volumes: [{name: data, emptyDir: {}}]
"""


def search(directory: Path, *options: str, as_user: bool, more: str = "") -> tuple[int, str]:
    files = {"deploy": DEPLOYMENT + more, "ready": READY, "stand-ins": STAND_INS}
    for name, text in files.items():
        (directory / f"{name}.yaml").write_text(text)
    command = [*powerless(as_user=as_user), sys.executable, "-m", "kube_actors", "test", *options]
    command += ["--from", "deploy.yaml", "--step", SITE % "a: b", "--expect", "ready.yaml"]
    command += ["--runs", "0", "--schedules", "1", "--no-cache", "--settle", "5", "--json"]
    done = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)
    output = done.stdout + done.stderr
    assert "Traceback" not in output
    # Outside the sandbox, a Python operator needs nothing that this machine lacks.
    assert ("(to fix it: " in output) == ("--sandbox" in options or "--python" not in options)
    return done.returncode, output


@pytest.mark.parametrize(
    ("operator", "as_user"), [(COMMAND, False), (("--python", str(OPERATOR)), True)]
)
def test_without_linux_namespaces_the_operator_still_reaches_the_api_and_mock_servers(
    tmp_path: Path, operator: tuple[str, str], as_user: bool
) -> None:
    options = (*operator, "--stand-ins", "stand-ins.yaml")
    code, output = search(tmp_path, *options, "--sandbox", as_user=as_user)
    assert (code, "there is no sandbox here" in output) == (2, True), output
    code, output = search(tmp_path, *options, as_user=as_user)
    assert code == 0, output
    assert ("it shares this machine's network" in output) == (operator == COMMAND)


def test_an_operator_failure_caused_by_unmountable_volumes_is_a_setup_error_not_a_finding(
    tmp_path: Path,
) -> None:
    code, output = search(tmp_path, *COMMAND, as_user=True, more=VOLUME)
    assert code == 2, output
    assert "this machine may be the cause: the pod's files are not mounted" in output


def test_without_namespaces_real_images_are_refused_with_a_remedy(tmp_path: Path) -> None:
    code, output = search(tmp_path, *COMMAND, "--runtime", "oci", as_user=False)
    assert code == 2
    assert "real images need mount and PID namespaces" in output
