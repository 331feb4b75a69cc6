"""The wording of ``chaos run``, as whole outputs on virtual time and for recorded runs."""

import json
from pathlib import Path

import pytest
from attrs import evolve

from kube_actors import chaos
from kube_actors.campaign import Ending
from kube_actors.campaign.report import closing
from kube_actors.chaos.record import CpuWait, Silence
from kube_actors.chaos.report import Outcome, verdict_of
from kube_actors.chaos.search import conclude
from tests.chaos.judge import records
from tests.chaos.judge.records import WEB, down, reads, record, refused
from tests.chaos.judge.test_saved_runs import PLAN, saved
from tests.chaos.test_verdict import app, chaos_run
from tests.support.transcripts import check_transcript

TRANSCRIPTS = Path(__file__).with_name("transcripts")
READY = {"readinessProbe": {"tcpSocket": {"port": 80}}}
MISSPELT_PORT = {"readinessProbe": {"tcpSocket": {"port": "htp"}}}
SLOW_START = {"simulate.kube-actors.dev/ready-s": "5"}
SCENARIOS = {
    "pass": (app("web", 2), "--fault pod-kill --duration 20"),
    "out-of-time": (app("web", 2), "--fault drain --sweep-only --time 0.001s"),
    "outage-without-limit": (app("web"), "--fault drain --sweep-only"),
    "exceeded-limit": (
        app("web", 2, container=READY, annotations=SLOW_START, strategy={"type": "Recreate"}),
        "--fault rollout-restart --sweep-only --max-outage 1s --report out",
    ),
    "failed-start": (app("web", container=MISSPELT_PORT), "--recover 20s"),
    "unchecked-limit": (app("web", 2), "--fault pod-kill --sweep-only --max-drain 1m"),
}


@pytest.mark.parametrize("name", SCENARIOS)
def test_the_output_of_a_command_matches_its_transcript(name, tmp_path, monkeypatch):
    manifests, flags = SCENARIOS[name]
    monkeypatch.chdir(tmp_path)
    Path("app.yaml").write_text("\n---\n".join(map(json.dumps, manifests)))
    words = f"-f app.yaml --nodes 2 --jobs 1 --no-skip-idle {flags}"
    result = chaos_run(words)
    text = f"$ kube-actors chaos run {words}\n{result.stdout}exit code {result.exit_code}\n"
    check_transcript(TRANSCRIPTS / f"{name}.txt", text)


LIMITED = evolve(records.PLAN, limits=chaos.Limits(outage_s=10))
CHECKED = evolve(records.PLAN, real_time=True, skip_idle=True)
LOSS = reads(*["a"] * 5)
RUNS = {
    "locked-file": lambda: (PLAN, saved("locked-file")),
    "paused-worker": lambda: (PLAN, saved("paused-worker")),
    "lost-write-and-outage": lambda: (LIMITED, record(writes=LOSS, traffic=down(range(19)))),
    "replicas-differ": lambda: (LIMITED, record(writes=reads(*["ab a"] * 5))),
    "damaged-disk": lambda: (CHECKED, evolve(refused(1, ["!"] * 5), group="disk", title="disk")),
    "silent-service": lambda: (LIMITED, record(silences={WEB: Silence("timed out", 0, 1, False)})),
    "stalled-machine": lambda: (LIMITED, record(stalls=((20, 39),))),
    "starved-pods": lambda: (
        LIMITED,
        record(traffic=down(range(10, 40)), cpu_waits=(CpuWait(10, 40, 24),)),
    ),
}


@pytest.mark.parametrize("name", RUNS)
def test_the_output_for_a_recorded_run_matches_its_transcript(name):
    result = conclude(*RUNS[name]())
    outcome = Outcome([result], ending=Ending.COMPLETE)
    verdict, rows = verdict_of(outcome, {result.name: "REPLAY"}), outcome.table()
    log = chaos.RunLog()
    lines = [
        *log.lines(result, "REPLAY"),
        *chaos.closing_notes([result], rows, (), log.warnings),
        *chaos.verdict_screen([result], rows, verdict, closing.last_lines(verdict)),
        f"exit code {verdict.exit_code}\n",
    ]
    text = f"{result.set_up_error}\n" if result.set_up_error else "\n".join(lines)
    check_transcript(TRANSCRIPTS / f"{name}.txt", text)
