"""The page draws the operations of an anomaly beside the faults, and links the history."""

import re
import zlib

from kube_actors import chaos
from kube_actors.chaos.judge.findings import HistoryAudit, RunFinding, RunVerdict
from kube_actors.chaos.search import conclude
from kube_actors.checkers.consistency import Anomaly, Call, write_history
from tests.chaos.judge.records import PLAN, WEB, record

CALLS = (
    Call(0, "write", 1, 2, 0, "client 0 at a", "ok", None, 2, began_s=0.5, ended_s=0.502),
    Call(1, "write", 2, 2, 1, "client 1 at b", began_s=0.501, ended_s=1.5),
    Call(1, "read", None, 2, 3, "client 1 at b", "ok", "<b>", 4, began_s=90, ended_s=90.001),
)


def results_with(anomaly, calls=CALLS):
    audit = HistoryAudit("register", 2, 0, 1, 1, anomaly)
    findings = (RunFinding("consistency", WEB, 90, audit),) if anomaly else ()
    run = chaos.Result(record(seed=1), RunVerdict(findings, history=audit))
    run.history_file = zlib.compress(write_history(calls).encode())
    return [conclude(PLAN, record()), run]


def test_the_report_draws_the_operations_of_a_consistency_anomaly_in_time_order(tmp_path):
    results = results_with(Anomaly("linearizability", "first\n<second>", CALLS))
    page = chaos.write_report(results, {}, tmp_path).read_text("utf-8")
    drawing = re.search(r'<svg class="swimlanes".*?</svg>', page, re.DOTALL)[0]
    ticks = re.findall(r">([\d.]+) s</text>", drawing)
    assert ticks == ["0.500", "0.501", "0.502", "1.000", "9.000", "90.000", "90.001"]
    assert re.findall(r'<rect class="(\w+)"', drawing) == [
        "fault",
        "operation",
        "open",
        "operation",
    ]
    assert "read on key 2 → &#39;&lt;b&gt;&#39; (client 1 at b)" in drawing
    assert '<pre class="explanation">&lt;second&gt;</pre>' in page
    assert "The operations that show the anomaly (red)" in page
    assert page.index("seed 1: ") < page.index("seed 0: ")


def test_a_saved_history_overwrites_an_earlier_history_but_never_a_file_of_the_user(tmp_path):
    results = results_with(None)
    for _ in range(2):
        page = chaos.write_report(results, {}, tmp_path).read_text("utf-8")
    assert 'href="run-1.edn"' in page
    assert not (tmp_path / "run-0.edn").exists()
    assert (tmp_path / "run-1.edn").read_text("utf-8") == write_history(CALLS)
    (tmp_path / "run-1.edn").write_text("{:my :notes}")
    page = chaos.write_report(results, {}, tmp_path).read_text("utf-8")
    assert 'href="run-1.kube-actors.edn"' in page
    assert (tmp_path / "run-1.edn").read_text("utf-8") == "{:my :notes}"
