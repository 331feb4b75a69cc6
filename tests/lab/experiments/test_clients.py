"""Failed requests in every output, the open loop against queueing theory, and line plots."""

import csv
import json
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner

from kube_actors.cli.command import main
from kube_actors.lab import Effects, Estimate, LabError, Node, Request, Results, Row, compare
from kube_actors.lab.experiments import ClientCounts, measurement
from kube_actors.lab.experiments.client_counts import describe_failures
from kube_actors.lab.experiments.line_plots import draw_lines, numeric_axis


class Server(Node):
    """A server that replies at once."""

    def on_request(self, out: Effects, request: Request) -> None:
        out.reply(request.id)


class Rejecting(Node):
    """A protocol in which every node but node 1 rejects requests."""

    def on_request(self, out: Effects, request: Request) -> None:
        if self.id == 1:
            out.reply(request.id)
        else:
            out.reject(request.id)


class Silent(Node):
    """A protocol in which every node but node 1 ignores requests."""

    def on_request(self, out: Effects, request: Request) -> None:
        if self.id == 1:
            out.reply(request.id)


METRICS = ["availability_%", "latency_ms", "throughput_per_s", "rejected_%", "unanswered_%"]
BASE = {"seeds": "0..1", "clients": 3, "latency_ms": 6, "warmup_s": 1, "duration_s": 2}


def run(protocol: type[Node], **settings: Any) -> Results:
    return compare({**BASE, "protocol": protocol, "check": False, "metrics": METRICS, **settings})


def value(row: Row, name: str) -> float:
    found = row.metrics[name].value
    assert found is not None
    return found


@pytest.mark.parametrize(
    ("protocol", "settings", "kind"),
    [
        (Rejecting, {}, "rejected"),
        (Silent, {"timeout_ms": 100}, "unanswered"),
        (Silent, {"timeout_ms": 60_000}, "unanswered"),  # Open from the warm-up to the end.
        (Silent, {"rate_per_s": 100}, "unanswered"),
    ],
)
def test_clients_that_got_no_reply_are_reported_in_every_output_format(
    protocol: type[Node], settings: dict[str, Any], kind: str
) -> None:
    results = run(protocol, **settings)
    (row,) = results.rows
    assert value(row, "availability_%") == pytest.approx(100 / 3)
    assert value(row, f"{kind}_%") > 0
    assert row.notes["latency_ms"] == "2 of 3 clients never served"
    assert row.failed_requests.endswith(kind)
    assert "12.0 (partial)" in results.to_table()
    assert row.failed_requests in results.to_table()
    (line,) = csv.DictReader(results.to_csv().splitlines())
    assert line["failed_requests"] == row.failed_requests
    clients = json.loads(results.to_json())["rows"][0]["clients"]
    assert [client[kind] > 0 for client in clients] == [False, True, True]


@pytest.mark.parametrize(
    "settings",
    [
        {},
        {"think_ms": 5000},
        {"latency_ms": 150, "window_ms": 50},
        {"rate_per_s": 20, "clients": 99},
    ],
)
def test_results_have_no_failure_note_if_all_clients_are_served(settings: dict[str, Any]) -> None:
    results = run(Server, **settings)
    assert "failed_requests" not in results.to_table() + results.to_csv()
    assert not any(client.failed for client in results.rows[0].clients)


def test_clients_that_could_never_send_a_request_count_as_never_served() -> None:
    faults = [{"at_s": 0, "fault": "kill", "targets": ["node/*"]}]
    closed, opened = run(Server, faults=faults, sweep={"rate_per_s": [None, 50]}).rows
    assert closed.failed_requests == "3 of 3 clients never served"
    assert opened.failed_requests == "3 of 3 clients never served; 100 % unanswered"


def test_a_client_stalled_for_half_of_the_run_has_50_percent_availability() -> None:
    faults = [{"at_s": 1.99, "fault": "pause", "targets": ["node/2"]}]
    (row,) = run(Server, faults=faults).rows
    assert [client.availability for client in row.clients] == [100, 50, 100]
    assert row.notes["latency_ms"] == "a client has 50 % availability"


def test_failure_note_counts_the_runs_in_which_a_client_was_not_served() -> None:
    served, unserved = ClientCounts(500, 0, 0, 1, 0, 100), ClientCounts(0, 0, 1, 0, 1, 0)
    runs = [[served, unserved], *[[served, served]] * 19]
    assert describe_failures(runs, False).startswith("1 of 2 clients never served in 1 of 20 runs")


def test_command_prints_the_counts_of_failing_clients(tmp_path: Path) -> None:
    data = {**BASE, "protocol": f"{__file__}:Silent", "check": False, "timeout_ms": 400}
    (tmp_path / "e.json").write_text(json.dumps(data))
    result = CliRunner().invoke(main, ["lab", "compare", f"{tmp_path}/e.json", "--seed=0"])
    assert "client 1 has 0 answered, 0 rejected, 4 unanswered" in result.output


@pytest.mark.system
def test_a_cluster_experiment_counts_the_client_of_a_partitioned_master_as_not_served() -> None:
    faults = [{"at_s": 0, "fault": "partition", "targets": ["follower"]}]
    settings = {"cluster": {"nodes": 1, "replicas": 1}, "think_ms": 200, "reads": 0, "seeds": "0"}
    (row,) = compare({**BASE, **settings, "faults": faults, "metrics": METRICS}).rows
    assert row.notes["latency_ms"] == "1 of 3 clients never served"
    assert value(row, "availability_%") == pytest.approx(200 / 3)


QUEUE = {"nodes": 1, "latency_ms": 0, "cpu_ms": 10}


@pytest.mark.parametrize("load", [0.3, 0.7])
def test_open_loop_latency_matches_the_formula_for_a_queue_with_constant_service_time(
    load: float,
) -> None:
    (row,) = run(Server, **QUEUE, rate_per_s=100 * load, duration_s=150).rows
    pollaczek_khinchine_ms = 10 * (1 + load / (2 * (1 - load)))
    assert value(row, "latency_ms") == pytest.approx(pollaczek_khinchine_ms, rel=0.05)
    assert value(row, "throughput_per_s") == pytest.approx(100 * load, rel=0.03)
    assert not row.failed_requests


def test_overload_shows_as_unanswered_requests_before_any_timeout() -> None:
    (row,) = run(Server, **QUEUE, rate_per_s=200, warmup_s=0, duration_s=10, timeout_ms=60_000).rows
    assert value(row, "throughput_per_s") == pytest.approx(100, rel=0.01)
    assert value(row, "unanswered_%") == pytest.approx(100 * 900 / 1900, abs=3)
    assert row.notes["latency_ms"] == f"{value(row, 'unanswered_%'):.3g} % failed"
    assert value(row, "latency_ms") == pytest.approx(2500, rel=0.1)  # The mean of 0 to 5 s.


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"rate_per_s": 0}, "rate_per_s: expected a number from 0.001"),
        ({"rate_per_s": 9, "think_ms": 5}, "think_ms: with rate_per_s"),
        ({"rate_per_s": 9, "clients": 0}, "set clients"),
        ({"rate_per_s": 9, "cluster": True}, "does not apply to a cluster"),
        ({"rate_per_s": 90_000, "duration_s": 99}, "9,000,000 requests"),
        ({"plot": "latency_ms vs speed"}, "METRIC vs METRIC"),
    ],
)
def test_invalid_open_loop_settings_are_rejected(settings: dict[str, Any], message: str) -> None:
    with pytest.raises(LabError, match=message):
        run(Server, **settings)


def test_the_error_for_a_history_too_expensive_to_check_names_the_request_rate(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("kube_actors.workloads.linearizable.CHECK_STEPS_MAX", 1)
    with pytest.raises(LabError, match=r"rate_per_s 300: .* check: false"):
        compare({**BASE, "protocol": "abd", "rate_per_s": 300, "keys": 1, "cas": 0})


def test_the_plots_x_axis_is_the_varied_parameter_with_the_most_values() -> None:
    labels = [["raft", "3", "1s"], ["abd", "5", "20"], ["abd", "5", "5ms"]]
    assert numeric_axis(["protocol", "nodes", "disk_ms"], labels) == 2
    assert numeric_axis(["disk_ms"], [["10..20"], ["0"]]) is None


@pytest.mark.system
def test_plot_lines_are_sorted_and_have_their_confidence_intervals() -> None:
    panel = pytest.importorskip("matplotlib.figure").Figure().add_subplot()
    labels = [["a", "10"], ["a", "9"], ["b", "10"], ["b", "9"]]
    data = {"latency_ms": [(Estimate(y, y - 1, y + 1), "") for y in (2, 4, 6, 8)]}
    legend = draw_lines(panel, "latency_ms", ["protocol", "disk_ms"], labels, data)
    assert legend["b"].get_xydata().tolist() == [[9, 8], [10, 6]]
    assert [[9, 7], [9, 9]] in [line.get_xydata().tolist() for line in panel.lines]
    assert (panel.get_xlabel(), panel.get_ylabel()) == ("disk (ms)", "latency (ms)")


@pytest.mark.system
def test_plot_of_latency_against_throughput_marks_points_with_incomplete_data(
    tmp_path: Path,
) -> None:
    sweep = {"case": {"_$x^$": {}, "b": {"protocol": Silent}}, "rate_per_s": [20, 50]}
    plot = ["latency_ms vs throughput_per_s", "latency_cdf"]
    run(Server, sweep=sweep, plot=plot).plot(tmp_path / "plot.svg")
    texts = set(ElementTree.parse(tmp_path / "plot.svg").getroot().itertext())
    assert {"throughput (replies/s)", "partial: clients never served", "_$x^$"} <= texts


def test_idle_time_under_an_open_loop_does_not_count_as_an_outage():
    metrics = ["availability_%", "downtime_ms"]
    light = {"rate_per_s": 1, "duration_s": 20, "metrics": metrics}
    [healthy] = run(Server, **light).rows
    assert value(healthy, "availability_%") == 100
    assert value(healthy, "downtime_ms") < 20
    faults = [{"at_s": 6, "for_s": 10, "fault": "kill", "targets": ["node/*"]}]
    [stopped] = run(Server, **light, faults=faults).rows
    assert 40 < value(stopped, "availability_%") < 65
    assert 7000 < value(stopped, "downtime_ms") < 13000


def test_a_fault_that_finds_no_target_is_reported_in_every_output_format():
    faults = [{"at_s": 1.2, "fault": "kill", "targets": ["leader"]}]
    settings = {"faults": faults, "seeds": "0..0", "metrics": ["availability_%"]}
    results = run("epaxos", **settings)
    for text in (results.to_table(), results.to_csv(), results.to_json()):
        assert "fault withheld in 1 of 1 runs" in text
    assert "withheld" in results.rows[0].notes["availability_%"]
    assert "withheld" not in run("raft", **settings).to_table()


def test_interrupted_command_prints_its_finished_rows_and_writes_no_file(tmp_path, monkeypatch):
    measure = measurement._measure

    def interrupt_second_row(point, *arguments):
        if point.setup.nodes == 5:
            raise KeyboardInterrupt
        return measure(point, *arguments)

    monkeypatch.setattr(measurement, "_measure", interrupt_second_row)
    experiment, table = tmp_path / "sizes.yaml", tmp_path / "sizes.csv"
    experiment.write_text("seeds: 0..0\nduration_s: 0.5\nsweep: {nodes: [3, 5]}\n")
    words = ["lab", "compare", str(experiment), "--jobs=1", f"--csv={table}"]
    result = CliRunner().invoke(main, words)
    assert result.exit_code != 0
    assert "\n| 3 " in result.output
    assert "stopped after 1 of 2 rows" in result.output
    assert "no fault" not in result.output
    assert not table.exists()
