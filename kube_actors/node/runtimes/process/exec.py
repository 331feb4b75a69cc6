"""Runs the command of an ``exec`` probe or lifecycle hook in a container, collecting its output."""

from collections.abc import Sequence

import anyio

from kube_actors.node.runtimes.process.container import ProcessContainer
from kube_actors.node.runtimes.process.group import ProcessGroup
from kube_actors.node.runtimes.protocol import ExecResult

OUTPUT_BYTES_MAX = 10240


class ProcessExec:
    """One exec probe or hook command; the ``done`` event is set when it exits."""

    def __init__(self, container: ProcessContainer) -> None:
        self._output = b""
        self.done = anyio.Event()
        self._container = container
        self._code = -1

    def spawn(self, argv: Sequence[str]) -> ProcessGroup:
        """Spawn the command inside the container; it runs once the group's ``open_gate``
        is called.
        """
        return self._container.spawn_beside(argv)

    def write(self, stream: str, data: bytes) -> None:
        """Collect the command's output up to ``OUTPUT_BYTES_MAX``, and discard the rest."""
        self._output += data[: OUTPUT_BYTES_MAX - len(self._output)]

    def ended(self, code: int) -> None:
        """Record the exit code and set ``done``."""
        self._code = code
        self.done.set()

    def result(self, *, errored: bool) -> ExecResult:
        """Return the exit code and output; a command that is still running counts as timed out."""
        text = self._output.decode("utf-8", "replace")
        return ExecResult(self._code, text, timed_out=not self.done.is_set(), errored=errored)
