"""What ``store add`` and ``store disarm`` print is true for the cluster that answered."""

import pytest
from click.testing import CliRunner

from kube_actors.cli import main

ALARM = {"member": 1, "kind": "nospace", "text": "9 of 10 bytes are used"}


def output(monkeypatch, answer, *arguments):
    monkeypatch.setattr("kube_actors.cli.remote.request_json", lambda *_: answer)
    done = CliRunner().invoke(main, ["store", *arguments])
    assert done.exit_code == 0
    return done.output


@pytest.mark.parametrize("can_join", [True, False])
def test_add_advises_a_master_process_only_if_one_can_join(monkeypatch, can_join):
    text = output(monkeypatch, {"members": [{"id": 4}], "can_join": can_join}, "add", "m4")
    assert text.startswith("m4 is member 4, a learner")
    assert ("--join m4@4" in text, "store remove 4" in text) == (can_join, not can_join)


@pytest.mark.parametrize(
    ("alarms", "text"),
    [([ALARM], "store/1 NOSPACE alarm was cleared\n"), ([], "no NOSPACE alarm is raised\n")],
)
def test_disarm_says_what_it_cleared(monkeypatch, alarms, text):
    assert output(monkeypatch, {"alarms": alarms}, "disarm") == text
