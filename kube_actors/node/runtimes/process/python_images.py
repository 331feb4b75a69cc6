"""Prepares the files of a container whose image is a ``PythonImage``."""

import os
import shlex
from pathlib import Path
from typing import Final

from attrs import evolve

from kube_actors.node.images import Image, PythonImage
from kube_actors.node.runtimes.protocol import ContainerConfig, Mount
from kube_actors.serialization import remove_tree
from kube_actors.simulation.files import copy_sources

_COMMANDS: Final = "/run/kube-actors/python"


def prepare(
    image: PythonImage, config: ContainerConfig, own: Path, node_dir: Path, *, has_namespaces: bool
) -> tuple[Image, ContainerConfig]:
    """Return the plain image and the configuration that run it. Raises OSError.

    ``own`` gets the container's copy of the image.
    """
    remove_tree(own)
    copy_sources(Path(image.directory), own / "image", node_dir.parent)
    (own / "bin").mkdir(parents=True, exist_ok=True)
    (own / "bin").chmod(0o755)
    for command in (own / "bin/python", own / "bin/python3"):
        # Through a symbolic link, the interpreter would not find its virtual environment.
        command.write_text(f'#!/bin/sh\nexec {shlex.quote(image.interpreter)} "$@"\n', "utf-8")
        command.chmod(0o755)
    read_only = config.security.read_only_root
    mounts = [Mount(path, own / "image", read_only) for path in image.mount_paths]
    if has_namespaces:
        mounts.append(Mount(_COMMANDS, own / "bin", True))
        python = Path(image.interpreter)
        prefixes = {python.parent.parent, python.resolve().parent.parent}
        mounts += [Mount(str(p), p, True) for p in sorted(prefixes) if len(p.parts) > 2]
    commands = _COMMANDS if has_namespaces else str(own / "bin")
    path = ":".join((commands, *image.script_directories, *os.get_exec_path()))
    env = {"PATH": path, "PYTHONUNBUFFERED": "1", **image.env}
    plain = Image(image.entrypoint, image.arguments, env, image.working_dir, {}, image.stop_signal)
    return plain, evolve(config, mounts=(*mounts, *config.mounts))
