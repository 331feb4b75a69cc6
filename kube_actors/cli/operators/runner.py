"""Builds the operator under test from the options of ``kube-actors test``."""

import shlex
from typing import TYPE_CHECKING, Any

import click

if TYPE_CHECKING:
    from kube_actors.operators import Command, Program


def make_runner(
    operator: str | None, python: str | None, pace: float, options: dict[str, Any]
) -> "Command | Program":
    """Describe how to start the operator under test: as a command or as a Python program.

    ``interpreter``, ``arguments``, ``env`` and ``skip_idle`` are removed from ``options``. Raises
    UsageError or ValueError.
    """
    from kube_actors import operators

    interpreter, arguments, env = options.pop("interpreter"), options.pop("arguments"), {}
    for setting in options.pop("env"):
        name, equals, value = setting.partition("=")
        if not name or not equals:
            raise click.UsageError(f"--env takes NAME=VALUE, not {setting!r}")
        env[name] = value
    skip_idle = options.pop("skip_idle")
    if python and skip_idle is not None:
        raise click.UsageError("--skip-idle needs --operator: --python runs on virtual time")
    if python:
        return operators.Program(python, env, args=arguments, interpreter=interpreter)
    if interpreter:
        raise click.UsageError("--interpreter needs --python")
    line = f"{operator} {shlex.join(arguments)}" if arguments else operator
    return operators.Command(line or "", env, pace, skip_idle=skip_idle)
