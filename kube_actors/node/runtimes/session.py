"""Runtime streaming interfaces for exec, attach and port-forward."""

from collections.abc import AsyncGenerator
from contextlib import AbstractAsyncContextManager
from typing import Protocol, runtime_checkable

from attrs import frozen


@frozen
class SessionConfig:
    """``command`` is run beside the container's program; without one it is that program itself.

    With ``tty`` the command gets a terminal, and all it says is its stdout.
    """

    command: tuple[str, ...] = ()
    stdin: bool = False
    tty: bool = False


class Session(Protocol):
    """One exec, attach or port-forward stream, with one reader and one writer."""

    @property
    def exit_code(self) -> int:
        """A command's exit code, once ``output`` has ended; who attaches gets 0, as in CRI."""

    def output(self) -> AsyncGenerator[tuple[str, bytes], None]:
        """Give ``stdout`` or ``stderr`` with bytes of it, until the program has ended.

        Raises RuntimeRefused when it can be heard no more.
        """

    async def write(self, data: bytes) -> int:
        """Wait until the program takes some of its input, and say how much; all if it never will.

        It may be cancelled: nothing is taken then.
        """

    def end_input(self) -> None:
        """Say that nothing more will come."""

    def resize(self, columns: int, rows: int) -> None:
        """Give the terminal other measures; a program without one hears nothing of it."""


@runtime_checkable
class PortForwarder(Protocol):
    """A runtime whose pods have a loopback that only it can reach, as CRI's ``PortForward``."""

    def forward_port(self, pod_uid: str, port: int) -> AbstractAsyncContextManager[Session]:
        """Connect to a port there; entering or the output raises RuntimeRefused."""
