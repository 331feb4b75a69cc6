"""Builds the operator under test from the options of ``kube-actors test``."""

import shlex
from collections.abc import Iterable
from contextlib import ExitStack
from functools import partial
from typing import TYPE_CHECKING, Any

import click

from kube_actors.cli.operators.once import once
from kube_actors.cli.output import echo
from kube_actors.cli.user_ids import map_user_ids

if TYPE_CHECKING:
    from kube_actors.api import Object
    from kube_actors.operators import Command, Program

"""The key in ``Context.meta`` for the user's ``--runtime``, once a missing image rules it out."""


def _parse_copy(text: str) -> tuple[str, str]:
    source, separator, target = text.rpartition(":/")
    if not (source and separator):
        raise click.UsageError(f"--copy takes SOURCE:/PATH, not {text!r}")
    return f"/{target}", source


def parse_variables(settings: Iterable[str]) -> dict[str, str]:
    """Read the values of ``--env``. Raises UsageError."""
    variables = {}
    for setting in settings:
        name, equals, value = setting.partition("=")
        if not name or not equals:
            raise click.UsageError(f"--env takes NAME=VALUE, not {setting!r}")
        variables[name] = value
    return variables


def run_build(command: str, *, sandbox: bool) -> None:
    """Run the command of ``--build``, unless it has run already. Raises UsageError."""
    if failure := once(_build, command, sandbox):
        raise click.UsageError(failure)


def _build(command: str, sandbox: bool) -> str:
    """Run the build, and describe its failure if it fails."""
    import subprocess

    from kube_actors.cluster.kind_replacement import hide_credentials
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
        with ExitStack() as stack:
            argv = [*hide_credentials(stack, keeps_files=True).prefix, "/bin/sh", "-c", command]
            done = subprocess.run(argv, capture_output=True, check=False)
    if done.returncode:
        output = (done.stdout + done.stderr).decode(errors="replace")[-2000:]
        return f"--build failed with exit code {done.returncode}\n{output}".strip()
    return ""


def _find_image(container: "Object") -> str:
    """Fetch the image of one of the operator's containers, and return its ID."""
    name = container.get("image") or ""
    found = once(_fetch, name, container.get("imagePullPolicy"))
    if isinstance(found, ValueError):
        raise found
    return found


def _fetch(name: str, policy: str | None) -> str | ValueError:
    from kube_actors.cli.pod_programs import fetch_images

    container = {"name": "operator", "image": name, "imagePullPolicy": policy}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {}, "spec": {"containers": [container]}}
    try:
        fetched = dict(fetch_images([pod], {}).fetched)
    except ValueError as error:
        # No entry stands in for the operator itself.
        return ValueError(str(error).replace("list the image in --images", "name another image"))
    return fetched.get(name) or ValueError(
        f"{name!r} is not the name of an image: set it with --set"
    )


def make_runner(
    operator: str | None, python: str | None, pace: float, options: dict[str, Any]
) -> "Command | Program":
    """Describe how to start the operator under test: as a command, a Python program or an image.

    It is built if ``--build`` says how. The options used are removed from ``options``. Raises
    UsageError or ValueError.
    """
    from kube_actors import operators

    interpreter, arguments = options.pop("interpreter"), options.pop("arguments")
    env = parse_variables(options.pop("env"))
    skip_idle = options.pop("skip_idle")
    if python and skip_idle is not None:
        time = "skipped" if options["runtime"] else "virtual"
        raise click.UsageError(f"--skip-idle needs --operator: --python runs on {time} time")
    workdir, copies = options.pop("workdir"), dict(map(_parse_copy, options.pop("copy")))
    sandbox = bool(options.pop("sandbox"))
    if build := options.pop("build"):
        run_build(build, sandbox=sandbox)
    is_image = options.pop("operator_image")
    # After the build, which may need the user's own Podman.
    map_user_ids([options["runtime"], "oci" if is_image else None])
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
    if is_image:
        image = operators.OperatorImage(
            env=env or None, args=arguments, pace=pace, skip_idle=skip_idle, copies=copies or None
        )
        image.find_image = _find_image
        return image
    line = f"{operator} {shlex.join(arguments)}" if arguments else operator
    return operators.Command(
        line or "", env, pace, skip_idle=skip_idle, copies=copies or None, sandbox=sandbox
    )
