"""The wording of ``kube-actors test``, in ``transcripts/``. Other tests assert typed results."""

import json
import shlex
import shutil
from pathlib import Path

import pytest
from attrs import evolve
from click.testing import CliRunner

from kube_actors.cli import main
from kube_actors.operators import (
    Diagnosis,
    Difference,
    InjectionPoint,
    Key,
    Mask,
    OperatorTest,
    Verdict,
)
from kube_actors.operators.judge import (
    Doubt,
    Failure,
    Gap,
    Symptom,
    SymptomType,
    Unmet,
    UnmetType,
    updates,
)
from kube_actors.operators.judge.losses import Loss
from kube_actors.operators.record.events import Injected, MachineNote, Moment
from kube_actors.operators.record.incidents import IncidentType, SecretValue
from kube_actors.operators.record.record import Timing
from kube_actors.operators.report import describe, describe_unmet
from tests.operators.corpus import FOLDER
from tests.operators.never_run import never_run
from tests.operators.records import CONFIG, WIDGET, data, status, writing
from tests.support.transcripts import check_transcript

TRANSCRIPTS = Path(__file__).with_name("transcripts")
QUICK = "--setup setup.yaml --schedules 1 --settle 5 --no-cache --jobs 1 --report out"
COMMANDS = {
    "finding": "--python swallowed_conflict.py --step resize.yaml --explore --fault conflict",
    "pass": "--python swallowed_conflict.py --env MENDED=1 --example resize.yaml --budget 1",
    "leak": "--python leaked_role.py --step resize.yaml --runs 0 --ignore configmaps.data",
}


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
@pytest.mark.parametrize("name", COMMANDS)
def test_the_output_of_the_command_matches_its_transcript(name, tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(FOLDER, tmp_path / "operators"))
    line = f"test {COMMANDS[name]} {QUICK}"
    result = CliRunner().invoke(main, [*shlex.split(line), "--json"], catch_exceptions=False)
    notes = json.loads(result.stdout)["notes"]
    parts = [f"$ kube-actors {line}", result.stderr, f"exit code: {result.exit_code}"]
    text = "\n".join((*parts, "notes in --json and on the page:", *notes, ""))
    check_transcript(TRANSCRIPTS / f"{name}.txt", text)


def test_the_sentence_for_each_type_of_symptom_matches_the_transcript():
    unready = Unmet(UnmetType.BAD_CONDITION, WIDGET, "Ready=False", "MESSAGE")
    symptom = Symptom(
        "expect",
        SymptomType.STATED,
        "SUBJECT",
        "DETAIL",
        count=3,
        key=CONFIG,
        names=("NAME",),
        logged=(SecretValue("password", Key("", "secrets", "n", "login")),),
        differences=(Difference(CONFIG, ".data.size", "1", "3"),),
        goals=(unready,),
        loss=Loss(CONFIG, 2, 1),
    )
    never_shown = ("EXIT", "STEPS_ENDED", "AWAITED")  # These incidents are not symptoms.
    kinds = [kind for kind in (*IncidentType, *SymptomType) if not kind.name.endswith(never_shown)]
    lines = [f"{kind.name}: {describe(evolve(symptom, kind=kind))}" for kind in kinds]
    stuck = evolve(symptom, kind=SymptomType.UPDATE_STUCK)
    lines += [f"{doubt.name}: {describe(evolve(stuck, doubt=doubt))}" for doubt in Doubt]
    goals = (Unmet(kind, WIDGET, "SUBJECT", "MESSAGE") for kind in UnmetType)
    lines += [f"{goal.kind.name}: {describe_unmet(goal)}" for goal in goals]
    check_transcript(TRANSCRIPTS / "symptoms.txt", "\n".join((*lines, "")))


def verdicts():
    """Yield a title and a verdict for each ending that the commands above do not reach."""
    test = OperatorTest(never_run(), steps="wait 1s")
    record = writing(data(size="3"))
    passing = Verdict(record, Mask(), runs=2, test=test, fault_free_runs=5)
    for gap in Gap:
        yield gap.name, evolve(passing, runs=0, gap=gap)
    yield "a small share", evolve(passing, scenarios=(6, 451), scenario_points=(2, 1200))
    idle = evolve(writing((WIDGET, {}), status(phase="Done")), supplied={WIDGET})
    yield "no main job", evolve(passing, fault_free=idle)
    unmeasured = [updates.Unmeasured(each, f"change:spec.{each.name}") for each in updates.Obstacle]
    yield "not measured", evolve(passing, unmeasured=unmeasured, comparisons={"drift": 0})
    timed = evolve(record, timing=Timing(60, 0, polls_s={"widgets": 30}))
    timed.moments = [*record.moments, Moment(0, 1, MachineNote("idle time was skipped"))]
    yield "notes", evolve(passing, fault_free=timed, slow=[25.0], missed=1)

    def finding(symptom, **details):
        faults = [
            Moment(0, 1, Injected(each.fault, "TARGET")) for each in details.get("faults", ())
        ]
        run = evolve(record, moments=[*faults, *record.moments])
        return Diagnosis.wording(Failure.of(symptom, run, **details))

    for kind in (IncidentType.IMAGE_MISSING, IncidentType.WEBHOOK_SILENT):
        yield kind.name, evolve(passing, undecided=[finding(Symptom("goal", kind, "SUBJECT"))])
    yield "a named fault", evolve(passing, named_faults=frozenset(["conflict"]))
    differs = (Difference(CONFIG, ".data.size", "1", "3"),)
    wrong = Symptom("final-state", SymptomType.DIFFERENCE, differences=differs)
    crash, error = (
        finding(wrong, faults=(InjectionPoint(fault, 1),), recurrence=(2, 3))
        for fault in ("kill:operator", "kill:master")
    )
    yield "two causes", evolve(passing, findings=[crash, error], broken=2)
    yield "accepted", evolve(passing, accepted=[crash])
    ours = Symptom("internal-error", IncidentType.CLUSTER_ERROR, "SUBJECT")
    yield "our own bug", evolve(passing, runs=0, findings=[finding(ours)])


def test_the_text_of_each_kind_of_verdict_matches_the_transcript():
    parts = []
    for title, verdict in verdicts():
        notes = verdict.for_campaign().notes if title == "notes" else ()
        parts.append("\n".join((f"# {title}", str(verdict), *(f"note: {each}" for each in notes))))
    check_transcript(TRANSCRIPTS / "verdicts.txt", "\n\n".join(parts) + "\n")
