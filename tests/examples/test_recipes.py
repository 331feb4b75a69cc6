"""The manual's code blocks do what they say. Each page starts in an empty directory."""

import os
import re
import shlex
from collections.abc import Iterator
from contextlib import closing, contextmanager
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


def pages_with_commands(tier: str) -> list[str]:
    return sorted({block.page for block in GUIDES if block.commands and block.tier == tier})


@contextmanager
def shared_cluster(directory: Path) -> Iterator[Path]:
    with closing(Terminal(directory, [], directory / "shared")) as terminal:
        up = "kube-actors up --runtime simulated --listen 127.0.0.1:0 --kubeconfig shared"
        terminal.run(up, [])
        yield directory / "shared"


def follow_page(page: str, tiers: set[str], root: Path, kubeconfig: Path) -> None:
    with closing(Terminal(root / page, blocks_of(page), kubeconfig)) as terminal:
        for block in blocks_of(page):
            if block.tier in tiers:
                terminal.follow(block)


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
    files = [(block.page, block.file) for block in BLOCKS if block.file]
    assert len(files) == len(set(files))
    for block in PYTHON:
        compile(block.text, block.page, "exec")


@pytest.mark.real_time
@pytest.mark.parametrize("tier", ["default", pytest.param("soak", marks=pytest.mark.system)])
def test_every_python_file_runs(tier: str, tmp_path: Path) -> None:
    files = [block for block in GUIDES if block in PYTHON and block.tier == tier]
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


@pytest.mark.real_time
@pytest.mark.system("kubectl")
def test_the_cheap_commands_run_on_one_cluster(tmp_path: Path) -> None:
    def injects_faults(page: str) -> bool:
        return any("$ kube-actors chaos" in block.text for block in blocks_of(page))

    with shared_cluster(tmp_path) as kubeconfig:
        # Faults come last, so that no other command meets a cluster that is still recovering.
        for page in sorted(pages_with_commands("default"), key=injects_faults):
            follow_page(page, {"default"}, tmp_path, kubeconfig)


@pytest.mark.system
@pytest.mark.real_time
@pytest.mark.parametrize("page", pages_with_commands("soak"))
def test_a_page_runs_from_top_to_bottom(page: str, tmp_path: Path) -> None:
    """The commands run as written, so the ports that they name must be free."""
    with shared_cluster(tmp_path) as kubeconfig:
        follow_page(page, {"default", "soak"}, tmp_path, kubeconfig)
