"""Prints all output of the command line, with control characters escaped.

Names, messages and file contents are untrusted. They must neither send escape sequences to the
terminal nor forge a line, so only the caller can start a new line, never the text itself.
"""

import json
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, redirect_stdout, suppress
from contextvars import ContextVar
from typing import Any, Final, NoReturn

import click

_REDACT: ContextVar[Callable[[Any], Any]] = ContextVar("redact", default=lambda value: value)
_FAILURES: ContextVar[list[OSError]] = ContextVar("failures")
EXIT_CLOSED_PIPE: Final = 141
"""What a shell reports for a program that SIGPIPE has ended."""


@contextmanager
def guarded_output() -> Iterator[None]:
    """If the block fails after its output did, exit with 141 for a closed pipe, or else with 2.

    The failure of the output is remembered, because a command may turn it into any other error.
    """
    failures: list[OSError] = []
    token = _FAILURES.set(failures)
    try:
        yield
    except (Exception, SystemExit) as error:
        if isinstance(error, click.Abort):
            raise
        if isinstance(failures[0] if failures else error, BrokenPipeError):
            exit_with(EXIT_CLOSED_PIPE)
        if failures:
            exit_with(2, f"error: cannot write the output: {failures[0].strerror}")
        raise
    finally:
        _FAILURES.reset(token)


def exit_with(code: int, *lines: str) -> NoReturn:
    """Print lines on standard error if that is possible, and exit with ``code`` in any case."""
    with suppress(OSError):
        echo(*lines, err=True)
    for stream in filter(None, (sys.stdout, sys.stderr)):
        try:
            stream.flush()
        except OSError:  # Python would try again as it exits, and change the code to 120.
            with suppress(OSError):
                stream.close()
    sys.exit(code)


@contextmanager
def redacted_output() -> Iterator[None]:
    """Keep the values of Secrets out of the block's output, its reports and its error."""
    from kube_actors.campaign.redaction import redacting

    with redacting() as redactor:
        token = _REDACT.set(redactor.data)
        try:
            yield
        finally:
            _REDACT.reset(token)


def echo(*lines: str, err: bool = False) -> None:
    """Print each argument as exactly one line; line breaks inside it are escaped."""
    _write("".join(f"{_escaped(line)}\n" for line in _REDACT.get()(lines)), err)


def echo_report(report: object, *, err: bool = False) -> None:
    """Print a multi-line report, keeping its line breaks.

    The caller must already have escaped any untrusted text in it with ``printable``.
    """
    if text := str(report):
        echo(*text.removesuffix("\n").split("\n"), err=err)


def echo_json(value: Any, *, indent: int | None = 2) -> None:
    """Print a value as JSON, in ASCII."""
    _write(json.dumps(_REDACT.get()(value), indent=indent) + "\n", err=False)


def all_to_stderr() -> AbstractContextManager[object]:
    """Return a context in which standard output goes to standard error, and so stays empty."""
    return redirect_stdout(sys.stderr)


def show_progress(text: str, *, err: bool = False) -> None:
    """Overwrite the terminal's current line with a progress message; "" erases it.

    Nothing is printed if the output is not a terminal.
    """
    if is_terminal(err=err):
        _write(f"\r\x1b[K{_escaped(_REDACT.get()(text))}", err)


def is_terminal(*, err: bool = False) -> bool:
    """Check whether standard output, or standard error, is a terminal."""
    stream = sys.stderr if err else sys.stdout
    return stream is not None and stream.isatty()


def _escaped(line: str) -> str:
    if line.isprintable():  # The common case spares ``--help`` and ``--version`` an import.
        return line
    from kube_actors.serialization import printable

    return printable(line)


def _write(text: str, err: bool) -> None:
    try:
        _write_encodable(text, err)
    except OSError as error:
        if not (failures := _FAILURES.get([])):
            failures.append(error)
        raise


def _write_encodable(text: str, err: bool) -> None:
    try:
        click.echo(text, nl=False, err=err)
    except UnicodeEncodeError as error:  # The stream has a legacy encoding, such as cp1252.
        encoding = getattr(sys.stderr if err else sys.stdout, "encoding", error.encoding)
        click.echo(text.encode(encoding, "backslashreplace").decode(encoding), nl=False, err=err)
