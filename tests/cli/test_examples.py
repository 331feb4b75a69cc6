"""``kube-actors examples`` lists and copies the examples, and keeps the user's changes."""

from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from kube_actors.cli import main

SOURCE = Path(__file__).parents[2] / "examples"


@pytest.fixture(autouse=True)
def empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def examples(*arguments: str) -> Result:
    return CliRunner().invoke(main, ["examples", *arguments])


def contents(root: Path) -> dict[str, bytes]:
    files = [path for path in root.rglob("*") if path.is_file()]
    return {str(path.relative_to(root)): path.read_bytes() for path in files}


def test_the_list_copies_nothing() -> None:
    assert "\nweb  " in examples().output
    assert contents(Path()) == {}


def test_every_example_is_copied_without_bytecode() -> None:
    assert examples("--all", "--to", "mine").exit_code == 0
    sources = {name: data for name, data in contents(SOURCE).items() if "__pycache__" not in name}
    del sources["README.md"]  # The index is not an example.
    assert contents(Path("mine")) == sources


@pytest.mark.parametrize("name", ["embed", "embed.py", "./examples/embed.py"])
def test_a_name_may_be_written_as_a_path(name: str) -> None:
    assert examples(name).output == "copied examples/embed.py\n"
    assert list(contents(Path())) == ["examples/embed.py"]


def test_a_changed_file_is_kept_and_a_deleted_one_restored() -> None:
    examples("raft")
    changed, deleted, *_ = sorted(Path("examples/raft").iterdir())
    changed.write_text("mine")
    deleted.unlink()
    warning, _ = examples("raft").output.splitlines()
    assert f"kept your changed {changed}" in warning
    assert (changed.read_text(), deleted.exists()) == ("mine", True)


@pytest.mark.parametrize(
    ("name", "advice"),
    [("operator", "mean 'operators'"), ("lab/figure_8.py", "mean 'lab'"), ("..", "choose from")],
)
def test_a_wrong_name_gets_advice_and_nothing_is_copied(name: str, advice: str) -> None:
    result = examples("web", name)
    assert (result.exit_code, contents(Path())) == (2, {})
    assert advice in result.output


def test_a_file_in_place_of_a_folder_is_a_clear_error() -> None:
    Path("web").touch()
    result = examples("web", "--to", ".")
    assert result.exit_code == 1
    assert "cannot copy to web" in result.output
