"""The code blocks of the README and docs/ do what they say, as their reader would run them."""

import os
import re
import shlex
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import click
import pytest

from kube_actors.cli import main
from tests.examples.manual import Block, Terminal, read_blocks, shows

BLOCKS = read_blocks()
PYTHON = [each for each in BLOCKS if each.language == "python"]
CONSOLE = [each for each in BLOCKS if each.commands]
IMPORTED = {"badges.py"}
"""Files that another example runs."""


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


@contextmanager
def terminal_with_cluster(directory: Path) -> Iterator[Terminal]:
    with closing(Terminal(directory, BLOCKS, directory / "shared")) as terminal:
        up = "kube-actors up --runtime simulated --listen 127.0.0.1:0 --kubeconfig shared"
        terminal.run(up, [])
        yield terminal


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
    assert [each for each in PYTHON if not each.file and each.tier != "parse"] == []
    files = [each.file for each in BLOCKS if each.file]
    assert len(files) == len(set(files))
    for block in PYTHON:
        compile(block.text, block.page, "exec")


@pytest.mark.real_time
@pytest.mark.parametrize("tier", ["default", pytest.param("soak", marks=pytest.mark.soak)])
def test_every_python_file_runs(tier: str, tmp_path: Path) -> None:
    files = [each.file for each in PYTHON if each.file and each.tier == tier]
    tests = [name for name in files if name.startswith("test_")]
    programs = [name for name in files if name not in {*tests, *IMPORTED}]
    assert tests
    assert programs
    # One interpreter runs all programs: importing the package costs more than most of them.
    each = "import runpy, sys; [runpy.run_path(p, run_name='__main__') for p in sys.argv[1:]]"
    with closing(Terminal(tmp_path, BLOCKS, Path(os.devnull))) as terminal:
        terminal.run(shlex.join(["python", "-c", each, *programs]), [])
        terminal.run(shlex.join(["python", "-m", "pytest", "-p", "no:cacheprovider", *tests]), [])


@pytest.mark.real_time
@pytest.mark.kubectl
def test_the_cheap_commands_run_on_one_cluster(tmp_path: Path) -> None:
    def injects_faults(block: Block) -> bool:
        return "chaos" in block.text

    with terminal_with_cluster(tmp_path) as terminal:
        # Faults come last, so that no other command meets a cluster that is still recovering.
        for block in sorted(CONSOLE, key=injects_faults):
            if block.tier == "default":
                terminal.follow(block)


@pytest.mark.soak
@pytest.mark.real_time
@pytest.mark.parametrize("page", sorted({each.page for each in CONSOLE if each.tier == "soak"}))
def test_a_page_runs_from_top_to_bottom(page: str, tmp_path: Path) -> None:
    """The commands run as written, so the ports that they name must be free."""
    with terminal_with_cluster(tmp_path) as terminal:
        for block in CONSOLE:
            if block.page == page and block.tier != "parse":
                terminal.follow(block)
