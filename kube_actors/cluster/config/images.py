"""Validates the ``images`` argument of ``Cluster``, and divides it by how each one runs."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import attrs

from kube_actors.cluster.config.nodes import NodeSpec
from kube_actors.cluster.config.validators import InvalidConfig, check_argument, maps_texts
from kube_actors.host import has_posix_processes
from kube_actors.node.images import Image, PythonImage, resolve_user
from kube_actors.serialization import BadArgument


def image_commands(value: Any) -> dict[str, Image | tuple[str, ...]]:
    """Validate the image catalogue. A command is a sequence of strings: no shell splits it."""
    words = "a dict of image names and their commands, such as {'mine': ('python', '-m', 'mine')}"
    check_argument(isinstance(value, Mapping), "images", words, value)
    for name, each in value.items():
        try:
            image = each if isinstance(each, Image) else Image(each)
        except BadArgument:
            raise InvalidConfig(f"images takes {words}, not {value!r}") from None
        for argv in ((name, image.working_dir), image.entrypoint, image.arguments):
            right = isinstance(argv, Sequence) and not isinstance(argv, str | bytes)
            check_argument(
                right and all(isinstance(one, str) for one in argv), "images", words, value
            )
        if image.user is not None:
            try:
                resolve_user(image.user)
            except ValueError as error:
                raise InvalidConfig(f"images: the user of {name}: {error}") from None
        right = maps_texts(image.env, str) and maps_texts(image.directories, str, Path)
        check_argument(
            right, "images", f"{words}, with env and directories as dicts of strings", name
        )
    return {
        name: _anchored(each) if isinstance(each, Image) else tuple(each)
        for name, each in value.items()
    }


def _anchored(image: Image) -> Image:
    """Make an image's host directories independent of later changes of the working directory."""
    if all(Path(ours).is_absolute() for ours in image.directories.values()):
        return image
    directories = {inside: Path(ours).absolute() for inside, ours in image.directories.items()}
    return attrs.evolve(image, directories=directories)


def split_images(images: Any, nodes: Sequence[NodeSpec]) -> tuple[Any, dict[str, Any]]:
    """Split the ``images`` argument of ``Cluster`` into two mappings by image name.

    The first has the commands that run as processes. The second has the async functions and ASGI
    apps that simulated nodes run as coroutines. A ``PythonImage`` is in both.
    """
    pairs = images.items() if isinstance(images, Mapping) else ()
    programs = {name: each for name, each in pairs if callable(each)}
    python = {name: image for name, image in pairs if isinstance(image, PythonImage)}
    if python and not has_posix_processes():
        raise InvalidConfig("a PythonImage needs fork(), which Windows lacks: use Linux or WSL")
    if not programs:
        return images or {}, python if any(spec.runtime == "simulated" for spec in nodes) else {}
    from kube_actors.node.runtimes.programs import check_program

    try:
        for name, each in programs.items():
            check_program(name, each)
    except ValueError as error:
        raise InvalidConfig(str(error)) from None
    if all(spec.runtime != "simulated" for spec in nodes):
        raise InvalidConfig(
            f"the image {next(iter(programs))!r} is a coroutine, which only simulated nodes run: "
            'pass runtime="simulated"'
        )
    return {name: each for name, each in images.items() if name not in programs}, programs | python
