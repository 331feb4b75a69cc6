"""SIGTERM ends a campaign with its findings so far, its report and its JSON, and cleans up."""

import json
import os
import signal
import subprocess
import sys

import pytest
from click.testing import CliRunner

from kube_actors.cli import main
from kube_actors.cli.campaign_options import CampaignOptions
from tests.chaos.test_verdict import app

pytestmark = [pytest.mark.system, pytest.mark.skipif(os.name != "posix", reason="needs signals")]


@pytest.mark.parametrize(
    ("command", "cue"),
    [
        (
            "chaos run -f app.json --masters 1 --max-errors 0 --fault pod-kill --runs 99 --jobs 2",
            "replay:",
        ),
        ("lab run abd/no-recovery --shrink-time 5m", "violates"),
    ],
)
def test_sigterm_keeps_the_findings(command, cue, tmp_path):
    (tmp_path / "app.json").write_text(
        json.dumps({"apiVersion": "v1", "kind": "List", "items": app("web")})
    )
    (scratch := tmp_path / "tmp").mkdir()
    with subprocess.Popen(
        [sys.executable, "-m", "kube_actors", *command.split(), "--json", "--report", "out"],
        cwd=tmp_path,
        env=os.environ | {"TMPDIR": str(scratch)},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as process:
        assert any(cue in line for line in process.stderr)
        process.send_signal(signal.SIGTERM)
        output, errors = process.communicate()
    result = json.loads(output)
    assert (process.returncode, result["passed"], result["interrupted"]) == (130, False, True)
    assert result["findings"], errors
    assert "Traceback" not in errors
    assert "<failure" in (tmp_path / "out" / "junit.xml").read_text("utf-8")
    assert list(scratch.iterdir()) == []


def test_an_interrupted_campaign_without_findings_has_no_green_report(tmp_path, monkeypatch):
    expired = CampaignOptions.expired

    def interrupt_at_once(campaign):
        campaign.interrupt()
        return expired(campaign)

    monkeypatch.setattr(CampaignOptions, "expired", interrupt_at_once)
    command = ["sim", "run", "--scenario", "raft-3", "--runs", "50", "--report", str(tmp_path)]
    assert CliRunner().invoke(main, command).exit_code == 130
    assert "stopped early" in (tmp_path / "report.html").read_text("utf-8")
    assert "<error" in (tmp_path / "junit.xml").read_text("utf-8")


INTERRUPT_IN_FORK = """
import multiprocessing, os, signal
from kube_actors.campaign.workers import run_in_order

os.register_at_fork(after_in_parent=lambda: signal.raise_signal(signal.SIGINT))
signal.signal(signal.SIGINT, signal.default_int_handler)
try:
    print(list(run_in_order(abs, [1, 2], jobs=2)))
except KeyboardInterrupt:
    print("interrupted", multiprocessing.active_children())
"""


def test_an_interrupt_during_the_fork_of_a_worker_is_not_lost():
    command = [sys.executable, "-c", INTERRUPT_IN_FORK]
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    assert (done.stdout, done.stderr) == ("interrupted []\n", "")
