"""The options, units and closing lines that the campaign commands share."""

import csv
import json
import shlex

import click
import pytest
from attrs import evolve
from click.testing import CliRunner

from kube_actors import faults, lab
from kube_actors.cli.campaign_options import campaign_options
from kube_actors.cli.command import main
from kube_actors.cli.parameters import Duration, Share


def invoke(line, command=main):
    return CliRunner().invoke(command, shlex.split(line.removeprefix("kube-actors")))


@pytest.mark.parametrize(
    ("line", "allows_no_runs", "seeds", "note"),
    [
        ("", False, [0, 1], ""),
        ("--seed 7 --seed 3", False, [7, 3], ""),
        ("--seed 7 --runs 2", False, [7, 8], ""),
        ("--seeds 2..3", True, [2, 3], ""),
        ("--seeds 3", False, "", "write --runs 3 for that many seeds"),
        ("--seeds 3", True, "", "write --runs 3 for that many seeds"),
        ("--runs 0", True, [], ""),
        ("--seeds 0..3 --runs 2", False, "", "cannot be combined"),
        ("--runs 0", False, "", "would check nothing"),
        ("--runs 1000000000", False, "", "not in the range"),
        ("--jobs 0", False, "", "not in the range"),
    ],
)
def test_the_options_choose_seeds_or_say_why_not(line, allows_no_runs, seeds, note):
    @click.command()
    @campaign_options(runs=2, allows_no_runs=allows_no_runs)
    def command(campaign):
        click.echo(list(campaign.seeds))

    result = invoke(line, command)
    assert result.stdout.strip() == str(seeds)
    assert note in result.stderr if note else not result.stderr


@pytest.mark.parametrize("command", ["sim run", "chaos run", "test", "lab run"])
def test_every_campaign_has_the_shared_options(command):
    shared = {"--seed", "--runs", "--seeds", "--time", "--jobs", "--fault", "--report", "--json"}
    assert shared <= set(invoke(f"{command} --help").stdout.split())


@pytest.mark.system
@pytest.mark.real_time
@pytest.mark.parametrize("command", ["sim run --scenario raft-3", "lab run abd --duration 2s"])
def test_a_pass_ends_with_its_evidence(command, tmp_path):
    result = invoke(f"{command} --time 1ms --fault pause --json --report {tmp_path}")
    data = json.loads(result.stdout)
    assert (result.exit_code, data["passed"], list(data["injected"])) == (0, True, ["pause"])
    assert data["runs"] <= 2
    assert data["hit"]
    closing = result.stderr.splitlines()[-3:]
    assert [line.split(":")[0] for line in closing] == ["injected", "hit", "checked"]
    assert closing[0] in (tmp_path / "report.html").read_text("utf-8")


@pytest.mark.system
@pytest.mark.real_time
@pytest.mark.parametrize(
    "command",
    [
        "sim run --mutant 'votes for any log' --fault partition --findings-max 1 --shrink-time 0",
        "lab run primary-backup --mutant backup-reads --fault none --duration 1",
    ],
)
def test_the_command_of_a_finding_repeats_it(command, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (finding,) = json.loads(invoke(f"{command} --json").stdout)["findings"]
    again = invoke(finding["replay"])
    assert again.exit_code == 1
    assert finding["text"] in again.stdout


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("sim run --scenario store --fault partion", "did you mean partition?"),
        ("lab run abd --mutant no-sync", "it has no-write-back, no-recovery"),
        ("test --operator true --nodes 1000000000", "not in the range"),
        ("run --nodes 1000000000 -- true", "at most 1,000,000 nodes"),
    ],
)
def test_impossible_input_is_refused_before_any_run(line, message):
    result = invoke(line)
    assert result.exit_code != 0
    assert message in result.stderr


@pytest.mark.parametrize(
    ("kind", "accepted", "rejected"),
    [
        (Duration(), {"90": 90, "1m30s": 90, "250ms": 0.25}, ["20%", "-5s", "0s", "nan", "5x", ""]),
        (Share(), {"0.2": 0.2, "20%": 0.2, "0%": 0}, ["30s", "101%", "20"]),
    ],
)
def test_flags_take_units(kind, accepted, rejected):
    assert {text: kind(text) for text in accepted} == accepted
    for text in rejected:
        with pytest.raises(click.BadParameter):
            kind(text)


def entry(fields):
    return faults.Schedule.parse(f"format: 1\nfaults:\n- {{at_s: 1m, {fields}}}").entries[0]


def test_schedules_take_units():
    loss = entry("for_s: 30s, fault: loss, targets: a, probability: 20%")
    assert loss == faults.Entry(60, faults.Loss("a", 0.2), 30)
    assert entry("fault: pod-kill, targets: a, grace_s: 2m").fault.grace_s == 120
    assert entry("fault: api-delay, delay_s: 50ms").fault.rule.delay_s == 0.05
    with pytest.raises(ValueError, match=r"line 3.*\]\.delay_s: expected a number or a duration"):
        entry("fault: delay, targets: a, delay_s: 20%")
    with pytest.raises(ValueError, match="bytes_per_s: expected a number, got"):
        entry("fault: bandwidth, targets: a, bytes_per_s: 5m")


def experiment(**settings):
    return lab.compare({"protocol": "abd", "seeds": 0, "warmup_s": 0, **settings})


def test_experiments_take_units():
    with_units = experiment(
        duration_s="300ms", reads="20%", latency_ms="1ms..0.004s", disk_ms="2ms"
    )
    plain = experiment(duration_s=0.3, reads=0.2, latency_ms="1..4", disk_ms=2)
    assert with_units.to_csv() == plain.to_csv()


@pytest.mark.parametrize(
    ("label", "cell"),
    [("=1+1", "'=1+1"), (" @a", "' @a"), ("-1+a", "'-1+a"), ("a;=b", "a;'=b"), ("-5", "-5")],
)
def test_text_in_csv_is_never_a_formula(label, cell):
    results = experiment(duration_s=0.01)
    results = evolve(results, rows=(evolve(results.rows[0], labels={label: label}),))
    assert [row[0] for row in csv.reader(results.to_csv().splitlines())] == [cell, cell]
