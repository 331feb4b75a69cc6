"""The interface of a container's sandbox in the process runtime."""

from collections.abc import Mapping, Sequence
from typing import Protocol

from kube_actors.node.runtimes.process.group import ProcessGroup, Stdin
from kube_actors.node.runtimes.security import User


class ContainerSandbox(Protocol):
    """The sandbox of one container run: its root directory and its volumes.

    ``env`` holds extra environment variables with the sandbox's paths. ``user`` is the identity of
    its processes.
    """

    env: Mapping[str, str]
    user: User

    def start(self, argv: Sequence[str], env: Mapping[str, str], stdin: Stdin) -> ProcessGroup:
        """Start the container's program. Raises RuntimeRefused, OSError."""

    def start_beside(
        self, argv: Sequence[str], env: Mapping[str, str], running: ProcessGroup, stdin: Stdin
    ) -> ProcessGroup:
        """Spawn an exec command in the running container. Raises RuntimeRefused, OSError."""

    def termination_message(self) -> str:
        """Return the termination message, read only from the container's own files or volumes."""

    def remove(self) -> None:
        """Delete the sandbox's files."""
