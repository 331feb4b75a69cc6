"""``kube-actors test``, and operators as real processes over HTTPS."""

import re
import shlex
import sys
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import psutil
import pytest
from click.testing import CliRunner

from kube_actors.cli import main
from kube_actors.operators import Command, OperatorBroken, OperatorTest, run_once
from tests.cluster.test_up import invoke, kube_actors
from tests.operators.corpus import FOLDER, SETUP
from tests.support.programs import KUBECTL

CLIENT = f"{KUBECTL} --cache-dir=$KUBECONFIG.cache"
HALF_DONE = f"""
{CLIENT} get databases --watch -o name | while read -r _; do
  {CLIENT} create configmap first && {CLIENT} create configmap second
done
"""


@pytest.mark.system("kubectl")
@pytest.mark.usefixtures("no_workloads")
def test_a_shell_script_is_killed_between_its_two_writes(kube_actors_test: Any) -> None:
    before = set(psutil.Process().children(recursive=True))
    with pytest.raises(OperatorBroken, match="Map second: there is none") as broken:
        kube_actors_test(
            HALF_DONE,
            setup=SETUP,
            expect="{kind: ConfigMap, metadata: {name: second}}",
            explore=True,
            faults="crash-after",
            without=("no-leak", "idempotent"),
            budget=1,
            settle_s=4,
            schedules=1,
        )
    finding = broken.value.verdict.findings[0]
    assert [point.fault for point in finding.faults] == ["crash-after"]
    (injected,) = finding.record.injected
    assert "configmaps default/first" in injected
    assert finding.recurrence[0] in (1, 2, 3)
    assert set(psutil.Process().children(recursive=True)) <= before


def test_a_failed_build_ends_the_command_with_its_output(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    build = "expr 6000 + 7; exit 3"
    result = CliRunner().invoke(main, ["test", "--operator", "touch started", "--build", build])
    assert result.exit_code == 2
    assert re.search(r"(?s)--build failed with exit code 3.*6007", result.stderr)
    assert not (tmp_path / "started").exists()


@pytest.mark.system
def test_python_operator_runs_as_a_process_with_an_accelerated_cluster_clock() -> None:
    command = Command([sys.executable, FOLDER / "hot_loop.py"], {"MENDED": "1"}, pace=2)
    expect = "{kind: Database, status: {size: 1}}"
    record = run_once(OperatorTest(command, setup=SETUP, expect=expect, without="idempotent"), 0)
    assert record.symptoms == {}
    assert {line.user for line in record.lines} == {"system:serviceaccount:default:operator"}


@pytest.mark.system
def test_the_command_explores_in_two_processes_and_writes_its_report(tmp_path: Path) -> None:
    scenario = ("--python", str(FOLDER / "client_half_done.py"), "--setup", str(SETUP))
    replayed = ("--schedules", "2", "--jobs", "2", "--fault", "crash-after", "--settle", "5")
    search = ("--explore", *replayed)
    result = kube_actors("test", *scenario, *search, "--report", "out", cwd=tmp_path, timeout_s=500)
    assert (result.returncode, "Traceback" in result.stderr) == (1, False)
    suite = ElementTree.parse(tmp_path / "out" / "junit.xml").getroot()
    assert (suite.get("tests"), suite.get("failures")) == ("3", "1")  # One case has no faults.
    assert '"fault":"lose-answer"' in (tmp_path / "out" / "finding-1.jsonl").read_text()
    (replay,) = re.findall("replay: kube-actors (.*)", result.stdout)
    assert shlex.split(replay) == ["test", *scenario, *replayed, "--point", "1"]


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_kopf_package_gets_its_options_and_the_replay_command_keeps_them(tmp_path: Path) -> None:
    (tmp_path / "backups").mkdir()
    (tmp_path / "backups" / "__init__.py").write_text(
        "import kopf\nkopf.on.create('databases')(lambda **_: None)"
    )
    scenario = ["--python", "-m", "backups", "--setup", str(SETUP), "--settle", "5"]
    options = ["--", "--namespace", "elsewhere"]
    result = invoke("test", *scenario, "--schedules=1", "--runs=0", *options, cwd=tmp_path)
    assert "writes nothing" in result.stdout
    (replay,) = re.findall("replay: kube-actors (.*)", result.stdout)
    words = shlex.split(replay)
    assert (words[1:6], words[-5:]) == (scenario[:5], ["--runs", "0", *options])


@pytest.mark.parametrize(
    ("arguments", "code", "message"),
    [
        ((), 2, "give either --operator"),
        pytest.param(
            ("--operator", "true", "--masters", "2"),
            2,
            "use 1, 3 or 5",
            marks=pytest.mark.linux("operators as commands"),
        ),
        pytest.param(("--operator", "./nothing"), 2, "cannot be run", marks=pytest.mark.system),
        pytest.param(
            ("--operator", "echo A_URL is not set; false"),
            2,
            "\nremedy: set the variable",
            marks=pytest.mark.system,
        ),
        (("--list",), 0, "time-travel"),
    ],
)
@pytest.mark.usefixtures("no_workloads")
def test_the_test_command_prints_usage_errors_and_the_list_of_faults(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    arguments: tuple[str, ...],
    code: int,
    message: str,
) -> None:
    monkeypatch.chdir(tmp_path)
    result = CliRunner().invoke(main, ["test", *arguments])
    assert (result.exit_code, message in result.output) == (code, True), result.output
