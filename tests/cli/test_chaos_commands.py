"""The ``chaos`` commands that need no running cluster."""

import errno
import json
from pathlib import Path

import pytest
from click.testing import CliRunner

from kube_actors.cli.command import main
from kube_actors.faults import CATALOGUE


def test_list_prints_every_fault_with_its_targets_and_effect() -> None:
    lines = CliRunner().invoke(main, ["chaos", "list"]).output.splitlines()
    assert [line.split(maxsplit=3) for line in lines[1:]] == [
        [spec.name, spec.group, ",".join(spec.targets), spec.meaning] for spec in CATALOGUE.values()
    ]


def test_list_as_json_includes_the_fields() -> None:
    listed = json.loads(CliRunner().invoke(main, ["chaos", "list", "--json"]).output)
    fields = {each["name"]: [field["name"] for field in each["fields"]] for each in listed}
    assert list(fields) == list(CATALOGUE)
    assert "probability" in fields["loss"]


def test_run_does_not_report_a_closed_pipe_as_a_usage_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def closed(_: object) -> None:
        raise BrokenPipeError(errno.EPIPE, "Broken pipe")

    monkeypatch.setattr("kube_actors.cli.chaos_run._plan", closed)
    result = CliRunner().invoke(main, ["chaos", "run", "-f", str(tmp_path)])
    assert (result.exit_code, result.output) == (1, "")
