"""What only some runtimes can, beside what ``protocol`` asks of all."""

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
class Distant(Protocol):
    """A runtime that is another program; ``outage`` says why that is of no use now, or is ""."""

    outage: str


@runtime_checkable
class Stocked(Protocol):
    """A runtime that may keep images of some size."""

    async def list_images(self) -> Sequence[HeldImage]:
        """Return those that its pods need not wait for. Raises OSError."""
