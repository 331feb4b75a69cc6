"""The audit log's queue and who empties it: requests never wait in the loop for a disk.

``blocking``, as in kube-apiserver: whoever logs waits until the line is written, so that nothing is
answered that is not on record. Otherwise lines are gathered; when ``queue_max`` wait, or 64 MB,
more are dropped and counted. The ends of streams and of cancelled requests cannot wait: while
blocking they are always taken, and are no more than requests are in flight. A line that cannot be
written is counted and said once; the API goes on, as kube-apiserver's does.
"""

import logging
from typing import Protocol

import anyio
import attrs
from attrs.validators import gt

from kube_actors.actor import Clock
from kube_actors.apiserver.audit.policy import Policy

_log = logging.getLogger(__name__)
_FAILED = "apiserver_audit_error_total"
_QUEUE_BYTES_MAX = 64 << 20


class Count(Protocol):
    """How a number for Prometheus grows."""

    def __call__(
        self, name: str, labels: tuple[tuple[str, str], ...] = (), amount: float = 1.0
    ) -> None: ...


class Sink(Protocol):
    """Where lines go. Several apiservers of one process may share it."""

    async def write(self, lines: list[bytes], now_s: float) -> None:
        """Write whole lines off the loop; raises OSError."""

    def write_now(self, lines: list[bytes], now_s: float) -> None:
        """Write whole lines in the loop, for what ends; raises OSError."""

    def close(self) -> None:
        """Let go of what is open; a later line opens it again."""


class MemoryLog:
    """A sink that keeps its lines: for tests and simulated worlds, which have no threads."""

    def __init__(self) -> None:
        self.lines: list[bytes] = []

    async def write(self, lines: list[bytes], now_s: float) -> None:
        """Keep the lines."""
        self.lines += lines

    def write_now(self, lines: list[bytes], now_s: float) -> None:
        """Keep the lines."""
        self.lines += lines

    def close(self) -> None:
        """Keep them still."""


@attrs.frozen(kw_only=True, eq=False)
class AuditConfig:
    """What is logged, where to, and what happens when ``queue_max`` lines wait."""

    policy: Policy
    sink: Sink
    blocking: bool = True
    queue_max: int = attrs.field(default=10_000, validator=gt(0))


class AuditWriter:
    """Belongs to one apiserver; ``run`` is a task of it."""

    def __init__(self, config: AuditConfig, clock: Clock, count: Count) -> None:
        self.policy = config.policy
        self._config = config
        self._clock = clock
        self._count = count
        self._queue: list[bytes] = []
        self._bytes = 0
        self._waiting = anyio.Event()
        self._written = anyio.Event()
        self._ended = False
        self._trouble = ""

    async def add(self, line: bytes) -> None:
        """Log a line; while blocking, return when it is written or could not be."""
        while self._config.blocking and self._is_full and not self._ended:
            await self._written.wait()
        self.add_now(line)
        if self._config.blocking and not self._ended:
            await self._written.wait()

    def add_now(self, line: bytes) -> None:
        """Log a line without waiting for it."""
        self._count("apiserver_audit_event_total")
        if self._ended:
            self._write_now([line])
        elif self._is_full and not self._config.blocking:
            self._count(_FAILED, (("plugin", "buffered"),))
        else:
            self._queue.append(line)
            self._bytes += len(line)
            self._waiting.set()

    async def run(self) -> None:
        """Write what is added until cancelled, and then the rest."""
        try:
            while True:
                await self._waiting.wait()
                self._waiting = anyio.Event()
                taken, self._queue, self._bytes = self._queue, [], 0
                written, self._written = self._written, anyio.Event()
                try:
                    await self._config.sink.write(taken, self._clock.now())
                    self._trouble = ""
                except OSError as error:
                    self._failed(taken, error)
                finally:
                    written.set()
        finally:
            # What still runs is about to end: its lines are written as they come.
            self._ended = True
            self._write_now(self._queue)
            self._written.set()

    @property
    def _is_full(self) -> bool:
        return len(self._queue) >= self._config.queue_max or self._bytes >= _QUEUE_BYTES_MAX

    def _write_now(self, lines: list[bytes]) -> None:
        try:
            if lines:
                self._config.sink.write_now(lines, self._clock.now())
        except OSError as error:
            self._failed(lines, error)
        finally:
            # The last one leaves nothing open; another apiserver that writes opens it again.
            self._config.sink.close()

    def _failed(self, lines: list[bytes], error: OSError) -> None:
        self._count(_FAILED, (("plugin", "log"),), len(lines))
        if str(error) != self._trouble:
            self._trouble = str(error)
            _log.error("the audit log cannot be written, events are lost: %s", error)
