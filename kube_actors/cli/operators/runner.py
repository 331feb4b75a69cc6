"""Builds the operator under test from the options of ``kube-actors test``."""

import shlex
from functools import partial
from typing import TYPE_CHECKING, Any

import click

from kube_actors.cli.operators.once import once
from kube_actors.cli.output import echo
from kube_actors.cli.user_ids import map_user_ids

if TYPE_CHECKING:
    from kube_actors.operators import Command, Program


def _parse_copy(text: str) -> tuple[str, str]:
    source, separator, target = text.rpartition(":/")
    if not (source and separator):
        raise click.UsageError(f"--copy takes SOURCE:/PATH, not {text!r}")
    return f"/{target}", source


def _build(command: str, sandbox: bool) -> str:
    """Run the build, and describe its failure if it fails."""
    import subprocess

    from kube_actors.operators.discovery import build_prefix

    echo(f"building: {command}", err=True)
    if prefix := sandbox and build_prefix(command, partial(echo, err=True)):
        # In a session of its own, it cannot signal our process group.
        argv = [*prefix, "/bin/sh", "-c", command]
        done = subprocess.run(argv, capture_output=True, check=False, start_new_session=True)
        for line in done.stderr.decode(errors="replace").splitlines():
            if line.startswith("sandbox: "):
                echo(f"warning: {line}; if the operator needs it, build it first", err=True)
    else:
        done = subprocess.run(command, shell=True, capture_output=True, check=False)
    if done.returncode:
        output = (done.stdout + done.stderr).decode(errors="replace")[-2000:]
        return f"--build failed with exit code {done.returncode}\n{output}".strip()
    return ""


def make_runner(
    operator: str | None, python: str | None, pace: float, options: dict[str, Any]
) -> "Command | Program":
    """Describe how to start the operator under test: as a command or as a Python program.

    It is built if ``--build`` says how. The options used are removed from ``options``. Raises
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
        time = "skipped" if options["runtime"] else "virtual"
        raise click.UsageError(f"--skip-idle needs --operator: --python runs on {time} time")
    workdir, copies = options.pop("workdir"), dict(map(_parse_copy, options.pop("copy")))
    sandbox = bool(options.pop("sandbox"))
    if (build := options.pop("build")) and (failure := once(_build, build, sandbox)):
        raise click.UsageError(failure)
    map_user_ids([options["runtime"]])  # After the build, which may need the user's own Podman.
    if python:
        return operators.Program(
            python,
            env,
            args=arguments,
            interpreter=interpreter,
            workdir=workdir,
            copies=copies,
            sandbox=sandbox,
        )
    for flag, value in (("--interpreter", interpreter), ("--workdir", workdir)):
        if value:
            raise click.UsageError(f"{flag} needs --python")
    line = f"{operator} {shlex.join(arguments)}" if arguments else operator
    return operators.Command(
        line or "", env, pace, skip_idle=skip_idle, copies=copies or None, sandbox=sandbox
    )
