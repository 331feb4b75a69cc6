"""Checks whether Docker and Podman respond, and whether an image can be copied from them."""

import tempfile
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

import orjson

from kube_actors.node.images.engines import ANSWER_S, copy_local, find_in, installed_engines
from kube_actors.node.images.errors import BadImage
from kube_actors.node.images.store import ImageStore
from kube_actors.node.images.user_tools import ToolFailed, tool_output
from kube_actors.serialization import remove_tree

_IMAGES_MAX: Final = 10
"""How many of the newest images are considered. The smallest of them is copied."""
_ENOUGH_BYTES: Final = 50 * 10**6
_REMEDIES: Final = {
    "docker": "start Docker, and check $DOCKER_HOST and your membership of the group docker",
    "podman": "fix the error that `podman info` reports",
}
_COST: Final = (
    "locally built images are not found; "
    "only registries and `kube-actors images load` supply images"
)


class EngineCheck(NamedTuple):
    """The result of one check. ``works`` is None if the check could not be run."""

    subject: str
    works: bool | None
    detail: str
    remedy: str = ""
    cost: str = _COST


class _EnoughCopied(Exception):
    """Raised to stop the test copy of a large image once enough has been copied without error."""


def check_engines() -> Iterator[EngineCheck]:
    """Check each installed engine, without changing the engines or the image store."""
    if not (engines := installed_engines()):
        reason = "neither docker nor podman is on the PATH"
        yield EngineCheck("a container engine", False, reason, "install Docker or Podman")
    for engine in engines:
        try:
            version, names = _version(engine), _image_names(engine)
        except ToolFailed as error:
            yield EngineCheck(f"{engine} answers", False, str(error), _REMEDIES[engine])
        else:
            yield EngineCheck(f"{engine} answers", True, f"version {version}")
            yield _check_copy(engine, names)


def _version(engine: str) -> str:
    output = tool_output([engine, "version", "--format", "{{json .}}"], ANSWER_S)
    with suppress(ValueError, LookupError, TypeError, AttributeError):
        parts = orjson.loads(output)
        return str((parts.get("Server") or parts["Client"])["Version"])  # Podman has no server.
    return "unknown"


def _image_names(engine: str) -> list[str]:
    output = tool_output([engine, "image", "ls", "--format", "{{.Repository}}:{{.Tag}}"], ANSWER_S)
    return [name for name in output.decode(errors="replace").split() if "<none>" not in name]


def _check_copy(engine: str, names: list[str]) -> EngineCheck:
    def stop_early(done_bytes: int, total_bytes: int) -> None:
        if done_bytes > _ENOUGH_BYTES:
            raise _EnoughCopied

    subject, name = f"images from {engine}", ""
    directory = Path(tempfile.mkdtemp(prefix="kube-actors-doctor-"))
    try:
        images = {
            each: image
            for each in names[:_IMAGES_MAX]
            for image in find_in(engine, each, report=lambda problem: None)
        }
        if not images:
            return EngineCheck(
                subject,
                None,
                "no copy was tried; build or pull an image, and run `kube-actors doctor` again",
            )
        name = min(images, key=lambda each: images[each].size_bytes)
        copy_local(ImageStore(directory), name, images[name], stop_early)
    except _EnoughCopied:
        return EngineCheck(subject, True, f"as a test, the image {name} was exported successfully")
    except BadImage as error:
        remedy = f"remove the image and build or pull it again, until `{engine} save` can export it"
        return EngineCheck(subject, False, f"{name}: {error}" if name else str(error), remedy)
    finally:
        remove_tree(directory)
    return EngineCheck(subject, True, f"copied {name}")
