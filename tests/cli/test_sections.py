"""The help lists commands and options by use."""

import re
import shlex

import click
import pytest
from click.testing import CliRunner

from kube_actors.cli import main


@pytest.mark.parametrize(
    ("group", "beginning"),
    [(main, "Find bugs:\n  chaos "), (main.commands["chaos"], "running cluster:\n  list ")],
    ids=["root", "chaos"],
)
def test_help_lists_each_visible_command_once_by_use(group: click.Group, beginning: str) -> None:
    context = click.Context(group)
    formatter = context.make_formatter()
    group.format_commands(context, formatter)
    text = formatter.getvalue()
    visible = [name for name, command in group.commands.items() if not command.hidden]
    assert sorted(re.findall(r"^  (\S+)", text, re.MULTILINE)) == sorted(visible)
    assert beginning in text


@pytest.mark.parametrize("path", ["test", "run", "up", "chaos run"])
def test_long_help_begins_with_examples_and_a_few_options_and_has_each_once(path: str) -> None:
    command = main
    for word in path.split():
        command = command.commands[word]
    text = CliRunner().invoke(main, [*path.split(), "--help"]).output
    sections = command.option_sections(click.Context(command))
    assert text.index("Examples:") < text.index("Usual options:") < text.index("\n  --")
    assert len(sections["Usual options"]) <= 8
    assert len(sections["Other options"]) <= 2, "name a new option in the command's sections"
    visible = [each for each in command.params if getattr(each, "hidden", None) is False]
    assert len(re.findall(r"^  -", text, re.MULTILINE)) == len(visible) + 1
    flags = {flag for each in visible for flag in each.opts}
    for example in re.findall(r"^    kube-actors (.*)", text, re.MULTILINE):
        words = shlex.split(example.partition(" -- ")[0], comments=True)
        assert {word for word in words if word.startswith("-")} <= flags
