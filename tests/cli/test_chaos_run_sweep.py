"""Which commands of ``chaos run`` begin with the sweep, and how the sweep ends."""

import json

import pytest
from click.testing import CliRunner

from kube_actors.chaos.search import campaign
from kube_actors.cli import main
from tests.chaos.test_verdict import app, chaos_run


@pytest.mark.parametrize(
    ("flags", "first", "has_note"),
    [
        ("--seeds 0..1 --duration 20", "seeds", True),
        ("--seeds 0..0 --duration 20 --fault kill", "seeds", True),
        ("--seeds 0..1 --duration 20 --no-sweep", "seeds", False),
        ("--seeds 0..1 --duration 20 --real-time", "seeds", False),
        ("--seeds 0..1 --duration 20 --sweep", "sweep", False),
        ("--seeds 0..0 --duration 20 --sweep-only", "sweep", False),
        ("--seeds 0..1 --duration 20 --max-outage 0", "sweep", False),
        ("--seeds 0..1 --duration 20 --max-drain 1m", "sweep", False),
        ("--runs 2 --duration 20", "sweep", False),
        ("--seeds 0..1", "sweep", False),
        ("--real-time", "seeds", False),
        ("", "sweep", False),
    ],
)
def test_named_seeds_with_a_duration_replace_the_sweep(
    flags, first, has_note, tmp_path, monkeypatch
):
    def stop_at(part):
        def run(*_, **__):
            raise ValueError(f"began with the {part}")

        return run

    for part in ("sweep", "seeds"):
        monkeypatch.setattr(campaign, f"run_{part}", stop_at(part))
    path = tmp_path / "app.yaml"
    path.write_text("{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}")
    output = CliRunner().invoke(main, ["chaos", "run", "-f", str(path), *flags.split()]).output
    assert f"began with the {first}" in output
    assert ("add --sweep" in output) == has_note


@pytest.fixture
def web(tmp_path):
    path = tmp_path / "app.yaml"
    path.write_text("\n---\n".join(map(json.dumps, app("web", 2))))
    return f"-f {path} --nodes 2 --jobs 1 --no-remedies"


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        ("rollout-restrat", "restrat is not a fault or group; did you mean 'rollout-restart'?"),
        ("pause", "--fault pause is not in this application's sweep, which has drain, kill, "),
    ],
)
def test_an_empty_sweep_names_the_fault_that_was_asked_for(fault, reason, web):
    result = chaos_run(f"{web} --sweep-only --fault {fault}")
    assert (result.exit_code, reason in result.output) == (2, True), result.output


@pytest.mark.parametrize(
    ("flags", "left_out"),
    [
        ("--fault pod-kill --sweep-only", ""),
        ("--fault drain --sweep-only", "each fault had been tried"),
        ("--fault pod-kill", "any random combination"),
    ],
)
def test_the_verdict_says_stopped_early_only_if_the_time_limit_skipped_a_run(
    flags, left_out, web, tmp_path
):
    output = chaos_run(f"{web} {flags} --time 0.001s --report {tmp_path}/out").output
    assert (f"limit was reached before {left_out}" in output) == bool(left_out)
    assert ("stopped early" in output) == bool(left_out)
    cases = (tmp_path / "out/junit.xml").read_text()
    assert ("<error" in cases, "<skipped" in cases) == ("each" in left_out, "any" in left_out)
