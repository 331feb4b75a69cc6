"""``kind load``: puts images into the image store of one cluster."""

import os
from collections.abc import Iterable
from functools import partial
from pathlib import Path

import attrs

from kube_actors.actor.loop import run_in_thread
from kube_actors.cluster.stand_ins.kind.command_line import Failed
from kube_actors.cluster.stand_ins.server import Invocation, Refused
from kube_actors.node import images


async def load_archive(file: str, directory: Path, invocation: Invocation) -> None:
    """Load an archive into the store in ``directory``. Raises Failed and OSError."""
    store = images.ImageStore(directory)

    def load(path: Path) -> None:
        _require_full_names(store, images.load(store, path))

    try:
        # For kind, "-" is the name of a file here.
        async with invocation.reading("./-" if file == "-" else file) as path:
            await run_in_thread(partial(load, path), abandon_on_cancel=True)
    except images.BadImage as error:
        raise Failed(f"{file}: {error}") from None


async def load_from_engine(name: str, directory: Path, invocation: Invocation) -> None:
    """Copy an image from Docker into the store in ``directory``. Raises Failed and Refused.

    Like kind, this asks only one engine. That is Podman if Docker is not installed.
    """
    advice = f"run `docker save {name} | kind load image-archive /dev/stdin`"
    for variable in ("DOCKER_HOST", "DOCKER_CONTEXT"):
        if invocation.environment.get(variable) != os.environ.get(variable):
            raise Refused(f"${variable} has changed: set it before `kube-actors run`, or {advice}")
    store, problems = images.ImageStore(directory), list[str]()
    find = partial(images.find_local, name, problems.append, engines_max=1)
    if not (image := await run_in_thread(find, abandon_on_cancel=True)):
        problem = f'image: "{name}" not present locally: build or pull it, and give its name'
        raise Failed("; ".join((problem, *problems)))
    if image.conflict:
        raise Failed(image.conflict)

    def copy() -> None:
        images.copy_local(store, name, image, lambda done, total: None, as_loaded=True)
        _require_full_names(store, [name])

    try:
        await run_in_thread(copy, abandon_on_cancel=True)
    except images.BadImage as error:
        raise Failed(f"{name}: {error}") from None


def _require_full_names(store: "images.ImageStore", names: Iterable[str]) -> None:
    """Keep a loaded ``localhost/app`` from standing for ``app``, as it does not with kind."""
    for name in names:
        if name.startswith("localhost/") and (entry := store.lookup(name)):
            store.amend(entry, attrs.evolve(entry.origin, source="engine"))
