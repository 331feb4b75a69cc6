"""The checkers on histories with many unknown outcomes, in memory and as files."""

import math
import re
from random import Random

import pytest
from click.testing import CliRunner

from kube_actors.checkers.consistency import pair_events, write_history
from kube_actors.checkers.linearizability import read_history
from kube_actors.cli import main
from kube_actors.workloads import WORKLOADS, Call, Mix, Undecided, model_of, run_checker
from tests.workloads.histories import history_of
from tests.workloads.protocols import Timestamps

NAMES = [name for name in WORKLOADS if "/" not in name] + ["list-append/snapshot-isolation"]


@pytest.mark.parametrize("name", NAMES)
def test_sim_check_gives_the_workloads_verdict_on_the_written_history(name, tmp_path):
    path = tmp_path / "history.edn"
    exit_codes = set()
    for seed in range(8):
        stale = 0.5 if seed % 2 else 0.0
        workload, calls = history_of(name, seed, unknown=0.02 * (seed // 2), stale=stale)
        anomaly = workload.check(calls)
        path.write_text(write_history(calls))
        arguments = ["sim", "check", str(path), "--model", model_of(type(workload))]
        result = CliRunner().invoke(main, arguments)
        assert result.exit_code == (1 if anomaly else 0), (seed, result.output)
        assert stale or not anomaly
        if anomaly:
            assert 1 <= len(anomaly.calls) <= 8
            assert all(call.where in anomaly.text for call in anomaly.calls)
            assert "process" not in anomaly.text
        exit_codes.add(result.exit_code)
    assert exit_codes == {0, 1}


@pytest.mark.parametrize("name", ["register", "lock", "list-append", "queue"])
def test_a_valid_history_with_many_unknown_outcomes_has_no_anomaly(name):
    for seed in range(12):
        workload, calls = history_of(name, seed, 400, unknown=(0.1, 0.3, 0.7)[seed % 3])
        assert workload.check(calls) is None, seed


def test_two_holders_are_shown_with_the_first_holders_release():
    first = Call(0, "acquire", 1, 0, 0, "a", "ok", True, 1)
    second = Call(1, "acquire", 2, 0, 2, "b", "ok", True, 3)
    release = Call(0, "release", 1, 0, 4, "c")
    check = WORKLOADS["lock"](Mix()).check
    assert check([first, second]).calls == (first, second)
    assert check([first, second, release]).calls == (first, second, release)


def test_a_client_may_hold_a_lock_from_its_acquire_until_its_release_is_acknowledged():
    workload = WORKLOADS["lock"](Mix())
    acquire = workload.generate(Random(0), 1, 0)
    workload.on_outcome(0, acquire, "info", None)
    assert (workload.held_by(0), workload.held_by(1)) == (acquire, None)
    workload.on_outcome(0, workload.generate(Random(0), 2, 0), "ok", None)
    assert workload.held_by(0) is None


def test_a_search_that_runs_out_of_steps_is_undecided(monkeypatch):
    monkeypatch.setattr("kube_actors.workloads.linearizable.CHECK_STEPS_MAX", 10)
    workload, calls = history_of("register", 0)
    with pytest.raises(Undecided):
        run_checker(workload, calls)


def test_the_shortest_cycle_is_reported_even_after_many_longer_ones():
    calls = []
    for length in [3] * 40 + [2]:
        first_key = len(calls)
        for index in range(length):
            steps = (("r", first_key + index, ()), ("append", first_key + (index + 1) % length, 1))
            position = 2 * len(calls)
            calls.append(Call(0, "txn", steps, None, position, "", "ok", steps, position + 1))
    anomaly = WORKLOADS["list-append/serializable"](Mix()).check(calls)
    assert anomaly.calls == tuple(calls[-2:])


def test_a_users_workload_has_no_model():
    assert model_of(Timestamps) == ""
    assert model_of(type("Own", (WORKLOADS["lock"],), {})) == ""


def test_transactions_are_written_as_elle_reads_them_with_a_new_process_after_a_timeout():
    steps = (("append", 1, 2), ("r", 1, None))
    result = (("append", 1, 2), ("r", 1, (2,)))
    calls = [
        Call(1, "txn", steps[1:], 0, 0, "", began_s=1, ended_s=2),
        Call(1, "txn", steps, 0, 1, "", "ok", result, 2, final=True, began_s=3, ended_s=3.5),
    ]
    assert write_history(calls).splitlines() == [
        "{:index 0, :time 1000000000, :process 1, :type :invoke, :f :txn, :value [[:r 1 nil]]}",
        "{:index 1, :time 2000000000, :process 1, :type :info, :f :txn, :value [[:r 1 nil]]}",
        "{:index 2, :time 3000000000, :process 3, :type :invoke, :f :txn, "
        ":value [[:append 1 2] [:r 1 nil]], :final? true}",
        "{:index 3, :time 3500000000, :process 3, :type :ok, :f :txn, "
        ":value [[:append 1 2] [:r 1 [2]]], :final? true}",
    ]


@pytest.mark.parametrize(
    "value",
    ['"}\n{:a \\', "\x00\x1b[2J\x85\u2028\ud800😀", ":nil", 1e-7, -math.inf, {"a b": (True, None)}],
    ids=ascii,
)
def test_any_result_survives_writing_and_reading(value):
    text = write_history([Call("a", "odd name", None, 0, 0, "", "ok", value, 1)])
    (call,) = pair_events(read_history(text.encode()))
    assert len(text.splitlines()) == 2
    assert (call.function, call.result) == ("odd name", value)


@pytest.mark.parametrize(
    ("acquire", "releases", "types"),
    [
        ("ok", [("ok", 3, 4)], ["ok"]),
        ("ok", [("ok", 3, 4), ("ok", 5, 6)], ["ok", "fail"]),
        ("ok", [("ok", 3, 6), ("ok", 4, 5)], ["fail", "info"]),
        ("ok", [("info", 3, math.inf), ("ok", 5, 6)], ["info", "fail"]),
        ("info", [("ok", 3, 4), ("ok", 5, 6)], ["info", "fail"]),
    ],
)
def test_a_release_is_ok_for_knossos_only_if_it_certainly_freed_the_lock(acquire, releases, types):
    granted = (True, 2) if acquire == "ok" else (None, math.inf)
    calls = [Call(0, "acquire", 7, 0, 1, "", acquire, *granted, False, 1, 2)]
    for client, (outcome, invoked, returned) in enumerate(releases, 1):
        times_s = invoked, min(returned, invoked + 0.5) if outcome == "info" else returned
        calls.append(
            Call(client, "release", 7, 0, invoked, "", outcome, None, returned, False, *times_s)
        )
    text = write_history(calls)
    assert re.findall(r":type :(ok|fail|info), :f :release", text) == types
    read_back = pair_events(read_history(text))
    assert [call.outcome for call in read_back] == [call.outcome for call in calls]
