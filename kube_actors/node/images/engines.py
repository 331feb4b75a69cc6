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
from kube_actors.node.images.platforms import rank
from kube_actors.node.images.progress import Meter
from kube_actors.node.images.resolution import LocalImage, Origin
from kube_actors.node.images.spellings import spellings
from kube_actors.node.images.store import ImageStore
from kube_actors.node.images.unpacking import sha256_digest
from kube_actors.node.images.user_tools import ToolFailed, run_tool, tool_output

_ENGINES: Final = ("docker", "podman")
_INSPECT_S, _SAVE_S = 30.0, 600.0
_ABSENT: Final = re.compile(r"no such (image|object)|image not known|failed to find image", re.I)
_NO_NAMESPACE: Final = re.compile(
    r"new[ug]idmap|/(containers|libpod)\b.*(permission denied|operation not permitted)"
)
"""Podman cannot make its user namespace, or takes itself for root in somebody else's."""


def has_engine() -> bool:
    """Check whether the command of Docker or Podman is installed."""
    return any(map(shutil.which, _ENGINES))


@cache
def wake_podman() -> None:
    """Let rootless Podman make its user namespace, which its later commands only join.

    Call it before skipped time begins, where Podman could map no subordinate IDs.
    """
    if not has_other_ids():
        with suppress(ToolFailed):
            tool_output(["podman", "unshare", "true"], _INSPECT_S)


def find_local(name: str, report: Callable[[str], None]) -> LocalImage | None:
    """Return the engines' image of this name, the newer of two. ``report`` errors and rivals."""
    found = []
    for engine in filter(shutil.which, _ENGINES):
        try:
            found += _find_in(engine, name, report)
        except ToolFailed as error:
            report(str(error))
        except (ValueError, LookupError, TypeError, AttributeError):
            report(f"`{engine} image inspect` did not describe an image")
    newest = max(found, key=lambda image: image.changed_s, default=None)
    # Dates prove little: Podman notes none for a new tag, and reproducible builds have fixed ones.
    for other in found:
        if newest and other.id != newest.id:
            report(f"{other.engine} has another image of that name")
    return newest


def _find_in(engine: str, name: str, report: Callable[[str], None]) -> list[LocalImage]:
    try:
        answers, wrapper = _inspect(engine, spellings(name), ()), []
    except ToolFailed as error:
        if not (_NO_NAMESPACE.search(str(error)) and (wrapper := _podman_namespace())):
            raise
        answers = _inspect(engine, spellings(name), wrapper)
    found = {
        reference: image._replace(wrapper=wrapper)
        for reference, said in answers.items()
        for image in _matching(engine, name, said, report)
    }
    if len({image.id for image in found.values()}) < 2:
        return list(found.values())[:1]
    # Take the one that the engine would run, and tell of a local build that loses to it.
    meant = [_id_in(said) for said in _inspect(engine, [name], wrapper).values()]
    builds = {each: image for each, image in found.items() if each.startswith("localhost/")}
    chosen = max((*builds.values(), *found.values()), key=lambda image: image.id in meant)
    for reference, image in builds.items():
        if image.id != chosen.id:
            report(f"{engine} has another image as {reference}")
    return [chosen]


def _podman_namespace() -> list[str]:
    """Return the words that put Podman where `podman unshare` would, with no set-user-ID help."""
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
            answers[reference] = orjson.loads(tool_output(command, _INSPECT_S, wrapper=wrapper))[0]
        except ToolFailed as error:
            if not _ABSENT.search(str(error)):
                raise
    return answers


def _id_in(said: Mapping[str, Any]) -> str:
    return sha256_digest("sha256:" + said["Id"].removeprefix("sha256:"))


def _matching(
    engine: str, name: str, said: Mapping[str, Any], report: Callable[[str], None]
) -> list[LocalImage]:
    """Podman also answers with an image of another registry whose name ends alike."""
    names = (*(said.get("RepoTags") or ()), *(said.get("RepoDigests") or ()))
    # The image that Podman picks from a manifest list has no tag of its own.
    if said.get("RepoTags") and not any(spellings(each)[0] in spellings(name) for each in names):
        return []
    platform = {"os": said.get("Os") or "linux", "architecture": said.get("Architecture")}
    if platform["architecture"] and rank(platform) is None:
        report(f"{engine} has it only for {platform['os']}/{platform['architecture']}")
        return []
    times = (said.get("Created"), (said.get("Metadata") or {}).get("LastTagTime"))
    return [LocalImage(engine, _id_in(said), max(map(_seconds, times)), said.get("Size") or 0)]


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
        command = [image.engine, "save", image.id]
        run_tool(command, _SAVE_S, write, wrapper=image.wrapper)
        archive.seek(0)
        load_tar(store, archive, name, Origin("engine", is_private=True, engine_id=image.id))
