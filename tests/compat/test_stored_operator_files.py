"""The files of operator tests keep the meaning that a release gave them."""

import shlex

import pytest
import yaml
from click.testing import CliRunner

from kube_actors.cli import main
from kube_actors.operators import OperatorTest, Program, run_once
from kube_actors.operators.stand_ins.script import CONVERTER, read_script
from tests.compat.conftest import since, unpack


@pytest.fixture(params=since("23a51a1a"))
def stored(request, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return unpack(f"operators/{request.param}", tmp_path)


def test_saved_options_give_the_same_command(stored):
    result = CliRunner().invoke(main, ["test", "--dry-run"])
    today, then = (
        main.commands["test"].make_context("test", shlex.split(text)[2:]).params
        for text in (result.stdout, (stored / "command.txt").read_text())
    )
    assert today == then
    assert "stand-ins.yaml" in result.stdout


def test_a_saved_number_of_seeds_is_a_number_of_runs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "kube-actors-test.yaml").write_text('operator: "true"\nseeds: "7"\n')
    assert "--runs 7" in CliRunner().invoke(main, ["test", "--dry-run"]).stdout


@pytest.mark.parametrize("name", ["written.yaml", "stand-ins.yaml"])
def test_stand_ins_are_read_whole(stored, name):
    written = yaml.safe_load((stored / name).read_text())
    assert (len(written["http"]), len(written["exec"])) == (2, 1)
    assert CONVERTER.write(read_script(stored / name)) == written


@pytest.mark.system
def test_an_accepted_finding_keeps_its_id(stored):
    (line,) = (stored / "accepted.txt").read_text().splitlines()[1:]
    result = CliRunner().invoke(main, ["test", "--runs", "1"])
    assert result.exit_code == 0, result.output
    assert line.split()[0] in result.output
    assert "did not occur in these runs" not in result.output


@pytest.mark.system
@pytest.mark.parametrize("stored", since("5ce229a0"), indirect=True)
def test_a_recorded_scenario_takes_every_step(stored):
    steps = [stored / "kube-actors-scenario.yaml"]
    test = OperatorTest(Program("logged_secret.py"), setup=stored / "setup.yaml", steps=steps)
    verbs = [step.text.split()[0] for step in test.steps]
    assert verbs[-5:] == ["apply", "wait", "delete", "patch", "patch"]
    record = run_once(test, 0)
    (shop,) = (obj for key, obj in record.end.items() if key.resource == "databases")
    assert (shop["spec"], shop["status"], record.symptoms) == ({"size": 3}, {"phase": "Old"}, {})
