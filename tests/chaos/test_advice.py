"""The commands that a chaos test suggests repeat the same experiment."""

import json
import re
import shlex
import subprocess

import pytest
from click.testing import CliRunner

from kube_actors.cli import main
from tests.chaos.test_verdict import app
from tests.fork_server import offline_module


def write(path, value):
    path.write_text(json.dumps(value), encoding="utf-8")
    return path


def manifests(tmp_path, items):
    return write(tmp_path / "app.json", {"apiVersion": "v1", "kind": "List", "items": items})


@pytest.mark.system
def test_rerunning_in_real_time_as_advised_injects_the_same_fault_and_finds_the_same_outage(
    tmp_path,
):
    fault = {"at_s": 1, "for_s": 5, "fault": "partition", "targets": ["pod[app=web]"]}
    schedule = write(tmp_path / "faults.json", {"format": 1, "faults": [fault]})
    words = f"chaos run -f {manifests(tmp_path, app('web'))} --schedule {schedule} --skip-idle"
    words += " --masters 1 --nodes 1 --repeats 0 --no-remedies --max-outage 2s --json"

    def run(command):
        argv = [*offline_module("kube_actors"), *shlex.split(command)]
        done = subprocess.run(argv, capture_output=True, text=True, check=False)
        assert done.returncode == 1, done.stderr
        result = json.loads(done.stdout)
        return result, "\n".join(result["notes"])

    skipped, notes = run(words)
    (flag,) = re.findall(r"repeat this command with (\S+)", notes)
    real, notes = run(f"{words} {flag}")
    assert real["injected"] == skipped["injected"] == {"partition": 1}
    assert [found["property"] for found in real["findings"]] == ["max-outage"]
    assert flag in real["findings"][0]["replay"]
    assert "repeat this command" not in notes


@pytest.mark.parametrize(
    ("flags", "message"),
    [("--no-jumps", "add --skip-idle"), ("--schedule {paused}", "no fault would be injected")],
)
def test_options_that_cannot_take_effect_exit_with_a_usage_error(flags, message, tmp_path):
    paused = {
        "apiVersion": "chaos-mesh.org/v1alpha1",
        "kind": "PodChaos",
        "metadata": {"name": "a", "annotations": {"experiment.chaos-mesh.org/pause": "true"}},
        "spec": {"action": "pod-kill", "mode": "all", "selector": {"namespaces": ["default"]}},
    }
    flags = flags.format(paused=write(tmp_path / "paused.json", paused))
    words = ["chaos", "run", "-f", str(manifests(tmp_path, app("web"))), *flags.split()]
    result = CliRunner().invoke(main, words)
    assert (result.exit_code, message in result.output) == (2, True), result.output
