"""Optional container runtime interfaces beyond ``ContainerRuntime``."""

from collections.abc import Sequence
from typing import Protocol, runtime_checkable

from kube_actors.node.images import HeldImage
from kube_actors.node.runtimes.security import Limits


@runtime_checkable
class Limiting(Protocol):
    """A runtime whose containers have real limits."""

    async def limit(self, container_id: str, limits: Limits) -> None:
        """See that a running container has these. Raises RuntimeRefused."""


@runtime_checkable
class ExternalRuntime(Protocol):
    """An external runtime; ``outage`` is the reason it is unavailable, or ""."""

    outage: str


@runtime_checkable
class ImageLister(Protocol):
    """A runtime that can list its stored images."""

    async def list_images(self) -> Sequence[HeldImage]:
        """Return those that its pods need not wait for. Raises OSError."""
