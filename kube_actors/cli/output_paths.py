"""Checks of the paths that a command will write, so that no long run is lost to a wrong one."""

import os
from pathlib import Path
from typing import TYPE_CHECKING

import click

if TYPE_CHECKING:
    from kube_actors.serialization import FileKind


def check_outputs(**options: "tuple[Path | None, FileKind]") -> None:
    """Check each option's file, and that no two options name the same one. Raises UsageError."""
    from kube_actors.serialization import OutputError, check_output, is_stream

    seen: dict[str, str] = {}
    for option, (path, kind) in options.items():
        if path is None:
            continue
        try:
            check_output(path, kind)
        except OutputError as error:
            raise click.UsageError(
                f"--{option}: {path} cannot be written: {error.strerror}"
            ) from None
        first = seen.setdefault(os.path.realpath(path), option)
        if first != option and not is_stream(path):
            raise click.UsageError(f"--{first} and --{option} both name {path}: use two files")


def make_report_directory(path: Path) -> None:
    """Create the directory of ``--report``, if its files can be written. Raises UsageError."""
    from kube_actors.serialization import output_kinds

    try:
        Path(os.path.realpath(path)).mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise click.UsageError(f"--report: {path} cannot be written: {error.strerror}") from None
    check_outputs(report=(path / "report.html", output_kinds.PAGE))
    check_outputs(report=(path / "junit.xml", output_kinds.JUNIT))
