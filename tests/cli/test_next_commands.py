"""The command on the last line of ``chaos run`` runs as it is printed."""

import json
import os
import shlex
import tempfile
from pathlib import Path

import pytest
from click.testing import CliRunner

from kube_actors.cli import main
from tests.chaos.test_verdict import SLEEP, app

FLAGS = "--masters 1 --nodes 1 --jobs 1 --fault pod-kill --sweep-only --no-remedies"


@pytest.fixture
def temporary(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (directory := tmp_path / "temporary").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(directory))
    return directory


def manifests(labels):
    objects = json.loads(json.dumps(app("web")))
    objects[0]["spec"]["template"]["metadata"]["labels"] |= labels
    return "\n---\n".join(map(json.dumps, objects))


def type_in(command, piped=None):
    """Run a command line, which may begin with ``echo TEXT |``."""
    words = shlex.split(command)
    if words[0] == "echo":
        piped, words = words[1], words[3:]
    return CliRunner().invoke(main, words[1:], input=piped)


@pytest.mark.linux("/dev/fd")
@pytest.mark.parametrize("source", ["-", "/dev/fd/{}"])
def test_the_commands_after_piped_input_run_as_printed(source, temporary):
    text = manifests({f"app.kubernetes.io/label-{number}": "value" for number in range(8)})
    read_end, write_end = os.pipe()
    os.write(write_end, text.encode())
    os.close(write_end)
    first = type_in(f"kube-actors chaos run -f {source.format(read_end)} {FLAGS}", text)
    os.close(read_end)
    assert (first.exit_code, "--max-outage" in first.output.splitlines()[-1]) == (0, True)
    limited = type_in(first.output.splitlines()[-1])
    assert limited.exit_code == 1, limited.output
    assert "app.kubernetes.io" not in limited.output
    replayed = type_in(limited.output.splitlines()[-1])
    assert (replayed.exit_code, "FAILED max-outage" in replayed.output) == (1, True)


def test_a_replay_with_its_schedule_in_a_pipe_has_a_copy_of_the_piped_manifests(temporary):
    failed = type_in(f"kube-actors chaos run -f - {FLAGS} --max-errors 0", manifests({}))
    replayed = type_in(failed.output.splitlines()[-1])
    assert (replayed.exit_code, "FAILED max-errors" in replayed.output) == (1, True)
    assert len(list(temporary.glob("*/*"))) == 1


def test_piped_input_that_no_command_needs_is_not_kept(temporary: Path):
    result = type_in("kube-actors chaos run -f -", "kind: [")
    assert (result.exit_code, "<stdin>" in result.output) == (2, True)
    assert list(temporary.iterdir()) == []


@pytest.mark.parametrize(
    ("given", "advised"),
    [
        ("--max-errors 0", "--max-outage 60s"),
        ("--max-outage 0s", "--max-outage 60s"),
        ("--max-errors 1% --max-outage 2m", "--max-outage 120s"),
        ("", ""),
    ],
)
def test_the_advice_to_try_all_faults_drops_limits_that_a_dead_node_must_exceed(
    given, advised, temporary
):
    Path("app.yaml").write_text("\n---\n".join(map(json.dumps, app("web", 2, container=SLEEP))))
    command = "kube-actors chaos run -f app.yaml --masters 1"
    passed = type_in(f"{command} --fault rollout-restart --sweep-only {given}")
    assert passed.output.splitlines()[-1].strip() == f"{command} {advised}".strip()
