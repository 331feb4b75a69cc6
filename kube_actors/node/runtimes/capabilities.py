"""Optional container runtime interfaces beyond ``ContainerRuntime``."""

from collections.abc import Sequence
from typing import Protocol, runtime_checkable

from kube_actors.node.images import HeldImage
from kube_actors.node.runtimes.security import Limits


@runtime_checkable
class Limiting(Protocol):
    """A runtime that enforces resource limits and can update them in place."""

    async def limit(self, container_id: str, limits: Limits) -> None:
        """Apply resource limits to a running container. Raises RuntimeRefused."""


@runtime_checkable
class ExternalRuntime(Protocol):
    """A container runtime that depends on a separate daemon, such as containerd, which may be down.

    ``outage`` says why it is unavailable, and is "" while it works.
    """

    outage: str


@runtime_checkable
class ImageLister(Protocol):
    """A runtime that can list its stored images."""

    async def list_images(self) -> Sequence[HeldImage]:
        """Return the images that are already present on the node. Raises OSError."""
