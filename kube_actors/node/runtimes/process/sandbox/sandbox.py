"""The interface of a container's sandbox in the process runtime."""

from collections.abc import Mapping, Sequence
from typing import Protocol

from kube_actors.node.runtimes.process.group import ProcessGroup, Stdin
from kube_actors.node.runtimes.security import User


class Place(Protocol):
    """One run of a container: its root on the disk, with its volumes.

    ``env`` says where things are in it; it is added to what the container is given anyway.
    ``user`` is the identity of its processes.
    """

    env: Mapping[str, str]
    user: User

    def start(
        self, argv: Sequence[str], env: Mapping[str, str], stdin: Stdin = Stdin.NOTHING
    ) -> ProcessGroup:
        """Start the container's program. Raises RuntimeRefused, OSError."""

    def start_beside(
        self,
        argv: Sequence[str],
        env: Mapping[str, str],
        running: ProcessGroup,
        stdin: Stdin = Stdin.NOTHING,
    ) -> ProcessGroup:
        """Start another program where the container's own is running. Raises as ``start``."""

    def termination_message(self) -> str:
        """Return what the program left; only a file of the container's or its volumes' counts."""

    def remove(self) -> None:
        """Take it off the disk."""
