"""Find the containers that violate a Pod Security control, and format them for messages."""

from collections.abc import Callable, Collection, Iterable
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, containers_of

Look = Callable[[dict[str, Any]], Iterable[str] | None]
"""Returns the forbidden values of a container or a security context; None if it passes."""


@frozen
class Finding:
    """A violation of one control: a short reason, and the offending fields."""

    reason: str
    detail: str

    def __str__(self) -> str:
        return f"{self.reason} ({self.detail})"


@frozen
class Offenders:
    """The parts of a pod that violate a Pod Security control, and their forbidden values.

    ``pod`` is true if the pod-level setting does, and ``containers`` names the containers that do.
    """

    pod: bool
    containers: tuple[str, ...]
    values: tuple[str, ...]

    def __bool__(self) -> bool:
        return self.pod or bool(self.containers)

    def __str__(self) -> str:
        found = ["pod"] if self.pod else []
        if self.containers:
            found.append(counted("container", self.containers))
        return " and ".join(found)


def in_containers(spec: Object, look: Look) -> Offenders:
    """Return the containers in which the function ``look`` finds a violation, with their values."""
    containers: list[str] = []
    values: set[str] = set()
    for container in containers_of(spec, ephemeral=True):
        found = look(container)
        if found is not None:
            containers.append(container.get("name", ""))
            values.update(found)
    return Offenders(False, tuple(containers), tuple(sorted(values)))


def in_contexts(spec: Object, look: Look) -> Offenders:
    """Return the pod and containers in whose security context ``look`` finds a violation."""
    own = look(spec.get("securityContext") or {})
    found = in_containers(spec, lambda container: look(container.get("securityContext") or {}))
    values = tuple(sorted({*found.values, *(own or ())}))
    return Offenders(own is not None, found.containers, values)


def quoted(names: Iterable[str]) -> str:
    """Format names as a quoted, comma-separated list: ``"a", "b"``."""
    return ", ".join(f'"{name}"' for name in names)


def plural(noun: str, items: Collection[str]) -> str:
    """Return the noun in the singular or plural, to match ``items``."""
    return noun if len(items) == 1 else f"{noun}s"


def counted(noun: str, items: Collection[str]) -> str:
    """Format a noun and quoted names, as in ``container "a"`` or ``containers "a", "b"``."""
    return f"{plural(noun, items)} {quoted(items)}"
