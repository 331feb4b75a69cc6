"""The options of ``kube-actors test`` for what an operator needs outside the API."""

from pathlib import Path
from typing import TYPE_CHECKING

import click

from kube_actors.cli.flags import FILE, together
from kube_actors.cli.output import echo, show_progress
from kube_actors.cli.parameters import InputPath

if TYPE_CHECKING:
    from kube_actors.operators import OperatorTest, Record

stand_in_options = together(
    click.option(
        "--stand-ins", type=InputPath(), help="Scripted responses to its HTTP and exec calls."
    ),
    click.option(
        "--save-stand-ins",
        type=FILE,
        help="Make one run, and write a --stand-ins file with the calls that had no response.",
    ),
    click.option(
        "--images", type=InputPath(), help="An image catalogue: Python programs that its pods run."
    ),
)
"""Adds ``--stand-ins`` and its related options to a command."""


def suggest_stand_ins(fault_free: "Record") -> None:
    """Name the option that helps an operator whose connections failed without any fault."""
    for _, target in fault_free.refusals[:1]:
        echo(f"it could not reach {target}: --save-stand-ins FILE drafts responses", err=True)


def save_stand_ins(test: "OperatorTest", path: Path) -> None:
    """Write the test's stand-ins and a skeleton of the missing ones. Raises ValueError, OSError."""
    from kube_actors.operators import draft_stand_ins
    from kube_actors.serialization import EMPTY_FILE, FileKind, check_output, write_output

    given = test.arguments.get("stand_ins")
    is_extended = given and path.exists() and path.samefile(given)
    replaces = FileKind.unchanged(path.read_bytes()) if is_extended else EMPTY_FILE
    try:
        check_output(path, replaces)
    except FileExistsError:
        raise ValueError(f"{path} exists: to add to it, give it with --stand-ins too") from None
    text, added = draft_stand_ins(test)
    show_progress("", err=True)
    if not added:
        echo("the operator made no HTTP or exec call that lacks a response: nothing was written")
        return
    write_output(path, text, replaces)
    echo(f"new rules in {path}: {added}. Fill in their responses, and run with --stand-ins {path}")
