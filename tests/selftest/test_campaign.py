"""Campaigns in worker processes keep their findings when a seed crashes or hangs."""

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from attrs import evolve
from click.testing import CliRunner, Result

from kube_actors.campaign import parse_seeds
from kube_actors.cli.command import main
from kube_actors.faults import Evidence
from kube_actors.selftest import Campaign, Variant, run_campaign

BROKEN = "tests.selftest.broken_scenarios"
ROOT = Path(__file__).parents[2]


def campaign(*scenarios: str, seeds: str = "0..9", **options: object) -> Campaign:
    chosen = parse_seeds(seeds)
    return run_campaign(
        scenarios,
        chosen,
        clock=time.monotonic,
        modules=(BROKEN,),
        **options,  # type: ignore[arg-type]
    )


@pytest.mark.system
@pytest.mark.real_time
def test_a_seed_that_raises_or_dies_is_a_finding_and_one_that_hangs_is_given_up() -> None:
    result = campaign("broken", jobs=2, limit_s=6.0, shrink_s=0)
    assert result.seeds == 10
    assert [(run.seed, run.findings[0].property, run.findings[0].text) for run in result.found] == [
        (3, "crash", "RuntimeError: this seed is not liked"),
        (5, "crash", "the process that ran it died with code 9"),
    ]
    assert [run.seed for run in result.timed_out] == [7]


@pytest.mark.system
@pytest.mark.real_time
def test_campaign_result_is_independent_of_the_worker_count() -> None:
    one_worker, two_workers = (
        campaign("careless", "raft-3", seeds="0..3", jobs=jobs, shrink_s=0) for jobs in (1, 2)
    )
    assert one_worker.found
    assert (one_worker.found, one_worker.digest, one_worker.steps) == (
        two_workers.found,
        two_workers.digest,
        two_workers.steps,
    )


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("x", "neither a seed nor a range"),
        ("9..3", "runs backwards"),
        ("-4", "not be negative"),
        ("0..1" + "0" * 30, "limit is 1,000,000,000,000"),
    ],
)
def test_a_bad_range_of_seeds_is_rejected(text: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        parse_seeds(text)
    assert list(parse_seeds("3..5")) == [3, 4, 5]
    assert list(parse_seeds("7")) == [7]


def command(*arguments: str) -> Result:
    return CliRunner().invoke(main, ["sim", *arguments])


@pytest.mark.system
@pytest.mark.real_time
def test_a_campaign_prints_findings_the_shortest_schedule_and_the_command(tmp_path: Path) -> None:
    result = command(
        "run",
        "--seeds=0..2",
        "--scenario=careless",
        f"--import={BROKEN}",
        "--shrink-time=2",
        f"--report={tmp_path}",
    )
    assert result.exit_code == 1, result.stderr
    assert "persist before send" in result.stdout
    assert "faults, " in result.stdout
    assert f"kube-actors sim replay 1 --scenario careless --import {BROKEN}" in result.stdout
    names = sorted(path.name for path in tmp_path.iterdir())
    assert "report.html" in names
    squares = (tmp_path / "report.html").read_text().count('title="seed ')
    assert squares == 3, "those that held as well, or one of a thousand looks like all"
    assert {"careless-1.html", "careless-1.schedule", "careless-1.trace.json"} <= {*names}
    summary = json.loads((tmp_path / "campaign.json").read_text())
    assert summary["runs"] == {"careless": 3}
    assert summary["found"][0]["property"] == "persist before send"
    assert summary["events"]["leader elected"] > 0
    assert f"{summary['events']['leader elected']:>9} leader elected\n" in result.stdout
    never = [name for name, count in summary["events"].items() if not count]
    assert never
    assert f"never {', '.join(never)}\n" in result.stdout
    replay = command(
        "replay",
        "1",
        "--scenario=careless",
        f"--import={BROKEN}",
        f"--schedule={tmp_path / 'careless-1.schedule'}",
    )
    assert replay.exit_code == 1
    assert "persist before send" in replay.stdout


@pytest.mark.system
@pytest.mark.real_time
def test_ctrl_c_prints_what_was_found_so_far() -> None:
    options = ["--scenario=broken", f"--import={BROKEN}", "--limit=50"]
    process = subprocess.Popen(
        [sys.executable, "-m", "kube_actors", "sim", "run", "--seeds=4..99999", *options],
        cwd=ROOT,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        env={**os.environ, "PYTHONUNBUFFERED": "1"},
    )
    assert process.stdout is not None
    first_line = process.stdout.readline()  # seed 7 hangs, so the campaign cannot have ended
    process.send_signal(signal.SIGINT)
    out, err = process.communicate(timeout=120)
    assert process.returncode == 130
    assert "seed 5: crash" in first_line
    assert "results so far" in err
    assert f"kube-actors sim replay 5 --scenario broken --import {BROKEN}" in out
    assert " of 99996 seeds, 1 with findings" in out


def test_sim_list_verbs_shows_the_faults() -> None:
    output = command("list", "--verbs").stdout
    assert "raft-crossing" in output
    assert "disk-loss" in output


def test_replay_prints_the_faults_that_the_budget_skipped(tmp_path: Path) -> None:
    lines = [
        f'{{"at_s": 1.{member}, "verb": "rot", "targets": ["{member}"], "amount": 0.5}}\n'
        for member in (1, 2, 3, 4)
    ]
    schedule = tmp_path / "rot"
    schedule.write_text("".join(lines))
    result = command("replay", "3", "--scenario=raft-storage", f"--schedule={schedule}")
    assert result.exit_code == 0
    assert "withheld at 1.300 s: member 3 is not damaged: without it something" in result.stdout
    assert "withheld at 1.400 s: member 4 is not damaged" in result.stdout
    assert "member 2" not in result.stdout


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["run", "--scenario=nowhere"], "there is no scenario 'nowhere'"),
        (["run", "--seeds=5..1"], "--seeds: '5..1' runs backwards"),
        (["replay", "1", "--scenario=nowhere"], "there is no scenario 'nowhere'"),
        (["shrink", "1"], "violates no invariant: nothing to shrink"),
        (["replay", "1", "--schedule=SCHEDULE"], 'line 2: unknown field "when"'),
        (["replay", "1", "--schedule=IMPOSSIBLE"], "IMPOSSIBLE, line 3: crash: there is no '77'"),
        (["replay", "1", "--report=SCHEDULE/x.html"], "SCHEDULE/x.html cannot be written: "),
        (["replay", "1", "--trace=SCHEDULE/x.json"], "SCHEDULE/x.json cannot be written: "),
        (["run", "--seed=0", "--report=SCHEDULE/x"], "SCHEDULE/x cannot be written"),
        (["shrink", "5", "--out=SCHEDULE/x"], "SCHEDULE/x cannot be written"),
        (["list", "--import=tests.no_such_module"], "No module named 'tests.no_such_module'"),
        (["list", "--import=tests.selftest.unimportable"], "unimportable.py, line 3)"),
    ],
)
def test_usage_error_is_one_line_with_exit_code_2(
    arguments: list[str], message: str, tmp_path: Path
) -> None:
    (tmp_path / "SCHEDULE").write_text('{"at_s": 0, "verb": "lose"}\n{"when": 1}\n')
    (tmp_path / "IMPOSSIBLE").write_text(
        '# mine\n{"at_s": 2, "verb": "lose", "until_s": 3}\n'
        '{"at_s": 0, "verb": "crash", "targets": ["77"]}\n'
    )
    for name in ("SCHEDULE", "IMPOSSIBLE"):
        arguments = [part.replace(name, str(tmp_path / name)) for part in arguments]
    result = command(*arguments)
    assert result.exit_code == 2
    assert len(result.stderr.splitlines()) == 1
    assert message in result.stderr


@pytest.mark.parametrize("verb", ["replay", "shrink"])
def test_replay_and_shrink_report_an_exception_as_a_crash_finding(verb: str) -> None:
    result = command(verb, "3", "--scenario=broken", f"--import={BROKEN}")
    assert result.exit_code == 1
    assert "crash: RuntimeError: this seed is not liked" in result.stdout


@pytest.mark.real_time
def test_a_scenario_named_twice_is_run_once() -> None:
    result = command("run", "--seed=0", "--scenario=raft-3", "--scenario=raft-3")
    assert "1 of 1 seeds" in result.stdout


@pytest.mark.system
@pytest.mark.real_time
def test_seeds_that_the_time_limit_left_out_were_not_tested() -> None:
    result = command("run", "--runs=50", "--scenario=raft-3", "--time=1ms", "--json")
    assert (result.exit_code, "of 50 seeds" in json.loads(result.stdout)["untested"][0]) == (
        2,
        True,
    )


@pytest.mark.parametrize("change", [{"is_undecided": True}, {"evidence": Evidence()}])
def test_an_undecided_history_or_a_fault_that_was_not_injected_is_no_pass(
    change: dict[str, object], monkeypatch: pytest.MonkeyPatch
) -> None:
    (done := Campaign()).record(evolve(Variant.find("raft-3", ["pause"]).run(0), **change))
    monkeypatch.setattr("kube_actors.selftest.run_campaign", lambda *_, **__: done)
    result = command("run", "--seed=0", "--scenario=raft-3", "--fault=pause")
    assert (result.exit_code, result.stdout.count("not tested: ")) == (2, 1)


@pytest.mark.system
@pytest.mark.real_time
def test_the_search_goes_on_past_an_accepted_finding_to_another(tmp_path: Path) -> None:
    words = ["run", "--scenario=broken", f"--import={BROKEN}", "--shrink-time=0", "--json"]
    words += ["--findings-max=1", f"--accepted={tmp_path / 'known'}"]
    assert command(*words, "--seed=3", "--update-accepted").exit_code == 1
    assert command(*words, "--seeds=3..4").exit_code == 0
    data = json.loads(command(*words, "--seeds=3..5").stdout)
    assert [data[key][0]["seed"] for key in ("accepted", "findings")] == [3, 5]


@pytest.mark.system
@pytest.mark.real_time
@pytest.mark.parametrize("others", [[], ["--scenario=raft-3"]])
def test_a_scenario_whose_runs_an_accepted_crash_ends_was_not_tested(
    others: list[str], tmp_path: Path
) -> None:
    words = ["run", "--scenario=broken", f"--import={BROKEN}", "--shrink-time=0", "--seed=3"]
    words += ["--jobs=1", f"--accepted={tmp_path / 'known'}"]
    assert command(*words, "--update-accepted").exit_code == 1
    result = command(*words, *others)
    assert (result.exit_code, "ended 1 of 1 runs of broken" in result.stdout) == (2, True)


@pytest.mark.system
@pytest.mark.real_time
def test_a_run_that_reaches_the_limit_was_not_tested() -> None:
    result = command(
        "run", "--scenario=broken", f"--import={BROKEN}", "--seed=7", "--limit=1ms", "--json"
    )
    data = json.loads(result.stdout)
    assert (result.exit_code, data["findings"]) == (2, [])
    assert "0 of 1 seeds passed" in data["headline"]
    assert "sim replay 7 --scenario broken" in data["untested"][0]


@pytest.mark.system
@pytest.mark.real_time
def test_runs_that_an_accepted_invariant_ends_were_not_tested(tmp_path: Path) -> None:
    words = ["run", "--scenario=careless", f"--import={BROKEN}", "--shrink-time=0", "--runs=3"]
    words += ["--jobs=1", f"--accepted={tmp_path / 'known'}"]
    assert command(*words, "--update-accepted").exit_code == 1
    result = command(*words)
    assert (result.exit_code, "an accepted finding ended" in result.stdout) == (2, True)
