"""The manual's code blocks do what they say. Each page starts in an empty directory."""

import os
import re
import shlex
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import click
import pytest

from kube_actors.cli import main
from tests.examples.manual import TUTORIALS, Block, Terminal, read_blocks, shows

BLOCKS = read_blocks()
PYTHON = [each for each in BLOCKS if each.language == "python"]
CONSOLE = [each for each in BLOCKS if each.commands]
GUIDES = [block for block in BLOCKS if block.page not in TUTORIALS]
IMPORTED = {"badges.py"}
"""Files that another example runs."""
OWN_CLUSTER = {"faults.md"}
"""Pages that would disturb the cluster which the others share."""
RUN_PROGRAMS = """
import contextlib, pathlib, runpy, sys
for path in map(pathlib.Path, sys.argv[1:]):
    with contextlib.chdir(path.parent):
        runpy.run_path(path.name, run_name="__main__")
"""


def parse(arguments: list[str]) -> None:
    """Check a command line against the CLI's definition, without running it or opening files."""
    context = click.Context(main, info_name="kube-actors")
    while isinstance(context.command, click.Group) and not arguments[0].startswith("-"):
        name, command, arguments = context.command.resolve_command(context, arguments)
        assert command is not None
        context = click.Context(command, info_name=name, parent=context)
    values, extra, _ = context.command.make_parser(context).parse_args(arguments)
    if extra:
        raise click.UsageError(f"unexpected arguments {extra}")
    for parameter in context.command.params:
        value = values.get(parameter.name)
        if isinstance(value, str) and not isinstance(parameter.type, click.Path):
            parameter.type.convert(value, parameter, context)


def blocks_of(page: str) -> list[Block]:
    return [block for block in GUIDES if block.page == page]


@contextmanager
def running_cluster(directory: Path) -> Iterator[Path]:
    with closing(Terminal(directory, [], directory / "shared")) as terminal:
        terminal.run("kube-actors up --runtime simulated --kubeconfig shared", [])
        yield directory / "shared"


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    with running_cluster(tmp_path_factory.mktemp("manual")) as kubeconfig:
        yield kubeconfig


def test_every_command_parses() -> None:
    commands = [command for block in CONSOLE for command, _ in block.commands]
    ours = [each for each in commands if each.startswith("kube-actors ")]
    assert len(ours) > 40
    for command in ours:
        parse(shlex.split(re.sub(r" \$JOIN| > \S+$| &$", "", command))[1:])


@pytest.mark.parametrize("line", ["upp", "up --paeg", "up --runtime docker", "store members 1"])
def test_a_wrong_command_does_not_parse(line: str) -> None:
    with pytest.raises(click.UsageError):
        parse(line.split())


def test_shown_output_is_compared() -> None:
    assert shows("DEGRADED: store/2 leads", " DEGRADED: … leads")
    assert not shows("healthy: store/2 leads", "DEGRADED: …")


def test_no_block_escapes_these_tests() -> None:
    assert [each for each in BLOCKS if each.language in {"py", "sh", "bash", "shell"}] == []
    assert [each for each in PYTHON if not each.file and each.runs] == []
    files = [(block.page, block.file) for block in BLOCKS if block.file]
    assert len(files) == len(set(files))
    for block in PYTHON:
        compile(block.text, block.page, "exec")


@pytest.mark.real_time
@pytest.mark.system
def test_every_python_file_runs(tmp_path: Path) -> None:
    files = [block for block in GUIDES if block in PYTHON and block.runs]
    programs = []
    for page in sorted({block.page for block in files}):
        names = [block.file for block in files if block.page == page and block.file]
        tests = [name for name in names if name.startswith("test_")]
        programs += [f"{page}/{name}" for name in names if name not in {*tests, *IMPORTED}]
        with closing(Terminal(tmp_path / page, blocks_of(page), Path(os.devnull))) as terminal:
            for block in blocks_of(page):
                if re.fullmatch(r"\$ kube-actors examples .*\n", block.text):
                    terminal.follow(block)
            if tests:
                terminal.run(shlex.join(["python", "-m", "pytest", *tests]), [])
    assert 0 < len(programs) < len(files)
    # One interpreter runs all programs: importing the package costs more than most of them.
    with closing(Terminal(tmp_path, [], Path(os.devnull))) as terminal:
        terminal.run(shlex.join(["python", "-c", RUN_PROGRAMS, *programs]), [])


@pytest.mark.system("kubectl", "helm", "etcdctl", "curl")
@pytest.mark.real_time
@pytest.mark.parametrize(
    "page", sorted({each.page for each in GUIDES if each.commands and each.runs})
)
def test_a_page_runs_from_top_to_bottom(page: str, tmp_path: Path, shared_cluster: Path) -> None:
    blocks = [block for block in blocks_of(page) if block.runs]
    with ExitStack() as stack:
        kubeconfig = shared_cluster
        if page in OWN_CLUSTER:
            kubeconfig = stack.enter_context(running_cluster(tmp_path))
        terminal = stack.enter_context(
            closing(Terminal(tmp_path / page, blocks_of(page), kubeconfig))
        )
        for block in blocks:
            terminal.follow(block)
