"""Generates docs/cli.md from the definitions of the commands."""

import inspect
from collections.abc import Iterator

import click

from kube_actors.cli import main
from kube_actors.cli.sections import SectionedCommand
from tests.docs.markdown import fenced, generated_note, paragraph

INTRODUCTION = """\
`kube-actors` is also available as `python -m kube_actors`. Every command takes `-h` or `--help`.
For completion, put `source <(kube-actors completion bash)` into your shell's startup file; `zsh`
and `fish` have scripts too."""


def page() -> str:
    """Return the text of the page."""
    root = click.Context(main, info_name="kube-actors")
    contents = ", ".join(f"[`{each.info_name}`](#{each.info_name})" for each in _children(root))
    head = ("# Command line", generated_note("command_reference"), INTRODUCTION)
    return "\n\n".join((*head, f"Commands: {contents}.", *_subcommands(root))) + "\n"


def _children(parent: click.Context) -> Iterator[click.Context]:
    if isinstance(parent.command, click.Group):
        for name, command in sorted(parent.command.commands.items()):
            if not command.hidden:
                yield click.Context(command, info_name=name, parent=parent)


def _subcommands(parent: click.Context) -> Iterator[str]:
    """Yield the Markdown blocks that describe every command below ``parent``."""
    for context in _children(parent):
        command, path = context.command, context.command_path
        yield f"{'###' if parent.parent else '##'} {path.removeprefix('kube-actors ')}"
        yield fenced(" ".join((path, *command.collect_usage_pieces(context))))
        for text in inspect.cleandoc(command.help or "").split("\n\n"):
            # Click does not rewrap a paragraph that starts with a backspace.
            yield fenced(text.removeprefix("\b\n")) if text.startswith("\b") else paragraph(text)
        for heading, rows in _options(context).items():
            if rows:
                yield "\n".join((f"| {heading} | Meaning |", "|---|---|", *map(_row, rows)))
        yield from _subcommands(context)


def _options(context: click.Context) -> dict[str, list[tuple[str, str]]]:
    """Return the flags and the help of a command's options, under the headings of its help."""
    if isinstance(context.command, SectionedCommand):
        return context.command.option_sections(context)
    options = [each for each in context.command.params if isinstance(each, click.Option)]
    return {"Option": [record for each in options if (record := each.get_help_record(context))]}


def _row(option: tuple[str, str]) -> str:
    flags, meaning = option
    # Inside a code span in a table, GitHub needs a backslash before a bar, and mkdocs would print
    # that backslash. So each bar stands between two code spans.
    spans = "&#124;".join(f"`{part}`" for part in flags.split("|"))
    return f"| {spans} | {paragraph(meaning).replace('|', '&#124;')} |"
