"""Finds an image in this machine's Docker or Podman, and copies it into the store."""

import re
import shutil
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import datetime
from typing import Any, Final, NamedTuple

import orjson

from kube_actors.node.images.archives import load_tar
from kube_actors.node.images.catalogue import full_name, local_name, split_name
from kube_actors.node.images.platforms import rank
from kube_actors.node.images.store import ImageStore, Meter, refusing, sha256_digest
from kube_actors.node.images.user_tools import ToolFailed, run_tool, tool_output

_ENGINES: Final = ("docker", "podman")
_INSPECT_S, _SAVE_S = 30.0, 600.0
_ABSENT: Final = re.compile(r"no such (image|object)|image not known|failed to find image", re.I)


class LocalImage(NamedTuple):
    """An image of a container engine. ``changed_s`` is when it was built or got its tag."""

    engine: str
    id: str
    changed_s: float
    size_bytes: int


def has_engine() -> bool:
    """Check whether the command of Docker or Podman is installed."""
    return any(map(shutil.which, _ENGINES))


def find_local(name: str, report: Callable[[str], None]) -> LocalImage | None:
    """Return the newest image of this name in any engine, and ``report`` their errors."""
    found = []
    # Podman would take a name without a tag for the start of an ID.
    reference = name if "@" in name else ":".join(split_name(name))
    for engine in filter(shutil.which, _ENGINES):
        try:
            output = tool_output([engine, "image", "inspect", "--", reference], _INSPECT_S)
            found += _matching(engine, name, orjson.loads(output)[0], report)
        except ToolFailed as error:
            if not _ABSENT.search(str(error)):
                report(str(error))
        except (ValueError, LookupError, TypeError, AttributeError):
            report(f"`{engine} image inspect` did not describe an image")
    return max(found, key=lambda image: image.changed_s, default=None)


def _matching(
    engine: str, name: str, said: Mapping[str, Any], report: Callable[[str], None]
) -> list[LocalImage]:
    """Podman also answers with an image of another registry whose name ends alike."""
    names = map(full_name, (*(said.get("RepoTags") or ()), *(said.get("RepoDigests") or ())))
    # The image that Podman picks from a manifest list has no tag of its own.
    if said.get("RepoTags") and not {full_name(name), local_name(name)}.intersection(names):
        return []
    platform = {"os": said.get("Os") or "linux", "architecture": said.get("Architecture")}
    if platform["architecture"] and rank(platform) is None:
        report(f"{engine} has it only for {platform['os']}/{platform['architecture']}")
        return []
    times = (said.get("Created"), (said.get("Metadata") or {}).get("LastTagTime"))
    identity = sha256_digest("sha256:" + said["Id"].removeprefix("sha256:"))
    return [LocalImage(engine, identity, max(map(_seconds, times)), said.get("Size") or 0)]


def _seconds(text: object) -> float:
    with suppress(ValueError, OverflowError):
        return datetime.fromisoformat(str(text)).timestamp()
    return 0.0


def copy_local(store: ImageStore, name: str, image: LocalImage, meter: Meter) -> None:
    """Store an engine's image under ``name``. Raises BadImage."""
    with refusing(), store.spool() as archive:

        def write(piece: bytes) -> None:
            archive.write(piece)
            meter(archive.tell(), max(image.size_bytes, archive.tell()))

        # By its ID, since a build may move the name meanwhile.
        run_tool([image.engine, "save", image.id.removeprefix("sha256:")], _SAVE_S, write)
        archive.seek(0)
        load_tar(store, archive, name, source_id=image.id)
