"""The names of faults and oracles in release 5208e456 still select and describe the same things."""

import importlib
import pickle
from pathlib import Path
from typing import Any

import pytest
from attrs import asdict
from click.testing import CliRunner
from kube_actors.debug import REQUESTS, Traced

from kube_actors import operators
from kube_actors.cli import main
from kube_actors.invariants import Violation
from kube_actors.serialization import parse_json
from tests.operators.corpus import FOLDER, SETUP

FAULTS = {
    "away": "kill:operator",
    "blind": "api-expire-watch",
    "busy": "api-status:429",
    "conflict": "conflict",
    "crash-after": "crash-after",
    "crash-before": "crash-before",
    "cut": "api-cut-watch",
    "error": "api-status:500",
    "late": "api-hold-event",
    "lost-answer": "api-lose-answer",
    "master": "kill:master",
    "overtaken": "api-delay",
    "time-travel": "time-travel",
}
ORACLES = {
    "same-end": "final-state",
    "rest": "quiescence",
    "at-work": "progress",
    "ours": "internal-error",
    **{name: name for name in ("expect", "always", "no-loss", "idempotent", "finalizers")},
    **{name: name for name in ("no-leak", "no-secret-logged", "alive")},
}
trials: Any = importlib.import_module("kube_actors.trials")


@pytest.mark.parametrize(("old", "new"), FAULTS.items())
@pytest.mark.linux("operators as commands")
def test_an_old_fault_works_in_the_python_api(old: str, new: str) -> None:
    assert trials.Trial(trials.Command("true"), faults=[old]).faults == {new}
    mishap = trials.Mishap(kind=old, step=1)
    assert (mishap.kind, mishap.fault, mishap) == (old, new, operators.InjectionPoint(new, 1))
    assert trials.MISHAPS[old] == operators.FAULTS[new].effect


@pytest.mark.parametrize(("old", "new"), ORACLES.items())
@pytest.mark.linux("operators as commands")
def test_an_old_oracle_works_in_the_python_api(old: str, new: str) -> None:
    assert trials.Trial(trials.Command("true"), without=old).without == {new}
    record = trials.Record(0, breaches={old: "why"})
    finding = trials.Finding(oracle=old, mishaps=(), record=record, again="--place 1")
    assert (finding.oracle, finding.invariant, record.breaches) == (old, new, {old: "why"})
    assert trials.ORACLES[old] in str(finding)


@pytest.mark.system
def test_a_saved_command_line_repeats_its_run_and_writes_the_same_files(tmp_path: Path) -> None:
    words = ["test", "--python", str(FOLDER / "logged_secret.py"), "--setup", str(SETUP)]
    words += [word for old in FAULTS for word in ("--fault", old)]
    words += [word for old in ("same-end", "rest", "at-work") for word in ("--without", old)]
    words += ["--place", "9", "--settle", "5", "--schedules", "1", "--report", str(tmp_path)]
    done = CliRunner().invoke(main, words)
    assert done.exit_code == 1, done.output
    assert "api-lose-answer (step 1)" in done.stdout
    assert "not checked: final-state, progress, quiescence" in done.stdout
    saved = (tmp_path / "finding-1.jsonl").read_text().splitlines()
    assert "lose-answer" in {REQUESTS.read(Traced, parse_json(line)).fault for line in saved}
    assert (tmp_path / "faultless.html").exists()


def test_a_program_can_still_change_the_violations_of_a_record():
    record = operators.Record(0)
    record.violate("alive", "it exited")
    record.violations["expect"] = Violation("expect", "no widget")
    assert record.failed_invariants == {"alive", "expect"}
    assert record.violations.pop("alive").text == "it exited"
    assert [each.text for each in pickle.loads(pickle.dumps(record.violations)).values()] == [
        "no widget"
    ]
    assert asdict(record)["symptoms"].keys() == {"expect"}
    record.violations = {}
    assert record.failed_invariants == set()
