"""One Maelstrom node's child process, with pipes that never block."""

import os
import signal
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from kube_actors.consensus import LabError
from kube_actors.host import has_posix_processes
from kube_actors.lab.maelstrom.messages import parse

BUFFER_BYTES_MAX: Final = 16 << 20


class NodeProcess:
    """A running node, in its own process group. Its stderr is appended to ``log``.

    Raises LabError if the command cannot start.
    """

    def __init__(self, name: str, command: Sequence[str], log: Path) -> None:
        if not has_posix_processes():
            raise LabError(
                "Maelstrom nodes need POSIX signals, which Windows lacks: "
                "use Linux, for example in WSL"
            )
        self.name = name
        self._log = log
        self._unsent = bytearray()
        self._unread = b""
        with log.open("ab") as stderr:
            try:
                self._process = subprocess.Popen(
                    command,
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    stderr=stderr,
                    bufsize=0,
                    start_new_session=True,
                )
            except OSError as error:
                raise LabError(f"cannot run {command[0]}: {error.strerror}") from error
        assert self._process.stdin
        assert self._process.stdout
        self._input = self._process.stdin.fileno()
        self._output = self._process.stdout.fileno()
        os.set_blocking(self._input, False)
        os.set_blocking(self._output, False)

    def send(self, data: bytes) -> None:
        """Queue a line for the node's stdin. The line is dropped if the queue is full."""
        if len(self._unsent) < BUFFER_BYTES_MAX:
            self._unsent += data

    def exchange(self) -> list[dict[str, Any]]:
        """Write the queued lines to the node's stdin, and return the messages from its stdout.

        Raises:
            LabError: The node has exited, or printed a line that is not a message.
        """
        with suppress(BlockingIOError, BrokenPipeError):
            if self._unsent:
                written = os.write(self._input, self._unsent)
                del self._unsent[:written]
        try:
            data = os.read(self._output, 1 << 20)
        except BlockingIOError:
            return []
        if not data:
            raise self.failure("exited or closed its stdout")
        *lines, self._unread = (self._unread + data).split(b"\n")
        if len(self._unread) > BUFFER_BYTES_MAX:
            raise self.failure("printed 16 MiB without a newline")
        messages = []
        for line in filter(bytes.strip, lines):
            try:
                messages.append(parse(line))
            except ValueError as error:
                raise self.failure(f"printed {line[:200]!r}, but {error}: log to stderr") from None
        return messages

    def failure(self, what: str) -> LabError:
        """Build an error that says what the node did, with the end of its stderr."""
        with self._log.open("rb") as file:
            file.seek(max(0, self._log.stat().st_size - 1000))
            tail = file.read().decode(errors="replace").strip()
        message = f"{self.name} {what}"
        if tail:
            message += f". Its stderr ends with:\n{tail}"
        return LabError(message)

    def pause(self, paused: bool) -> None:
        """Stop or continue the process and its children."""
        self._signal(signal.SIGSTOP if paused else signal.SIGCONT)

    def kill(self) -> None:
        """Kill the process and its children, and close the pipes."""
        with self._process:
            self._signal(signal.SIGKILL)

    def _signal(self, number: int) -> None:
        # The process is reaped only in ``kill``, so its group's ID cannot have been reused.
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(self._process.pid, number)
