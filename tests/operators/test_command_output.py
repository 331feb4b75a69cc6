"""The next command that ``kube-actors test`` prints, and its report after an error."""

import json
import re
import shlex
import shutil
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from kube_actors.campaign import CampaignVerdict
from kube_actors.campaign.report import Report
from kube_actors.cli import main

EXAMPLES = Path(__file__).parents[2] / "examples" / "operators"
TEST = "--python swallowed_conflict.py --setup setup.yaml --step resize.yaml --schedules 1"
CONFLICT = "conflict,step=2,verb=update,resource=configmaps"


@pytest.fixture(autouse=True)
def examples(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    shutil.copytree(EXAMPLES, tmp_path / "work")
    monkeypatch.chdir(tmp_path / "work")


def invoke(options: str) -> Result:
    return CliRunner().invoke(main, ["test", *shlex.split(options), "--no-cache", "--jobs=1"])


def next_commands(result: Result) -> list[str]:
    (line,) = re.findall("\nnext, .*:\n  (.*)", result.output)
    return [each.removeprefix("kube-actors test ") for each in line.split(" && ")]


@pytest.mark.system
@pytest.mark.parametrize("runs", ["--explore --fault conflict", f"--seed 3 --inject {CONFLICT}"])
def test_the_suggested_rerun_still_finds_the_bug_after_the_operator_gains_an_extra_request(
    runs: str,
) -> None:
    commands = next_commands(invoke(f"{TEST} {runs} --findings 1"))
    assert commands[-1] == f"{TEST} --no-cache --jobs 1 --explore --fault conflict"
    assert [f"--seed 3 --inject {CONFLICT}" in each for each in commands[:-1]] == (
        [True] if "--inject" in runs else []
    )
    source, update = Path("swallowed_conflict.py"), "        update = client.update"
    refresh = "        found = await client.update(found)\n"
    source.write_text(source.read_text("utf-8").replace(update, refresh + update), "utf-8")
    assert invoke(commands[-1]).exit_code == 1


@pytest.mark.parametrize(
    ("options", "error"),
    [
        pytest.param("--report out --python bad.py", "does not start", marks=pytest.mark.system),
        ("--report out --python bad.py --without typo", "typo"),
        ("--report out --python bad.py --expect absent.yaml", "absent.yaml"),
        ("--report out --operator-image", "--from"),
        ("--config options.yaml --without typo", "typo"),
    ],
)
def test_an_error_overwrites_the_passing_report_of_an_earlier_command(
    options: str, error: str
) -> None:
    Path("bad.py").write_text("import not_installed", "utf-8")
    Path("options.yaml").write_text("{python: bad.py, report: out}", "utf-8")
    Report("earlier", CampaignVerdict("passed")).write(Path("out"))
    assert invoke(options).exit_code == 2
    assert 'errors="1"' in Path("out/junit.xml").read_text("utf-8")
    page = Path("out/report.html").read_text("utf-8")
    assert "ended by an error" in page
    assert error in page


def test_json_shows_no_pass_if_the_report_cannot_be_written(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def write(*_: object) -> Path:
        raise OSError("the disk is full")

    monkeypatch.setattr(Report, "write", write)
    result = invoke(f"{TEST} --settle 5 --runs 0 --json --report out")
    assert result.exit_code != 0
    assert json.loads(result.stdout)["passed"] is False
