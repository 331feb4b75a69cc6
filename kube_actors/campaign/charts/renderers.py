"""Runs Helm, kubectl and kustomize, and turns their failures into errors that name the source."""

import shutil
import subprocess
from collections.abc import Sequence
from contextlib import nullcontext
from pathlib import Path

from kube_actors.api import Object
from kube_actors.api.manifest import MalformedManifest, parse_manifest
from kube_actors.campaign.helm import helm_environment
from kube_actors.host import run_child

_TIMEOUT_S = 120


def renderer_output(source: Path, program: str, arguments: Sequence[str]) -> bytes:
    """Run Helm, kubectl or kustomize, and return its stdout.

    Raises ValueError if the program is missing, fails or hangs.
    """
    name = f"`{program} {arguments[0]}`"
    if not shutil.which(program):
        raise ValueError(
            f"{source} cannot be rendered, because {program} is not on the PATH: "
            "install it, or give the rendered manifests"
        )
    try:
        with helm_environment() if program == "helm" else nullcontext() as env:
            process = run_child([program, *arguments], env=env, timeout_s=_TIMEOUT_S)
    except subprocess.TimeoutExpired:
        raise ValueError(f"{source}: {name} did not finish within {_TIMEOUT_S} s") from None
    if process.returncode:
        raise ValueError(
            f"{source}: {name} failed: {process.stderr.decode(errors='replace').strip()}"
        )
    return process.stdout


def rendered_objects(source: Path, program: str, arguments: Sequence[str]) -> list[Object]:
    """Return the objects that Helm, kubectl or kustomize prints.

    Raises ValueError if the program fails or prints no object.
    """
    name = f"`{program} {arguments[0]}`"
    try:
        objects = parse_manifest(renderer_output(source, program, arguments))
    except MalformedManifest as error:
        raise ValueError(f"{source}: in the output of {name}: {error}") from None
    if not objects:
        raise ValueError(f"{source}: {name} rendered no objects")
    return objects
