"""Input that a release ran correctly is not refused. What looks like a mistake gets a warning."""

import pytest
from click.testing import CliRunner
from kube_actors.lab.real.machine import Machine
from kube_actors.lab.real.outcomes import FILE_NAME

from kube_actors.cli import main
from kube_actors.cli.campaign_options import CampaignOptions
from kube_actors.lab import Experiment, LabError, Node, load_protocol
from tests.compat.lab_samples import Board, board


@pytest.mark.parametrize(
    ("text", "warning"),
    [
        ("clients: {euro: 1}\nnodes: [us, eu]", 'unknown region "euro"; did you mean eu'),
        ("latency_ms: {us: {eu: 9, su: 1}}\nnodes: [us, eu]", 'unknown region "su"'),
        ("faults: [{at_s: 1, fault: kill, targets: 'node[region!=b]'}]\nnodes: [a]", 'region "b"'),
        (
            "faults: [{at_s: 1, fault: kill, targets: 'node[regon!=a]'}]\nnodes: [a]",
            "unknown label",
        ),
    ],
)
def test_an_unknown_region_is_a_warning(text, warning, tmp_path, caplog):
    (tmp_path / "e.yaml").write_text(f"seeds: 0\n{text}\n")
    assert Experiment.read(tmp_path / "e.yaml").points
    (message,) = caplog.messages
    assert warning in message


def test_an_unknown_function_is_one_warning(caplog):
    class Deletes(Node):
        functions = ("read", "write", "delete")

    for _ in range(2):
        load_protocol(Deletes).validate(3)
    (message,) = caplog.messages
    assert "Deletes.functions has 'delete'" in message


def test_many_jobs_and_nodes_are_accepted(capsys):
    words = ["-f", __file__, "--jobs", "300", "--nodes", "70000"]
    given = main.commands["chaos"].get_command(None, "run").make_context("run", words).params
    assert (given["nodes"], CampaignOptions(given, 1, False).jobs) == (70_000, 256)
    assert "using 256 parallel runs" in capsys.readouterr().err


@pytest.mark.anyio
@pytest.mark.real_time
async def test_a_call_that_never_fit_is_skipped_only_in_a_log_without_outcomes(tmp_path, caplog):
    with pytest.MonkeyPatch.context() as patch:
        # As release ebf3a89b did, log a call without checking it.
        patch.setattr(Machine, "_describe_mismatch", lambda *_: "")
        async with board(tmp_path) as replica:
            with pytest.raises(TypeError):
                await replica.write(Board.post)
            await replica.write(Board.post, "kept")
    with pytest.raises(LabError, match="parameters differ"):
        async with board(tmp_path) as replica:
            await replica.read(id)
    (tmp_path / "board" / FILE_NAME).unlink()
    for _ in range(2):
        async with board(tmp_path) as replica:
            assert await replica.read(lambda board: board.pinned) == ["kept"]
    assert "the call has no effect" in caplog.text


def test_the_command_that_adds_an_api_rule_warns_of_an_impossible_filter(monkeypatch):
    def accept(_, add):
        return {"rules": [{"rule": {**rule, "name": "a"}} for rule in add]}

    monkeypatch.setattr("kube_actors.cli.chaos._request_rules", accept)
    result = CliRunner().invoke(main, ["chaos", "api", "add", "status", "--verb", "POST"])
    assert result.exit_code == 0, result.output
    assert "warning: rule a: verbs: 'POST' can match nothing" in result.stderr
