"""Records what a run does, and finds the first difference in a second run of the same seed."""

import logging
import re
import sys
from collections.abc import Callable
from functools import partial
from threading import get_ident
from types import FrameType
from typing import Any, Final

from kube_actors.simulation.in_process.interception import (
    RUNS,
    Function,
    Interceptions,
    frames,
    importing,
    location,
    module_of,
)
from kube_actors.simulation.in_process.state import Run
from kube_actors.simulation.patching import inside

_Event = tuple[float, str, str, str | bytes]
"""The time, the place in the code, the action and its data."""

_ADDRESS: Final = re.compile(r"(?<= at )0x[0-9a-fA-F]+")
_EXCERPT_MARGIN: Final = 40
_INTERNAL_MODULES: Final = (
    "kube_actors.simulation.in_process.",
    "kube_actors.simulation.processes.shim.",
    "kube_actors.actor.",
)
_TLS_RECORD: Final = re.compile(rb"[\x14-\x17]\x03[\x01-\x04]")


class Trace:
    """The task steps, actor messages, socket writes, output, log records and outcome of a run.

    Given an earlier run's trace as ``first``, it compares instead of recording. ``difference``
    then describes the first mismatch.
    """

    def __init__(self, first: "Trace | None" = None) -> None:
        self.difference = ""
        self._events: list[_Event] = []
        self._expected = iter(first._events) if first else None
        self._now: Callable[[], float] = float
        self._run: Run | None = None

    def install(self, patches: Interceptions, run: Run) -> None:
        """Begin to observe a run."""
        self._run = run
        self._now = run.scheduler.now
        run.on_send = self._on_send
        patches.intercept(inside("kube_actors.actor.messaging.wire"), "Frame", self._on_frame, ())
        patches.intercept(logging.Logger, "handle", self._on_log, ())
        patches.replace(sys, "stdout", _Tee(sys.stdout, partial(self._record_call, "prints")))

    def step(self, coroutine: Any) -> None:
        """Note that a task is about to run."""
        stack: list[FrameType] = []
        while frame := getattr(coroutine, "cr_frame", None):
            stack.append(frame)
            coroutine = coroutine.cr_await
            # A pod's coroutine is driven by a generator, which can pause it.
            if driver := getattr(coroutine, "gi_frame", None):
                coroutine = driver.f_locals.get("body")
        self._record_or_compare(location(stack[::-1]), "continues", "")

    def finish(self, action: str, outcome: object) -> None:
        """Note the result or the exception of the run."""
        self._record_or_compare("main", action, _without_addresses(repr(outcome)))

    def _on_send(self, data: bytes) -> None:
        # OpenSSL has its own entropy.
        self._record_call("sends", "a TLS record" if _TLS_RECORD.match(data) else data)

    def _on_frame(self, _: Run, real: Function, header: bytes, blobs: tuple[bytes, ...]) -> Any:
        self._record_call("sends the message", b"".join((header, *blobs)))
        return real(header, blobs)

    def _on_log(self, _: Run, real: Function, logger: Any, record: logging.LogRecord) -> None:
        self._record_call("logs", f"{record.msg} {record.args or ''}")
        real(logger, record)

    def _record_call(self, action: str, data: str | bytes) -> None:
        if self._run and RUNS.get(get_ident()) is self._run and not importing():
            stack = [
                frame for frame in frames() if not module_of(frame).startswith(_INTERNAL_MODULES)
            ]
            self._record_or_compare(location(stack), action, _without_addresses(data))

    def _record_or_compare(self, source_line: str, action: str, data: str | bytes) -> None:
        """Record an event in the first run; in the second, note the first ``difference``."""
        event = self._now(), sys.intern(source_line), action, data
        if self._expected is None:
            self._events.append(event)
        elif not self.difference:
            expected = next(self._expected)
            if expected == event:
                return
            *_, expected_data = expected
            offset = _common_prefix_length(expected_data, data)
            self.difference = (
                f"  first run:  {_describe(expected, offset)}\n"
                f"  second run: {_describe(event, offset)}"
            )


def _common_prefix_length(first: str | bytes, second: str | bytes) -> int:
    shorter_length = min(len(first), len(second))
    for index in range(shorter_length):
        if first[index] != second[index]:
            return index
    return shorter_length


def _without_addresses(data: str | bytes) -> str | bytes:
    return _ADDRESS.sub("…", data) if isinstance(data, str) else data


def _describe(event: _Event, offset: int) -> str:
    time_s, source_line, action, data = event
    excerpt = data[max(0, offset - _EXCERPT_MARGIN) : offset + _EXCERPT_MARGIN]
    return f"at {time_s:.6f} s, {source_line} {action}" + (f" {excerpt!r}" if data else "")


class _Tee:
    def __init__(self, stream: Any, observe: Callable[[str], None]) -> None:
        self._stream = stream
        self._observe = observe

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)

    def write(self, text: str) -> Any:
        self._observe(text)
        return self._stream.write(text)
