"""Each chaos example fails for its stated reason, and its fix passes the same command."""

import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from kube_actors.cli import main

pytestmark = pytest.mark.system

FOLDER = Path(__file__).parents[2] / "examples" / "chaos"
LINES = (FOLDER / "README.md").read_text("utf-8").splitlines()
COMMANDS = {line.split()[4].split("/")[0]: line for line in LINES if line.startswith("kube-")}
OUTPUT = {
    "zone-outage": "in one zone; tolerates 300 s remedy: spread over zones; with it: no outage",
    "drain-budget": "minAvailable: 2 of 2) remedy: maxUnavailable: 1; with it: it finishes",
    "rollout": "if it exits at SIGTERM remedy: add a preStop sleep; with it: no request fails",
    "slow-disk": "requests timed out",
    "clock-skew": "by lease/default/worker: Lease worker: .spec.holderIdentity is 'worker-1'",
    "partition": "requests timed out",
}


@pytest.mark.parametrize("name", COMMANDS | OUTPUT)
def test_the_broken_version_fails_and_the_fixed_one_passes(name, monkeypatch):
    monkeypatch.chdir(FOLDER)
    command = COMMANDS[name].removeprefix("kube-actors ") + " --masters 1 --no-shrink"
    if "--probe" in command:  # A program serves each of these requests.
        command += " --rate 2"
    broken = CliRunner().invoke(main, shlex.split(command))
    assert broken.exit_code == 1, broken.output
    assert OUTPUT[name] in " ".join(broken.output.split()), broken.output
    fixed = CliRunner().invoke(main, shlex.split(command.replace("broken", "fixed")))
    assert fixed.exit_code == 0, fixed.output
    assert "warning" not in fixed.output


def test_the_sweep_finds_the_bug_of_the_lease_without_a_schedule(monkeypatch):
    monkeypatch.chdir(FOLDER)
    command = COMMANDS["clock-skew"].replace("--schedule clock-skew/faults.yaml", "--sweep-only")
    result = CliRunner().invoke(main, [*shlex.split(command)[1:], "--fault=clock", "--masters=1"])
    assert OUTPUT["clock-skew"] in result.output
