"""Finds an image in this machine's Docker or Podman, and copies it into the store."""

import re
import shutil
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from functools import cache
from typing import Any, Final

import orjson

from kube_actors.host import as_namespace_root, has_other_ids
from kube_actors.node.images.archives import load_tar
from kube_actors.node.images.errors import refusing
from kube_actors.node.images.platforms import ARCHITECTURE, rank
from kube_actors.node.images.progress import Meter, Transfer, metering
from kube_actors.node.images.resolution import LocalImage, Origin
from kube_actors.node.images.spellings import spellings
from kube_actors.node.images.store import LOADED, ImageStore
from kube_actors.node.images.unpacking import sha256_digest
from kube_actors.node.images.user_tools import ToolFailed, run_tool, tool_output

_ENGINES: Final = ("docker", "podman")
ANSWER_S, _SAVE_S = 30.0, 600.0
_ABSENT: Final = re.compile(r"no such (image|object)|image not known|failed to find image", re.I)
_NO_NAMESPACE: Final = re.compile(
    r"new[ug]idmap|/(containers|libpod)\b.*(permission denied|operation not permitted)"
)
"""Matches Podman's errors when it cannot create its user namespace, or runs in another one."""
_SETTINGS: Final = ("Entrypoint", "Cmd", "Env", "User", "WorkingDir", "Volumes", "StopSignal")
"""The parts of an image's configuration that decide how its containers run."""


def installed_engines() -> list[str]:
    """Return the engine commands (``docker``, ``podman``) that are on the PATH."""
    return list(filter(shutil.which, _ENGINES))


def has_engine() -> bool:
    """Check whether the command of Docker or Podman is installed."""
    return bool(installed_engines())


@cache
def wake_podman() -> None:
    """Have rootless Podman create its user namespace, so that later commands only join it.

    Call this before skipped time begins: under the tracer, Podman cannot map subordinate IDs.
    """
    if not has_other_ids():
        with suppress(ToolFailed):
            tool_output(["podman", "unshare", "true"], ANSWER_S)


def find_local(
    name: str, report: Callable[[str], None], *, engines_max: int | None = None
) -> LocalImage | None:
    """Find an image in Docker and Podman; if both have the name, return the newer image.

    ``report`` is called with each engine error. ``engines_max`` limits how many of the installed
    engines are asked, Docker first.
    """
    found = []
    for engine in installed_engines()[:engines_max]:
        try:
            found += find_in(engine, name, report)
        except ToolFailed as error:
            report(str(error))
    newest = max(found, key=lambda image: image.changed_s, default=None)
    # Dates cannot settle a difference: Podman records none for a new tag, and reproducible builds
    # have fixed dates.
    for other in found:
        if newest and other.content != newest.content:
            return newest._replace(
                conflict=f"{other.engine} has another image named {name} than {newest.engine}; "
                "remove the image that you do not want"
            )
    return newest


def find_in(engine: str, name: str, report: Callable[[str], None]) -> list[LocalImage]:
    """Return a list with the engine's image of this name, or an empty list. Raises ToolFailed."""
    try:
        return _find_in(engine, name, report)
    except ToolFailed:
        raise
    except ValueError, LookupError, TypeError, AttributeError:
        raise ToolFailed(f"`{engine} image inspect {name}` did not describe an image") from None


def _find_in(engine: str, name: str, report: Callable[[str], None]) -> list[LocalImage]:
    try:
        answers, wrapper = _inspect(engine, spellings(name), ()), []
    except ToolFailed as error:
        if not (_NO_NAMESPACE.search(str(error)) and (wrapper := _podman_namespace())):
            raise
        answers = _inspect(engine, spellings(name), wrapper)
    found = {
        reference: image._replace(wrapper=wrapper)
        for reference, description in answers.items()
        for image in _matching(engine, name, description, report)
    }
    if len({image.id for image in found.values()}) < 2:
        return list(found.values())[:1]
    # Take the image that the engine would run, and name any different local build of that name.
    meant = [_id_in(description) for description in _inspect(engine, [name], wrapper).values()]
    builds = {each: image for each, image in found.items() if each.startswith("localhost/")}
    chosen = max((*builds.values(), *found.values()), key=lambda image: image.id in meant)
    for reference, image in builds.items():
        if image.id != chosen.id:
            text = f"{engine} has a different image named {reference}"
            return [chosen._replace(conflict=f"{text}; use that full name, or remove that image")]
    return [chosen]


def _podman_namespace() -> list[str]:
    """Return a command prefix that acts like `podman unshare`, without set-user-ID helpers."""
    if (root := as_namespace_root()) is None:
        return []
    ids = f"_CONTAINERS_ROOTLESS_UID={root.uid}", f"_CONTAINERS_ROOTLESS_GID={root.gid}"
    return [*root.words, "env", "_CONTAINERS_USERNS_CONFIGURED=done", *ids]


def _inspect(engine: str, references: Sequence[str], wrapper: Sequence[str]) -> dict[str, Any]:
    """Return the engine's description of each reference that it knows."""
    answers = {}
    for reference in references:
        try:
            command = [engine, "image", "inspect", "--", reference]
            answers[reference] = orjson.loads(tool_output(command, ANSWER_S, wrapper=wrapper))[0]
        except ToolFailed as error:
            if not _ABSENT.search(str(error)):
                raise
    return answers


def _id_in(description: Mapping[str, Any]) -> str:
    return sha256_digest("sha256:" + description["Id"].removeprefix("sha256:"))


def _matching(
    engine: str, name: str, description: Mapping[str, Any], report: Callable[[str], None]
) -> list[LocalImage]:
    """Convert an engine's description to a list with the image, if its name and platform match.

    The name is checked because Podman also returns images of other registries with a similar name.
    """
    names = (*(description.get("RepoTags") or ()), *(description.get("RepoDigests") or ()))
    # The image that Podman picks from a manifest list has no tag of its own.
    has_name = any(spellings(each)[0] in spellings(name) for each in names)
    if description.get("RepoTags") and not has_name:
        return []
    platform = {
        "os": description.get("Os") or "linux",
        "architecture": description.get("Architecture"),
    }
    if platform["architecture"] and rank(platform) is None:
        report(
            f"{engine} has {name} only for {platform['os']}/{platform['architecture']}; "
            f"build or pull it with --platform linux/{ARCHITECTURE}"
        )
        return []
    times = (description.get("Created"), (description.get("Metadata") or {}).get("LastTagTime"))
    changed_s, size_bytes = max(map(_seconds, times)), description.get("Size") or 0
    content = _content(description)
    return [LocalImage(engine, _id_in(description), changed_s, size_bytes, content=content)]


def _content(description: Mapping[str, Any]) -> object:
    """Return an image's layers and settings, for comparing images across engines.

    IDs cannot be compared: an ID is the digest of the index in Docker's containerd image store, and
    the digest of the configuration elsewhere.
    """
    if not (layers := (description.get("RootFS") or {}).get("Layers")):
        return _id_in(description)
    settings = description.get("Config") or {}
    return layers, [settings.get(key) or None for key in _SETTINGS]


def _seconds(text: object) -> float:
    with suppress(ValueError, OverflowError):
        return datetime.fromisoformat(str(text)).timestamp()
    return 0.0


def copy_local(
    store: ImageStore, name: str, image: LocalImage, meter: Meter, *, as_loaded: bool = False
) -> None:
    """Store an engine's image under ``name``. Raises BadImage.

    With ``as_loaded``, the copy is independent of the engine, like an image from an archive.
    """
    transfer = Transfer(name, "copy", image.engine)
    with metering(transfer, meter) as report, refusing(), store.spool() as archive:
        # Receiving the archive counts as the first half of the work, and unpacking as the second.
        def write(piece: bytes) -> None:
            archive.write(piece)
            report(archive.tell() // 2, max(image.size_bytes, archive.tell()))

        def unpacked(read_bytes: int) -> None:
            report(min(size + read_bytes, 2 * size) // 2, size)

        report(0, image.size_bytes)
        # Save the image by ID, since a build may move its name meanwhile. Docker's containerd image
        # store rejects an ID without "sha256:".
        run_tool([image.engine, "save", image.id], _SAVE_S, write, wrapper=image.wrapper)
        size = archive.tell()
        archive.seek(0)
        origin = Origin("engine", is_private=True, engine_id=image.id)
        load_tar(store, archive, name, LOADED if as_loaded else origin, unpacked)
