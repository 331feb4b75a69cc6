"""``kind load``: puts images into the image store, which all nodes share."""

from contextlib import suppress

import anyio
import attrs
from anyio.abc import TaskStatus

from kube_actors.actor.loop import run_in_thread
from kube_actors.cluster.stand_ins.kind.command_line import Failed
from kube_actors.cluster.stand_ins.server import Invocation
from kube_actors.node import images


async def load_archive(file: str, invocation: Invocation) -> None:
    """Load an archive as ``kube-actors images load`` does. Raises Failed."""
    store, path = images.ImageStore(), invocation.directory / file

    def load() -> None:
        for name in images.load(store, path):
            images.Fetch(store, name.removeprefix("localhost/")).note_loaded()

    # Paths such as /dev/stdin and /dev/fd/63 would name the descriptors of this process.
    if path.is_relative_to("/dev/fd") or path.match("/dev/stdin") or not path.is_file():
        raise Failed(f"{file} is not a regular file: write it with `docker save --output`")
    try:
        await run_in_thread(load, abandon_on_cancel=True)
    except images.BadImage as error:
        raise Failed(f"{file}: {error}") from None


async def load_from_engine(name: str, invocation: Invocation) -> None:
    """Copy an image from Docker or Podman. Raises Failed."""
    store = images.ImageStore()
    fetch = images.Fetch(store, name)
    try:
        origin = await run_in_thread(fetch.without_registry, abandon_on_cancel=True)
        # An outdated copy would let the suite test an earlier build.
        if not origin or (fetch.doubt and origin == "from the image store"):
            problem = f'image: "{name}" not present locally: build or pull it first'
            raise Failed("; ".join((problem, *fetch.problems)))
        if fetch.doubt:
            invocation.report(f"warning: the image {name} may be outdated: {fetch.doubt}")
        await invocation.background.start(_keep_copy, store, name)
    except images.BadImage as error:
        raise Failed(f"{name}: {error}") from None


async def _keep_copy(
    store: "images.ImageStore", name: str, *, task_status: TaskStatus[None]
) -> None:
    """Until cancelled, keep a copy even if its engine loses the image, as after ``docker rmi``."""
    if not (copy := store.lookup(name)) or copy.origin.source != "engine":
        return task_status.started()
    store.amend(copy, attrs.evolve(copy.origin, source="load"))
    task_status.started()
    try:
        await anyio.sleep_forever()
    finally:
        with suppress(images.BadImage):
            if (kept := store.lookup(name)) and kept.image_id == copy.image_id:
                store.amend(kept, copy.origin)
