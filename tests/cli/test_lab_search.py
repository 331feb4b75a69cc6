"""``lab explore`` and ``lab step``: output, exit codes and usage errors."""

import shlex
import signal
import subprocess
import sys
from pathlib import Path

import httpx
import pytest
from click.testing import CliRunner

from kube_actors.cli.lab import lab
from kube_actors.lab import Trace


def run(command: str) -> tuple[int, str]:
    result = CliRunner().invoke(lab, shlex.split(command), catch_exceptions=False)
    return result.exit_code, result.output


@pytest.mark.parametrize(
    ("command", "code", "text"),
    [
        ("explore two-phase-commit --nodes 3", 0, "complete: 288 states"),
        ("explore two-phase-commit --max-states 9", 2, "incomplete, because the limit of 9 states"),
        ("explore two-phase-commit --max-seconds 0", 2, "sometimes all_commit: not reached so far"),
        ("explore raft --timeouts 0", 2, "sometimes request_completes: never reached"),
        ("explore two-phase-commit --crashes 1", 2, "takes no bounds"),
        ("explore abd --nodes 1 --max-states 40 --walks 2 --deepen", 0, "completed bounds: "),
        ("explore abd --nodes 1 --max-states 40 --walks 0", 0, "complete only within timeouts"),
        ("explore abd --time 0", 2, "incomplete, because the limit of 0 seconds"),
        ("explore abd --walks 2", 0, "2 random walks"),
        ("explore abd --walks 99999 --time 0.2", 2, "not tested: the search is incomplete"),
        ("explore abd --clients 0", 2, "clients must be at least 1"),
        ("step abd --shrink", 2, "nothing to shrink"),
        ("explore nothing", 2, "two-phase-commit"),
        ("explore raft --mutant nothing", 2, "votes twice in a term"),
        ("explore abd --mutant 'votes for any log'", 2, "abd is not Raft"),
        ("explore raft --option pre_vote=3", 2, "option pre_vote"),
        ("step", 2, "name a protocol"),
        ("step --trace absent.json", 2, "absent.json"),
        ("step --trace absent.json --nodes 5", 2, "--nodes cannot be used with --trace"),
        ("step raft --port 70000", 2, "cannot listen on port 70000"),
    ],
)
def test_output_and_exit_code(command: str, code: int, text: str) -> None:
    found, output = run(command)
    assert text in output
    assert found == code


@pytest.mark.parametrize("name", ["found.json", "no/such/folder.json"])
def test_a_counterexample_opens_with_the_printed_command(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    code, output = run(f"explore two-phase-commit/commits-on-majority --trace {tmp_path / name}")
    assert (code, "consistent is violated in 7 steps" in output) == (1, True)
    code, output = run(output.partition("kube-actors lab ")[2] + " --print")
    assert (code, "step 7 violates consistent" in output) == (1, True)


@pytest.mark.system
def test_seeded_finding_is_saved_with_few_steps(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(
        "from kube_actors.lab import Node\n"
        "class Forgetful(Node):\n"
        "    def on_request(self, out, request): out.reply(request.id)\n"
    )
    run(f"run {tmp_path}/mine.py:Forgetful --seed 0 --faults none --report {tmp_path}")
    short, full = (Trace.read(tmp_path / f"seed-0.trace.{end}") for end in ("json", "full.json"))
    assert [step.split()[0] for step in short.steps] == ["write", "read"]
    assert len(full.steps) > 2


@pytest.mark.system
def test_step_serves_the_page_until_it_is_interrupted() -> None:
    # A test run in the background would pass on that SIGINT is ignored.
    program = (
        "import runpy, signal; signal.signal(signal.SIGINT, signal.default_int_handler); "
        "runpy.run_module('kube_actors', run_name='__main__')"
    )
    command = [sys.executable, "-c", program, "lab", "step", "abd", "--nodes", "2"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            address, token = process.stdout.readline().split()[1].split("#")
            headers = {"Authorization": f"Bearer {token}"}
            view = httpx.post(f"{address}view", headers=headers, trust_env=False, timeout=120)
        finally:
            process.send_signal(signal.SIGINT)
    assert len(view.json()["nodes"]) == 2
    assert process.returncode == 0
