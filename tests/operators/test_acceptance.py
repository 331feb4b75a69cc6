"""The identifiers of findings, their grouping by cause, and the file that accepts them."""

import json
from pathlib import Path
from typing import Any

import pytest
from attrs import evolve
from click.testing import CliRunner

from kube_actors.campaign import read_accepted
from kube_actors.cli import main
from kube_actors.faults import Traced
from kube_actors.operators import (
    Diagnosis,
    Difference,
    InvalidTest,
    JudgedRecord,
    Key,
    Mask,
    Moment,
    OperatorTest,
    Remark,
    Verdict,
    operator_name,
)
from kube_actors.operators.judge import RunResult
from kube_actors.operators.judge.failures import Trigger
from kube_actors.operators.plan.injection_points import parse_point
from kube_actors.operators.search.acceptance import accepted_ids, conclude, is_accepted
from tests.operators.corpus import FOLDER, RESIZE, SETUP
from tests.operators.never_run import never_run
from tests.operators.records import violate

CRASH = "crash-after,step=1,verb=create,resource=secrets"
ERROR = "api-status:500,step=1,verb=create,resource=configmaps"


def finding(point: str, path: str = ".data.size", value: str = "1", wrote: str = "") -> Diagnosis:
    difference = Difference(Key("", "configmaps", "n", "a"), path, value, "3")
    events: Any = [Traced(at_s=0, verb="create", resource=wrote, code=201)] if wrote else []
    record = JudgedRecord(0, [Moment(0, 1, event) for event in (*events, Remark("fault", point))])
    violate(record, "final-state", str(difference))
    return Diagnosis("final-state", (parse_point(point),), record, differences=(difference,))


def test_finding_id_depends_only_on_symptom_and_fault_category() -> None:
    # Users keep ids in files, so this value must never change.
    assert (
        finding(CRASH).id == finding("kill:operator,step=2", value="2").id == "final-state-0712d6ff"
    )
    assert len({finding(CRASH).id, finding(ERROR).id, finding(CRASH, ".data.other").id}) == 3


@pytest.mark.parametrize(("wrote", "same"), [("secrets", True), ("pods", False), ("", False)])
def test_accepting_a_finding_also_accepts_other_faults_injected_after_the_same_write(
    wrote: str, same: bool
) -> None:
    old, new = finding(CRASH), finding(ERROR, wrote=wrote)
    assert old.explains(new)
    grouped = evolve(old, also=(Trigger(new.faults, "", "", cause=new.cause),))
    assert is_accepted(grouped, [old.id]) == same


@pytest.mark.parametrize(("searched", "indexes"), [(True, [None, 0]), (False, [0, 1])])
def test_accepted_findings_are_dropped_from_the_verdict_only_if_faults_were_searched(
    searched: bool, indexes: Any
) -> None:
    old, new = finding(CRASH), finding(ERROR)
    results = [RunResult("", (), True, index) for index in (0, 1)]
    verdict = Verdict(JudgedRecord(0), Mask(), [old, new], results=results)
    conclude(verdict, frozenset([old.id]), searched=searched)
    assert verdict.findings == ([new] if searched else [old, new])
    assert [run.finding for run in verdict.results] == indexes


def test_accepting_a_finding_does_not_accept_a_new_symptom_of_the_same_cause() -> None:
    old, new = finding(CRASH), finding(CRASH, ".data.other")
    grouped = evolve(old, also=(Trigger(new.faults, "", "", cause=new.cause),))
    assert old.explains(new)
    assert [is_accepted(grouped, ids) for ids in ([old.id], grouped.ids)] == [False, True]


def test_a_line_that_is_no_id_makes_the_test_invalid(tmp_path: Path) -> None:
    (path := tmp_path / "accepted").write_text("# known\nfinal-state")
    with pytest.raises(InvalidTest, match=r"accepted\D+2: expected the id of one finding"):
        accepted_ids(path)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_the_command_passes_once_its_finding_is_accepted(tmp_path: Path) -> None:
    words = ["test", "--python", str(FOLDER / "swallowed_conflict.py"), "--setup", str(SETUP)]
    words += ["--step", str(RESIZE), "--settle=3", "--schedules=1", "--jobs=1", "--point=4"]
    words += ["--accepted", str(tmp_path / "accepted"), "--json"]
    first, second = (CliRunner().invoke(main, words + more) for more in (["--update-accepted"], []))
    assert (first.exit_code, second.exit_code) == (1, 0)
    (accepted,) = json.loads(second.stdout)["accepted"]
    assert set(accepted["ids"]) == read_accepted(tmp_path / "accepted")


@pytest.mark.parametrize(
    ("line", "name"),
    [
        ("A=1 ./bin/manager --leader-elect", "manager"),
        ("python -m backups.main", "backups.main"),
        ("python -m kopf run -A src/handlers.py", "handlers.py"),
    ],
)
def test_the_operator_is_named_after_its_program(line: str, name: str) -> None:
    assert operator_name(OperatorTest(never_run(line))) == name
