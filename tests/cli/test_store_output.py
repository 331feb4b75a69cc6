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


@pytest.mark.parametrize(("answering", "is_asked"), [("123", True), ("13", False)])
def test_remove_asks_only_if_a_bare_majority_would_be_left(monkeypatch, answering, is_asked):
    answer = {
        "store": {"members": {place: {"answers": place in answering} for place in "123"}},
        "members": [{"id": number, "learner": False, "address": ""} for number in (1, 2, 3)],
    }
    monkeypatch.setattr("kube_actors.cli.remote.request_json", lambda *_: answer)
    done = CliRunner().invoke(main, ["store", "remove", "1"], input="n\n")
    assert ("one more failure" in done.output) == is_asked


@pytest.mark.parametrize(
    ("words", "advice"), [(["disarm"], "use etcdctl"), (["rebuild", "2"], "such as store/3")]
)
def test_a_store_command_that_finds_no_cluster_or_directory_gives_a_remedy(
    tmp_path, monkeypatch, words, advice
):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("KUBECONFIG", raising=False)
    assert advice in CliRunner().invoke(main, ["store", *words]).output
