"""A command run beside a container's program: probes and hooks of kind ``exec``."""

from collections.abc import Sequence

import anyio

from kube_actors.node.runtimes.process.container import ProcessContainer
from kube_actors.node.runtimes.process.group import ProcessGroup
from kube_actors.node.runtimes.protocol import ExecResult

OUTPUT_BYTES_MAX = 10240


class ProcessExec:
    """``done`` is set when the command has ended."""

    def __init__(self, container: ProcessContainer) -> None:
        self._output = b""
        self.done = anyio.Event()
        self._container = container
        self._code = -1

    def spawn(self, argv: Sequence[str]) -> ProcessGroup:
        """Start it inside the container, behind a gate."""
        return self._container.spawn_beside(argv)

    def write(self, stream: str, data: bytes) -> None:
        """Keep the first bytes of what it wrote and throw the rest away."""
        self._output += data[: OUTPUT_BYTES_MAX - len(self._output)]

    def ended(self, code: int) -> None:
        """Keep the exit code and let go who waits for ``done``."""
        self._code = code
        self.done.set()

    def result(self, *, errored: bool) -> ExecResult:
        """Return what is known by now; before its end, that it timed out."""
        text = self._output.decode("utf-8", "replace")
        return ExecResult(self._code, text, timed_out=not self.done.is_set(), errored=errored)
