"""The ``chaos`` commands and the blocking fault handles."""

import errno
import json
from pathlib import Path

import pytest
from click.testing import CliRunner

from kube_actors.cli.command import main
from kube_actors.faults import CATALOGUE
from kube_actors.testing import BlockingCluster
from tests.cluster.few_controllers import only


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
    def closed(*_: object) -> None:
        raise BrokenPipeError(errno.EPIPE, "Broken pipe")

    monkeypatch.setattr("kube_actors.cli.chaos_run.read_plan", closed)
    result = CliRunner().invoke(main, ["chaos", "run", "-f", str(tmp_path)])
    assert (result.exit_code, result.output) == (141, "")


def test_injected_faults_show_in_status_and_heal_one_by_one(tmp_path: Path) -> None:
    with BlockingCluster(
        1, 1, runtime="simulated", listen="127.0.0.1:0", dns=False, controllers=only()
    ) as cluster:
        kubeconfig = str(cluster.write_kubeconfig(tmp_path / "kubeconfig"))

        def run(line: str, code: int = 0) -> str:
            result = CliRunner().invoke(main, [*line.split(), "--kubeconfig", kubeconfig])
            assert result.exit_code == code, result.output
            return result.output

        assert "fault 1:" in run("chaos inject loss node/* --set probability=0.25 --for 2m")
        assert [handle.for_s for handle in cluster.faults.active] == [120]
        for bad in ("inject kill node/typo", "inject typo", "inject loss node/*", "end 1 9"):
            run(f"chaos {bad}", 2)
        with cluster.faults.duplicate("node/*", 0.5) as handle:
            assert "probability=0.25" in run("status")
            run("chaos end 1")
            assert [each.id for each in cluster.faults.active] == [handle.id]
        assert "FAULT" not in run("status")
        cluster.faults.loss("node/*", 0.1, for_s=0.01).wait()
        assert cluster.faults.active == ()
