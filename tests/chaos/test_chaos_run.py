"""``chaos run`` passes a workload that recovers; it shrinks and replays one that fails."""

import shlex
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner

from kube_actors import faults
from kube_actors.chaos import Plan, run_seed
from kube_actors.cli import main
from kube_actors.client import read_manifest

APP = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}
"""
SCHEDULE = """
format: 1
faults:
- {at_s: 1, for_s: 2, fault: delay, targets: ["pod[app=web]"], delay_s: 0.01}
- {at_s: 4, fault: pod-kill, targets: ["1 of pod[app=web]"]}
"""


def test_a_failing_run_is_shrunk_and_the_printed_command_replays_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("app.yaml").write_text(APP)
    Path("faults.yaml").write_text(SCHEDULE)
    Path("always.yaml").write_text("{kind: Deployment, status: {readyReplicas: 2}}")
    words = shlex.split("chaos run -f app.yaml --masters 1 --nodes 1 --report out")
    words += ["--schedule", "faults.yaml"]
    passed = CliRunner().invoke(main, words)
    assert (passed.exit_code, "after 2 faults" in passed.output) == (0, True), passed.output
    assert "Ready replicas of deployment/default/web" in Path("out/report.html").read_text("utf-8")
    failed = CliRunner().invoke(main, [*words, "--always", "always.yaml"])
    assert failed.exit_code == 1
    assert [e.fault.name for e in faults.Schedule.read("out/seed-0.json").entries] == ["pod-kill"]
    assert ElementTree.parse("out/junit.xml").getroot().get("failures") == "1"
    account, _, rest = failed.output.partition("replay: kube-actors ")
    again = CliRunner().invoke(main, shlex.split(rest.splitlines()[0]))
    assert again.output.startswith(account)
    Path("faults.yaml").write_text(SCHEDULE.replace("1 of pod[app=web]", "pod[app=wbe]"))
    misspelt = CliRunner().invoke(main, words)
    assert (misspelt.exit_code, "could not be injected" in misspelt.output) == (2, True)


def test_an_expectation_that_looks_up_a_misspelt_resource_raises_an_error() -> None:
    def no_pod_failed(objects: Any) -> bool:
        return all(pod["status"]["phase"] != "Failed" for pod in objects["pod"])

    plan = Plan(read_manifest(APP), expect=[no_pod_failed], masters=1, nodes=1, duration_s=1)
    with pytest.raises(ValueError, match=r"no_pod_failed: .*pod"):
        run_seed(plan, 0)
