"""Runs one test as a process, and collects its output and its failure."""

import json
import os
import subprocess
import time
from collections import deque
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import anyio
from attrs import evolve

from kube_actors.actor.loop import run_in_thread
from kube_actors.campaign.redaction import truncated
from kube_actors.campaign.suite import go, go_output, pytest
from kube_actors.campaign.suite.cases import (
    REPORT,
    UNFINISHED,
    Failure,
    Line,
    Outcome,
    TestCase,
    TestResult,
)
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
        self._is_go = test.framework in ("go", "ginkgo")
        self._functions = go_output.FunctionReader(test.directory)
        self._specs = go_output.SpecReader(test)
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
        results, first = self._results(report)
        lines, has_hung = tuple(self._lines), limit.cancelled_caught
        last_lines = "\n".join([line.text for line in lines if line.text][-_LAST_LINES:])
        end = self._functions.panic or Failure(
            last_lines or "the test failed without output", duration_s
        )
        if has_hung:
            message = f"the test did not end within {min(limit_s, duration_s):.0f} s"
            first = end = Failure(message, duration_s)
        if self._test.framework == "command":
            results = [
                TestResult(self._test.name, 0, duration_s, end if code or has_hung else None)
            ]
        failure = (first or end) if code or has_hung else None
        for index, result in enumerate(results):
            if result.ended_s == UNFINISHED:
                cause = result.failure or evolve(end, test=result.name)
                results[index] = evolve(result, ended_s=duration_s, failure=cause)
                failure = failure or cause
        return Outcome(code, duration_s, failure, has_hung, lines, report, tuple(results))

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
            if self._is_go:
                arguments += go.selection(self._test)
            elif self._test.framework == "pytest":  # No variable is large enough for the members.
                self._report.unlink(missing_ok=True)
                Path(f"{self._report}.members").write_text(json.dumps(self._test.members), "ascii")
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
            at_s = self.elapsed_s()
            for line in lines:
                text = line.decode(errors="replace")
                if self._is_go:
                    self._functions.feed(at_s, text)
                    text = go_output.without_marks(text)
                if self._test.framework == "ginkgo":
                    self._specs.feed(at_s, text)
                self._lines.append(Line(at_s, truncated(text.rstrip(), _LINE_MAX)))
            if not chunk:
                return

    def _results(self, report: bytes) -> tuple[list[TestResult], Failure | None]:
        """Return the tests that have begun, and the first failure that the framework reported."""
        test = self._test
        if test.framework == "pytest":
            return pytest.read_report(report, self._began_at)
        specs, first = go_output.read_report(report, self._began_at)
        specs, functions = specs or self._specs.results, self._functions.results()
        first = first or next((each.failure for each in specs + functions if each.failure), None)
        if test.framework == "ginkgo" and test.members:
            functions = []  # The only function is the one that runs the specs.
        return sorted(specs + functions, key=lambda result: result.began_s), first
