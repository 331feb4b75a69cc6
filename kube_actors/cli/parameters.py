"""Parameter types that several commands share: files, counts, durations and shares."""

import json
import math
from collections.abc import Iterable
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

JOBS = click.IntRange(1)
NODES = click.IntRange(1, 1_000_000)
"""The nodes of a campaign's cluster. The limit is that of any cluster."""
SEED = click.IntRange(0)
SEED.name = "seed"


class InputPath(click.Path):
    """A click parameter type for an existing input file; ``-`` means standard input.

    Read the value with ``kube_actors.serialization``, which handles both. The command's reports do
    not replace the file.
    """

    def __init__(self, *, dir_okay: bool = False) -> None:
        super().__init__(exists=True, dir_okay=dir_okay, path_type=Path)

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        """Check that the argument names an existing file; return ``STDIN`` for ``-``."""
        from kube_actors.serialization import STDIN, kept_input

        if value == "-":
            return STDIN
        path: Any = super().convert(value, param, ctx)
        if ctx is not None:
            ctx.with_resource(kept_input(path))
        return path


class UserPath(click.Path):
    """A click parameter type for a path in which ``~`` is expanded, also in ``--option=~/file``."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        """Expand the path before it is checked."""
        if value == "" and self.type is Path:  # It would become the working directory.
            self.fail("the path is empty; is a variable not set?", param, ctx)
        if str(value).startswith("~"):
            from kube_actors.serialization import expand_home

            value = str(expand_home(value))
        return super().convert(value, param, ctx)


class Manifest(InputPath):
    """A click parameter type for a manifest: a path, or its objects written out in braces."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        """Return written objects as they are, and check anything else as a path."""
        is_inline = str(value).startswith("{") and ":" in str(value)
        return value if is_inline else super().convert(value, param, ctx)


class Limit(click.FloatRange):
    """A click parameter type for a positive number that is used as a limit.

    It rejects NaN, which would pass the range check and never be reached.
    """

    def __init__(self, *, zero_okay: bool = False) -> None:
        super().__init__(min=0, min_open=not zero_okay)

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        """Convert the argument to a number, and reject it unless it is positive."""
        if math.isnan(number := super().convert(value, param, ctx)):
            self.fail(f"{str(value)!r} is not a number.", param, ctx)
        return number


class Duration(Limit):
    """A click parameter type for a positive time in seconds: ``90``, ``30s`` or ``5m``."""

    name = "duration"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        """Convert the argument to seconds."""
        return super().convert(Number("s").convert(value, param, ctx), param, ctx)


class Share(Limit):
    """A click parameter type for a number from 0 to 1: ``0.2`` or ``20%``."""

    name = "share"

    def __init__(self) -> None:
        super().__init__(zero_okay=True)
        self.max = 1

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        """Convert the argument to a share."""
        return super().convert(Number("share").convert(value, param, ctx), param, ctx)


class Number(click.types.FloatParamType):
    """A click parameter type for seconds (``s``) or a ``share``, whose range the callee checks."""

    def __init__(self, unit: str, *, whole: bool = False) -> None:
        self._unit, self._whole = unit, whole
        self.name = "duration" if unit == "s" else unit

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        """Convert a plain number, or one with a unit."""
        try:
            number = float(value)
        except ValueError:
            from kube_actors.serialization import Malformed, in_unit

            try:
                number = float(in_unit(value, self._unit))
            except Malformed as error:
                self.fail(error.text, param, ctx)
        if self._whole and not number.is_integer():
            self.fail(f"{value!r} is not a whole number of seconds.", param, ctx)
        return int(number) if self._whole else number


def is_given(name: str) -> bool:
    """Check whether an option of the current command is on the command line."""
    return click.get_current_context().get_parameter_source(name) is ParameterSource.COMMANDLINE


def reject_given(needs: str, *patterns: str) -> None:
    """Raise UsageError if the command line has a flag that matches a pattern, as ``--audit-*``.

    The caller has found that the option ``needs`` is absent, without which they have no effect.
    """
    for parameter in click.get_current_context().command.params:
        flag = parameter.opts[0]
        if is_given(parameter.name or "") and any(fnmatchcase(flag, each) for each in patterns):
            raise click.UsageError(f"{flag} has no effect without {needs}")


def parse_assignments(flag: str, texts: Iterable[str]) -> dict[str, Any]:
    """Parse the NAME=VALUE arguments of ``flag``; a value is a number, a boolean or a string."""
    values: dict[str, Any] = {}
    for text in texts:
        name, equals, value = text.partition("=")
        if not equals:
            raise click.UsageError(f"{flag}: expected NAME=VALUE, got {text!r}")
        try:
            values[name] = json.loads(value.lower() if value in ("True", "False") else value)
        except ValueError:
            values[name] = value
    return values
