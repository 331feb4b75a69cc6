"""Runs one test as a process, and collects its output and its failure."""

import os
import subprocess
import time
from collections import deque
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import anyio

from kube_actors.actor.loop import run_in_thread
from kube_actors.campaign.redaction import truncated
from kube_actors.campaign.suite import go, pytest
from kube_actors.campaign.suite.cases import REPORT, Failure, Line, Outcome, TestCase
from kube_actors.host import as_real_user, exit_code, init_command
from kube_actors.net.namespaces import ClusterNetwork

_LINES_MAX: Final = 20_000
_LINE_MAX: Final = 2_000
_LAST_LINES: Final = 5
"""The lines of output that stand for the assertion of a test whose framework is unknown."""


class TestProcess:
    """One run of a test. The run's time counts from the creation of this object.

    Attributes:
        pid: The process below which all of the test's processes stay; 0 until the test starts.
        prefix: The words before the test's command, which hide the user's credentials.
    """

    __test__ = False

    def __init__(self, test: TestCase, scratch: Path, prefix: Sequence[str]) -> None:
        self._test, self._report = test, scratch / "report.json"
        self._began_s, self._began_at = anyio.current_time(), time.time()
        self._lines: deque[Line] = deque(maxlen=_LINES_MAX)
        self._limit = anyio.CancelScope()
        self.pid, self.prefix = 0, prefix

    def end(self) -> None:
        """End the test now, as if it had reached its time limit."""
        self._limit.cancel()

    def elapsed_s(self) -> float:
        """Return the seconds since the run began."""
        return anyio.current_time() - self._began_s

    async def run(
        self, environment: Mapping[str, str], limit_s: float, network: ClusterNetwork | None = None
    ) -> Outcome:
        """Run the test, and end it after ``limit_s``. Whatever the test leaves running is ended.

        ``environment`` is complete, and includes the test's own variables. The test can reach the
        pods and Services of ``network``. Raises OSError.
        """
        with ExitStack() as stack:
            output, output_writer = os.pipe()
            stack.callback(os.close, output)
            try:
                process, stop = self._start(environment, network, output_writer, stack)
            finally:
                os.close(output_writer)
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(self._read, output)
                self._limit.deadline = anyio.current_time() + limit_s
                with self._limit as limit:
                    await run_in_thread(process.wait, abandon_on_cancel=True)
                stop.close()
                code = exit_code(await run_in_thread(process.wait, abandon_on_cancel=True))
                duration_s = self.elapsed_s()
                tasks.cancel_scope.deadline = anyio.current_time() + 1
        report = self._report.read_bytes() if self._report.exists() else b""
        failure = self._failure(report, duration_s) if code else None
        if limit.cancelled_caught:
            failure = Failure(
                f"the test did not end within {min(limit_s, duration_s):.0f} s", duration_s
            )
        lines = tuple(self._lines)
        return Outcome(code, duration_s, failure, limit.cancelled_caught, lines, report)

    def _start(
        self,
        environment: Mapping[str, str],
        network: ClusterNetwork | None,
        output: int,
        stack: ExitStack,
    ) -> "tuple[subprocess.Popen[bytes], ExitStack]":
        """Start the test below an init process; closing the returned stack kills the test."""

        def filled(text: str) -> str:
            return text.replace(REPORT, str(self._report))

        with ExitStack() as inherited, ExitStack() as stop:
            signals, writer = os.pipe()
            stop.callback(os.close, writer)
            holder = network.open_channel().detach() if network else None
            descriptors = [signals] if holder is None else [signals, holder]
            for descriptor in descriptors:
                inherited.callback(os.close, descriptor)
            arguments = list(map(filled, self._test.arguments))
            routes = network.routes if network else {}
            process = subprocess.Popen(
                [*self.prefix, *as_real_user(init_command(arguments, signals, holder, routes))],
                cwd=self._test.directory,
                env={name: filled(value) for name, value in environment.items()},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                pass_fds=descriptors,
            )
            self.pid = stack.enter_context(process).pid
            return process, stack.enter_context(stop.pop_all())

    async def _read(self, descriptor: int) -> None:
        unfinished = b""
        while True:
            await anyio.wait_readable(descriptor)
            chunk = os.read(descriptor, 1 << 16)
            *lines, unfinished = (unfinished + (chunk or b"\n" * bool(unfinished))).split(b"\n")
            unfinished = unfinished[: 4 * _LINE_MAX + 1]  # A character has up to four bytes.
            texts = (truncated(line.decode(errors="replace").rstrip(), _LINE_MAX) for line in lines)
            self._lines += (Line(self.elapsed_s(), text) for text in texts)
            if not chunk:
                return

    def _failure(self, report: bytes, ended_s: float) -> Failure:
        test, lines, found = self._test, list(self._lines), None
        if test.framework == "pytest":
            found = pytest.failure(report, self._began_at)
        elif test.framework == "ginkgo":
            found = go.spec_failure(report, self._began_at)
        if not found and test.framework in ("go", "ginkgo"):
            found = go.function_failure(lines, test.directory)
        last_lines = [line.text for line in lines if line.text][-_LAST_LINES:]
        return found or Failure("\n".join(last_lines) or "the test failed without output", ended_s)
