"""Experiments: metrics against arithmetic, intervals against their coverage, and bad files."""

import csv
import json
import math
import runpy
from pathlib import Path
from random import Random
from typing import Any
from xml.etree import ElementTree

import msgpack
import pytest
from click.testing import CliRunner

import kube_actors
from kube_actors.cli.command import main
from kube_actors.lab import Estimate, Experiment, LabError, Request, compare
from kube_actors.lab.experiments import SHIPPED, encoded_size, mean, percentile

SMALL = {"seeds": "0..1", "warmup_s": 1, "duration_s": 1, "reads": 0}


def values(**settings: Any) -> list[dict[str, Any]]:
    rows = compare({**SMALL, **settings}).rows
    assert not any(row.violations for row in rows)
    return [{name: estimate.value for name, estimate in row.metrics.items()} for row in rows]


def test_measured_latency_is_the_sum_of_the_link_and_disk_latencies_of_a_request() -> None:
    matrix = {"a": {"a": 1, "b": 10, "c": 30, "home": 4}, "b": {"c": 50}, "home": {"b": 9, "c": 9}}
    lead = {"at_s": 0, "for_s": 0.7, "fault": "clock-drift", "targets": "node[region!=a]"}
    rows = values(
        nodes=["a", "b", "c"],
        latency_ms=matrix,
        disk_ms=2,
        clients={"home": 1},
        faults=[{**lead, "rate": 0.01}],
        sweep={"quorum": ["flexible:3/1", "majority", "flexible:2/3"]},
        metrics=["latency_p50_ms", "throughput_per_s", "availability_%"],
    )
    for row, latency_ms in zip(rows, (8 + 2, 8 + 22, 8 + 62), strict=True):
        assert row["latency_p50_ms"] == pytest.approx(latency_ms)
        assert row["throughput_per_s"] == pytest.approx(1000 / latency_ms, abs=1)
        assert row["availability_%"] == 100


def test_message_count_and_cpu_bound_throughput_match_their_formulas() -> None:
    metrics = ["messages_per_op", "throughput_per_s"]
    (idle,) = values(protocol="abd", latency_ms=5, metrics=metrics)
    assert idle["messages_per_op"] == pytest.approx(8, abs=0.3)  # 2 phases, 2 peers, there and back
    # Each request occupies the three nodes with 8 messages and itself.
    (busy,) = values(protocol="abd", clients=9, cpu_ms=5, metrics=metrics)
    assert busy["throughput_per_s"] == pytest.approx(3 * 200 / 9, rel=0.1)


def test_election_time_is_measured_from_the_fault_and_is_none_if_no_quorum_remains() -> None:
    def kill(*targets: str) -> dict[str, Any]:
        return {"faults": [{"at_s": 1.5, "fault": "kill", "targets": list(targets)}]}

    one, two = values(
        protocol="viewstamped",
        think_ms=10,
        window_ms=100,
        timeout_ms=20,
        sweep={"down": {"one": kill("leader"), "two": kill("node/1", "node/2")}},
        metrics=["election_ms", "elected_%", "availability_%", "downtime_ms"],
    )
    assert 290 < one["election_ms"] < one["downtime_ms"] < 350
    assert (one["elected_%"], two["elected_%"], two["election_ms"]) == (100, 0, None)
    assert two["availability_%"] == pytest.approx(50, abs=10)


def test_confidence_intervals_have_95_percent_coverage_with_correlated_samples() -> None:
    random = Random(1)
    means = 0
    medians = 0
    for _ in range(200):
        centres = [random.gauss(100, 5) for _ in range(12)]
        samples = [[random.gauss(centre, 5) for _ in range(10)] for centre in centres]
        mean_estimate = mean(centres)
        median_estimate = percentile(samples, 50)
        means += (mean_estimate.low or 0) <= 100 <= (mean_estimate.high or 0)
        medians += (median_estimate.low or 0) <= 100 <= (median_estimate.high or 0)
    assert 182 <= means <= 198
    assert 178 <= medians <= 199


def test_estimates_omit_values_and_bounds_when_samples_are_too_few() -> None:
    assert mean([3]) == Estimate(3)
    assert mean([]) == percentile([[], []], 50) == percentile([[1], [math.inf]], 90) == Estimate()
    assert percentile([[1, 2], [3, 4]], 99).high is None


def test_measured_message_size_equals_its_msgpack_size() -> None:
    random = Random(0)
    numbers = [
        sign * 2**bits + offset for bits in range(63) for sign in (1, -1) for offset in (-1, 0)
    ]
    sized = [kind * size for kind in ("é", b"x", (None,)) for size in (0, 15, 16, 128, 256, 70_000)]
    for value in (*numbers, *sized, 1.5, True, {1: random.sample(numbers, 20)}):
        assert encoded_size(value) == len(msgpack.packb(value)), value
    assert encoded_size(Request(1, "read")) == len(msgpack.packb([1, "read", None, 0, None]))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("latency: 3", 'unknown field "latency"; did you mean latency_ms'),
        ("latency_ms: 5 km", "expected milliseconds"),
        ("latency_ms: 9..1", "runs backwards"),
        ("latency_ms: {normal: 3}", "expected .MEAN, DEVIATION"),
        ("latency_ms: {a: {b: 1}}\nnodes: [a, b, c]", 'no latency between "a" and "c"'),
        ("latency_ms: {a: {b: 1}}", "a matrix needs regions"),
        ("clients: {eu: 1}", "need nodes in regions"),
        ("nodes: 0", "from 1 to 64"),
        ("options: {tick: 1}", "unknown option 'tick'"),
        ("sweep: {quorum: [majority, 'flexible:4/2']}", r"quorum\[1\].*there are 3 voters"),
        ("sweep: {case: {a: {node: 3}}}", "did you mean nodes"),
        ("faults: [{at_s: 1, fault: kill, targets: node/4}]", "node/1 to node/3"),
        ("faults: [{at_s: 1, fault: pod-kill, targets: pod/a}]", "does not support"),
        ("faults: [{at_s: 99, fault: kill, targets: node/1}]", "the run ends at 7 s"),
        ("metrics: [latency]", "unknown metric"),
        ("plot: elections", "expected some of"),
        ("protocol: missing.py:Mine", "no such file"),
        ("format: 2", "reads format 1"),
    ],
)
def test_bad_experiment_is_rejected_with_its_line(text: str, message: str, tmp_path: Path) -> None:
    path = tmp_path / "e.yaml"
    path.write_text(f"title: t\nseeds: 0\n{text}\n")
    with pytest.raises(LabError, match=rf"e\.yaml(:|, line )3\b.*{message}"):
        Experiment.read(path)


@pytest.mark.parametrize("name", SHIPPED)
def test_shipped_experiment_is_valid(name: str) -> None:
    assert len(Experiment.read(name).points) >= 2


@pytest.mark.system
def test_command_writes_every_format_and_reports_violations(tmp_path: Path) -> None:
    sweep = {"protocol": ["abd", "primary-backup/backup-reads"]}
    data = {**SMALL, "sweep": sweep, "clients": 3, "reads": 0.5, "keys": 1, "latency_ms": "1..40"}
    data |= {"duration_s": 5, "route": "random"}
    data |= {"title": "<b>$x^$", "plot": ["latency_cdf", "latency_p50_ms"]}
    (tmp_path / "e.json").write_text(json.dumps(data))
    outputs = [f"--{kind}={tmp_path}/out.{kind}" for kind in ("csv", "json")]
    arguments = [f"{tmp_path}/e.json", *outputs, f"--plot={tmp_path}/out.svg", "--jobs=2"]
    result = CliRunner().invoke(main, ["lab", "compare", *arguments])
    assert (result.exit_code, "violates linearizability" in result.output) == (1, True)
    first, second = csv.DictReader((tmp_path / "out.csv").read_text().splitlines())
    metrics = json.loads((tmp_path / "out.json").read_text())["rows"][0]["metrics"]
    assert float(first["bytes_per_op_high"]) == metrics["bytes_per_op"]["high"] > 0
    assert (first["violations"], second["violations"]) == ("0", "1")
    assert {"<b>$x^$", "abd"} <= set(ElementTree.parse(tmp_path / "out.svg").getroot().itertext())


def assert_published_wan_means(seeds: range) -> None:
    rows = compare("wan-elections", seeds=seeds).rows
    means = [row.metrics["election_ms"].value for row in rows]
    assert means == [pytest.approx(475, rel=0.1), pytest.approx(650, rel=0.1)], seeds


@pytest.mark.system
def test_wan_election_times_are_within_ten_percent_of_the_published_means() -> None:
    assert_published_wan_means(range(500))


@pytest.mark.soak
def test_wan_election_times_match_the_published_means_with_fresh_random_seeds(
    first_seed: int,
) -> None:
    assert_published_wan_means(range(first_seed, first_seed + 10_000))


@pytest.mark.system
def test_kubernetes_experiment_shows_that_pre_vote_keeps_the_term() -> None:
    script = Path(__file__).parents[3] / "examples" / "lab" / "consensus_to_kubernetes.py"
    example = runpy.run_path(str(script))
    (served, _, terms), (served_plain, _, terms_plain) = (
        kube_actors.run(example["measure"], raft, "a follower", virtual_time=True)
        for raft in ({}, {"pre_vote": False, "check_quorum": False})
    )
    assert terms == 0 < terms_plain
    assert served > served_plain
