"""Tells the user of ``up`` and ``run`` which image is being fetched, and which cannot start."""

from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager
from math import ceil
from pathlib import Path
from typing import Final, NamedTuple

import anyio

from kube_actors.api import Object, container_statuses, containers_of
from kube_actors.client import Informer
from kube_actors.cluster import Cluster
from kube_actors.node import images

_MISSING: Final = ("ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull")
"""The reasons that an entry in the image catalogue cures."""
_REASONS: Final = (
    *_MISSING,
    *("InvalidImageName", "CreateContainerError", "RunContainerError", "StartError"),
)
_MEGABYTE: Final = 10**6
_STEP_BYTES_MIN: Final = 25 * _MEGABYTE


class Failure(NamedTuple):
    """A container whose image cannot start, with the reason and message of its status."""

    image: str
    pod: str
    container: str
    reason: str
    message: str


def failures(pod: Object) -> Iterator[Failure]:
    """Yield the containers of a pod whose program was not found, or could not be executed."""
    statuses, name = container_statuses(pod), "{namespace}/{name}".format_map(pod["metadata"])
    for container in containers_of(pod["spec"], ephemeral=True):
        status = statuses.get(container["name"], {})
        for state in (*status.get("state", {}).values(), *status.get("lastState", {}).values()):
            if (reason := state.get("reason")) in _REASONS:
                image, message = container.get("image", ""), state.get("message", "")
                yield Failure(image, name, container["name"], reason, message)
                break


def notice(failure: Failure, catalogue: Path | None, *, has_catalogue: bool) -> Iterator[str]:
    """Yield the lines about a failure. ``catalogue`` is the file of ``--images``, if any."""
    yield (
        f"the image {failure.image} cannot start in the pod {failure.pod}: "
        f"{failure.message or failure.reason}"
    )
    if has_catalogue and failure.reason in _MISSING and not images.is_disk_full(failure.message):
        from kube_actors.cli.pod_programs import suggest_entry

        origin = catalogue.parent if catalogue else Path()
        where = catalogue or "images.yaml, and pass --images images.yaml"
        is_process = "not in the image catalogue" in failure.message
        offer = "to run the image itself, pass --runtime oci; " if is_process else ""
        yield f"{offer}to run a program of this machine in its place, add this line to {where}:"
        yield f"  {suggest_entry(failure.image, failure.container, origin)}"


class TransferLines:
    """Prints a line when a copy or pull begins, after each tenth of a large image, and at its end.

    A progress bar would overwrite the output of the command that ``run`` runs.
    """

    def __init__(self, say: Callable[[str], None]) -> None:
        self._say = say
        self._shown_bytes: dict[str, int] = {}

    def __call__(self, transfer: "images.Transfer") -> None:
        image, done, total = transfer.image, transfer.done_bytes, transfer.total_bytes
        doing, finished = (
            ("copying", "copied") if transfer.kind == "copy" else ("pulling", "pulled")
        )
        if transfer.state != "running":
            self._shown_bytes.pop(image, None)
            if transfer.state == "stored":
                self._say(f"image {image}: {finished} from {transfer.source}")
        elif image not in self._shown_bytes:
            self._shown_bytes[image] = 0
            self._say(f"image {image}: {doing} {ceil(total / _MEGABYTE)} MB from {transfer.source}")
        elif done - self._shown_bytes[image] >= max(total // 10, _STEP_BYTES_MIN):
            self._shown_bytes[image] = done
            self._say(f"image {image}: {done // _MEGABYTE} of {ceil(total / _MEGABYTE)} MB")


@asynccontextmanager
async def reporting_images(
    cluster: Cluster, catalogue: Path | None, say: Callable[[str], None]
) -> AsyncIterator[None]:
    """During the block, ``say`` how images arrive, and once for each that it cannot start."""
    runtimes = {node.name: node.runtime for node in cluster.config.nodes}
    reported: set[str] = set()

    def project(pod: Object) -> tuple[str, tuple[Failure, ...]]:
        return runtimes.get(pod["spec"].get("nodeName"), "simulated"), tuple(failures(pod))

    def seen(_: object, new: tuple[str, tuple[Failure, ...]] | None) -> None:
        runtime, found = new or ("simulated", ())
        for failure in found:
            if runtime != "simulated" and failure.image not in reported:
                reported.add(failure.image)
                for line in notice(failure, catalogue, has_catalogue=runtime != "cri"):
                    say(line)

    async with anyio.create_task_group() as tasks:
        if set(runtimes.values()) - {"simulated"}:
            pods = Informer(cluster.client, "pods", project=project)
            pods.subscribe(seen)
            tasks.start_soon(pods.run)
        with images.observing_transfers(TransferLines(say)):
            yield
        tasks.cancel_scope.cancel()
