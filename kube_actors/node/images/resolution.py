"""Decides which image a name stands for. Pure."""

from collections.abc import Sequence
from enum import Enum, auto
from typing import Literal, NamedTuple

from kube_actors._base.frozen import frozen
from kube_actors.node.images.catalogue import full_name
from kube_actors.node.images.spellings import spellings


@frozen
class Origin:
    """Where a name of the store got its image. Other names of that image have their own.

    Attributes:
        source: An engine, a registry, or ``images load``.
        is_private: Only clusters that may use the user's engines and logins may have it.
        engine_id: The ID that the engines have for the name, as far as it is known: the one that
            was copied, or that a loaded image overrides. "" if they have none.
    """

    source: Literal["engine", "registry", "load"]
    is_private: bool = False
    engine_id: str | None = None


class Named(NamedTuple):
    """A full name in the store, which got its image at ``named_ns``."""

    name: str
    image_id: str
    origin: Origin
    named_ns: int = 0


class LocalImage(NamedTuple):
    """An image of a container engine. ``changed_s`` is when it was built or got its tag.

    ``wrapper`` has the words before the engine's command with which it has answered.
    ``content`` is equal for the same image in two engines, whose IDs may differ.
    """

    engine: str
    id: str
    changed_s: float
    size_bytes: int
    wrapper: Sequence[str] = ()
    content: object = None


class Step(Enum):
    """The next action in resolving an image name."""

    KEEP = auto()
    """Use the stored image."""
    COPY = auto()
    """Copy the engine's."""
    PULL = auto()
    """Ask the registry."""
    FORGET = auto()
    """Drop the stored name, a copy of what no engine has any more, and decide again."""
    ABSENT = auto()
    """There is none, and none may be pulled."""


def pick_stored(name: str, entries: Sequence[Named]) -> Named | None:
    """Return the newest entry of this name. Podman's spellings count only if they were loaded."""
    others = spellings(name)
    own = (full_name(name), others[0])
    found = (
        each
        for each in entries
        if each.name in own or (each.name in others and each.origin.source == "load")
    )
    return max(found, key=lambda each: each.named_ns, default=None)


def resolve(stored: Named | None, local: LocalImage | None, policy: str, *, is_sure: bool) -> Step:
    """Decide between the store's image, the engines' and the registry's.

    ``policy`` is an ``imagePullPolicy``. ``is_sure`` is false if an engine has not answered.
    """
    if stored is None:
        return Step.COPY if local else Step.ABSENT if policy == "Never" else Step.PULL
    origin = stored.origin
    if local:
        is_known = local.id in (stored.image_id, origin.engine_id)
        # Dates are the last resort: a later build may well have an earlier one.
        is_unnoted = origin.source == "load" and origin.engine_id is None
        is_older = is_unnoted and local.changed_s * 1e9 < stored.named_ns
        return Step.KEEP if is_known or is_older else Step.COPY
    if origin.source == "engine" and is_sure:
        return Step.FORGET
    return Step.PULL if policy == "Always" and origin.source != "load" else Step.KEEP
