"""A pass names its exemptions, and needs a fault and something to compare."""

import json
import re
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner

from kube_actors.cli import main
from kube_actors.operators import (
    Diagnosis,
    InvalidTest,
    JudgedRecord,
    Mask,
    OperatorTest,
    Program,
    Verdict,
    junit_xml,
    write_report,
)
from kube_actors.operators.judge import RunResult
from kube_actors.operators.judge.review import Gap, find_gap, hides_all_work
from kube_actors.operators.record.fields import COUNT
from kube_actors.testing.operator_search import OperatorSearch
from tests.operators.never_run import never_run
from tests.operators.records import CONFIG, data, status, violate, writing
from tests.operators.scripts import ORDER, QUICK, script
from tests.operators.widgets import CRD, OPERATOR, widget

STAMPS = """
import random
for names in polls():
    if "order" in names and "result" not in names:
        api(MAPS, {"metadata": {"name": "result"}, "data": {"token": random.randbytes(6).hex()}})
"""
UPDATES = (data(size="1"), data(size="2"))


@pytest.mark.parametrize(
    ("hidden", "options", "injected", "gap"),
    [
        ([], {}, 1, None),
        ([], {}, 0, Gap.NO_FAULT),
        ([".data.size"], {}, 1, None),  # That the object exists is still compared.
        ([COUNT], {}, 1, Gap.NOTHING_COMPARED),
        ([COUNT], {"expect": "{kind: ConfigMap}"}, 1, None),
        ([COUNT], {"without": "final-state"}, 1, None),
    ],
)
def test_a_search_passes_only_if_it_injected_a_fault_and_had_something_to_check(
    hidden: list[str], options: Any, injected: int, gap: Gap | None
) -> None:
    test = OperatorTest(never_run(), steps=[ORDER], **options)
    mask = Mask().hide([(CONFIG, path) for path in hidden])
    assert find_gap(test, writing(*UPDATES), mask, wanted_faults=True, injected=injected) is gap


@pytest.mark.parametrize(
    ("options", "injected", "gap"),
    [
        ({}, 1, Gap.NO_INPUT),
        ({"expect": "{kind: ConfigMap}"}, 1, None),
        ({}, 0, Gap.NO_INPUT),
        ({"without": "goal"}, 0, None),
    ],
)
def test_faults_prove_nothing_about_an_operator_that_has_no_step_and_writes_nothing(
    options, injected, gap
):
    test = OperatorTest(never_run(), **options)
    assert (
        find_gap(test, JudgedRecord(0), Mask(), wanted_faults=injected > 0, injected=injected)
        is gap
    )


@pytest.mark.parametrize(("field", "is_hidden"), [("beats", True), ("other", False)])
def test_an_operator_that_updates_only_an_ignored_field_counts_as_having_done_no_work(
    field: str, is_hidden: bool
) -> None:
    record = writing(status(beats=1), status(beats=2))
    del record.moments[0]  # The user has created it.
    assert hides_all_work(Mask((f"widgets.status.{field}",)), record, 1) == is_hidden


def test_a_search_that_proves_nothing_is_not_shown_as_passed_in_any_output_format(
    tmp_path: Path,
) -> None:
    verdict = Verdict(JudgedRecord(0), Mask(), gap=Gap.NO_FAULT)
    assert (verdict.passed, verdict.for_campaign().exit_code) == (False, 2)
    assert 'class="pill good"' not in write_report(verdict, tmp_path).read_text()
    assert ElementTree.parse(tmp_path / "junit.xml").getroot().get("errors") == "1"


@pytest.mark.parametrize(
    ("timed_out", "injected", "advice"),
    [(True, 0, "a longer --time)"), (False, 0, "--runs 0)"), (True, 1, "with faults")],
)
def test_a_search_without_faults_names_the_option_that_prevented_them(
    timed_out: bool, injected: int, advice: str
) -> None:
    test = OperatorTest(never_run(), steps=[ORDER])
    record = writing(*UPDATES)
    gap = find_gap(test, record, Mask(), wanted_faults=True, injected=injected, timed_out=timed_out)
    assert str(Verdict(record, Mask(), runs=injected, gap=gap)).endswith(advice)


def test_junit_gets_a_case_for_a_finding_that_belongs_to_no_run() -> None:
    record = JudgedRecord(0)
    violate(record, "path-independence", "it differs")
    finding = Diagnosis("path-independence", (), record, run=1)
    verdict = Verdict(JudgedRecord(0), Mask(), [finding], results=[RunResult("", (), True)])
    (failure,) = ElementTree.fromstring(junit_xml(verdict)).iter("failure")
    assert failure.get("message") == finding.lines()[0]


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_an_exemption_is_listed_in_the_terminal_json_html_and_junit_outputs(
    folder: Path, tmp_path: Path
) -> None:
    script(folder, STAMPS)
    (tmp_path / "order.yaml").write_text(ORDER)
    words = ["test", "--python", str(folder / "main.py"), "--step", str(tmp_path / "order.yaml")]
    words += ["--settle=3", "--schedules=1", "--jobs=1", "--no-cache", "--without=no-leak"]
    words += ["--inject=api-status:500,step=1,verb=create,resource=configmaps", "--json"]
    result = CliRunner().invoke(main, [*words, "--report", str(tmp_path / "report")])
    assert result.exit_code == 0, result.output
    subjects = {row["name"]: row["subjects"] for row in json.loads(result.stdout)["exemptions"]}
    assert subjects["varies"] == ["configmaps default/result .data.token"]
    assert "500" in subjects["restarted"][0]
    assert re.search("\nexempted: .*varies 1", result.stderr)
    for name in ("report.html", "junit.xml"):
        assert subjects["varies"][0] in (tmp_path / "report" / name).read_text()


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_search_whose_time_ends_before_the_first_fault_does_not_pass(tmp_path: Path) -> None:
    options = {"setup": CRD, "example": widget(size=3), **QUICK}
    with pytest.raises(InvalidTest, match="not tested: no fault was injected"):
        OperatorSearch()(Program(OPERATOR), time_s=0, **options)
    (tmp_path / "one.json").write_text(json.dumps(widget(size=3)))
    words = ["test", "--python", str(OPERATOR), "--setup", str(CRD), "--time=1ms", "--json"]
    words += ["--example", str(tmp_path / "one.json"), "--settle=3", "--schedules=1", "--no-cache"]
    result = CliRunner().invoke(main, words)
    assert (result.exit_code, json.loads(result.stdout)["passed"]) == (2, False)
