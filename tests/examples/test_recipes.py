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
from tests.examples.manual import LAB_GUIDES, PATH, TUTORIALS, Block, Terminal, read_blocks, shows
from tests.examples.suggestions import follow_suggestions, suggestions_of
from tests.fork_server import preloaded_programs

BLOCKS = read_blocks()
PYTHON = [each for each in BLOCKS if each.language == "python"]
CONSOLE = [each for each in BLOCKS if each.commands]
GUIDES = [block for block in BLOCKS if block.page not in TUTORIALS]
IMPORTED = {"badges.py"}
"""Files that another example runs."""
OWN_CLUSTER = {"faults.md"}
"""Pages that would disturb the cluster which the others share."""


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


def unnamed_files(page: str) -> list[str]:
    """Return a page's Python files, except those that its commands or other files run."""
    blocks = [block for block in blocks_of(page) if block.runs]
    commands = {command for block in blocks for command, _ in block.commands}
    names = [block.file for block in blocks if block in PYTHON and block.file]
    return [name for name in names if name not in IMPORTED and f"python {name}" not in commands]


@pytest.fixture(scope="module")
def path() -> list[str]:
    return [str(preloaded_programs()), *PATH]


@contextmanager
def running_cluster(directory: Path, path: list[str]) -> Iterator[Path]:
    with closing(Terminal(directory, [], directory / "shared", path)) as terminal:
        terminal.run("kube-actors up --runtime simulated --kubeconfig shared", [])
        yield directory / "shared"


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory: pytest.TempPathFactory, path: list[str]) -> Iterator[Path]:
    with running_cluster(tmp_path_factory.mktemp("manual"), path) as kubeconfig:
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
    assert unnamed_files("pytest.md")
    for block in PYTHON:
        compile(block.text, block.page, "exec")


@pytest.mark.real_time
@pytest.mark.system
@pytest.mark.parametrize("page", sorted(filter(unnamed_files, {each.page for each in PYTHON})))
def test_every_python_file_runs(page: str, tmp_path: Path, path: list[str]) -> None:
    names = unnamed_files(page)
    with closing(Terminal(tmp_path, blocks_of(page), Path(os.devnull), path)) as terminal:
        for block in blocks_of(page):
            if re.fullmatch(r"\$ kube-actors examples .*\n", block.text):
                terminal.follow(block)
        if tests := [name for name in names if name.startswith("test_")]:
            terminal.run(shlex.join(["python", "-m", "pytest", *tests]), [])
        for name in names:
            if name not in tests:
                terminal.run(f"python {name}", [])


@pytest.mark.system("kubectl", "helm", "etcdctl", "curl")
@pytest.mark.real_time
@pytest.mark.parametrize(
    "page", sorted({each.page for each in GUIDES if each.commands and each.runs} | {*LAB_GUIDES})
)
def test_a_page_runs_from_top_to_bottom(
    page: str, tmp_path: Path, shared_cluster: Path, path: list[str]
) -> None:
    blocks = [block for block in blocks_of(page) if block.runs]
    with ExitStack() as stack:
        kubeconfig = shared_cluster
        if page in OWN_CLUSTER:
            kubeconfig = stack.enter_context(running_cluster(tmp_path, path))
        terminal = stack.enter_context(
            closing(Terminal(tmp_path / page, blocks_of(page), kubeconfig, path))
        )
        for block in blocks:
            terminal.follow(block)
        follow_suggestions(terminal, suggestions_of(page))
