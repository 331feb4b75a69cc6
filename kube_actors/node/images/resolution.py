"""Decides which stored, local or remote image a name refers to. Pure."""

from collections.abc import Sequence
from enum import Enum, auto
from typing import Literal, NamedTuple

from kube_actors._base.frozen import frozen
from kube_actors.node.images.catalogue import full_name
from kube_actors.node.images.spellings import spellings


@frozen
class Origin:
    """Where the image behind a stored name came from. Each name of an image has its own origin.

    Attributes:
        source: An engine, a registry, or ``images load``.
        is_private: Only clusters that may use the user's engines and logins may use this name.
        engine_id: The ID of the Docker or Podman image that was copied, or that a loaded image
            overrides. It is "" if the engines have no image of this name, and None if unknown.
    """

    source: Literal["engine", "registry", "load"]
    is_private: bool = False
    engine_id: str | None = None


class Named(NamedTuple):
    """An entry of the image store: a full name that has pointed to its image since ``named_ns``."""

    name: str
    image_id: str
    origin: Origin
    named_ns: int = 0


class LocalImage(NamedTuple):
    """An image of a container engine. ``changed_s`` is when it was built or got its tag.

    ``wrapper`` is the command prefix that the engine needed in order to run, if any. ``content`` is
    equal for the same image in two engines, whose IDs may differ. ``conflict`` says which other
    local image the name may mean, if any, and what to do.
    """

    engine: str
    id: str
    changed_s: float
    size_bytes: int
    wrapper: Sequence[str] = ()
    content: object = None
    conflict: str = ""


class Step(Enum):
    """The next action in resolving an image name."""

    KEEP = auto()
    """Use the stored image."""
    COPY = auto()
    """Copy the image from Docker or Podman."""
    PULL = auto()
    """Pull the image from its registry."""
    FORGET = auto()
    """Remove the stored name, whose image the engines no longer have, and decide again."""
    ABSENT = auto()
    """The image is not available locally, and the pull policy forbids a pull."""


def pick_stored(name: str, entries: Sequence[Named]) -> Named | None:
    """Return the newest store entry for a name.

    An entry under one of Podman's alternative names counts only if it came from ``images load``.
    """
    others = spellings(name)
    own = (full_name(name), others[0])
    found = (
        each
        for each in entries
        if each.name in own or (each.name in others and each.origin.source == "load")
    )
    return max(found, key=lambda each: each.named_ns, default=None)


def resolve(stored: Named | None, local: LocalImage | None, policy: str, *, is_sure: bool) -> Step:
    """Decide whether to use the stored image, copy it from an engine, or pull it.

    ``policy`` is an ``imagePullPolicy``. ``is_sure`` is false if an engine has not answered.
    """
    if stored is None:
        return Step.COPY if local else Step.ABSENT if policy == "Never" else Step.PULL
    origin = stored.origin
    if local:
        is_known = local.id in (stored.image_id, origin.engine_id)
        # Compare dates only as a last resort: a later build may have an earlier date.
        is_unnoted = origin.source == "load" and origin.engine_id is None
        is_older = is_unnoted and local.changed_s * 1e9 < stored.named_ns
        return Step.KEEP if is_known or is_older else Step.COPY
    if origin.source == "engine" and is_sure:
        return Step.FORGET
    return Step.PULL if policy == "Always" and origin.source != "load" else Step.KEEP
