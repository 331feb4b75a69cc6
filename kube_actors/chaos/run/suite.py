"""Runs the user's own tests (``--suite``) against the application, before and after the faults."""

from collections.abc import Sequence
from typing import Final

import anyio
import anyio.from_thread

from kube_actors.actor.loop import run_in_thread
from kube_actors.campaign.suite import (
    Outcome,
    TestCase,
    TestProcess,
    as_one_run,
    list_tests,
    passes,
)
from kube_actors.chaos.record import FailingTest, LeftOutTest
from kube_actors.chaos.run.health import RunStopped
from kube_actors.cluster import Cluster
from kube_actors.cluster.kind_replacement import (
    command_environment,
    temporary_kubeconfig,
    write_temporary_kubeconfig,
)

_FIRST_LIMIT_S: Final = 3600.0
"""The seconds after which a test counts as hung, as long as its usual duration is unknown."""
_SLACK_S: Final = 120.0
_FIRST_PAUSE_S: Final = 5.0
"""The pause before a failed test is tried again. It doubles with each attempt."""


class Suite:
    """The tests of one installation.

    A process for each test is slow, so a program whose tests all pass is always run as a whole.
    """

    def __init__(self, cluster: Cluster, programs: Sequence[TestCase]) -> None:
        self._cluster, self._programs = cluster, programs
        self._passing: list[tuple[TestCase, Outcome]] = []
        """The tests or whole programs that passed before the faults, with their last runs."""

    @property
    def has_tests(self) -> bool:
        """True if some test has passed before the faults."""
        return bool(self._passing)

    async def choose_tests(self) -> list[LeftOutTest]:
        """Keep the tests that pass twice in a row, and return the others. Raises SuiteError."""

        def execute(test: TestCase) -> Outcome:
            return anyio.from_thread.run(self._run, test, _FIRST_LIMIT_S)

        left_out: list[LeftOutTest] = []
        for program in self._programs:
            if not (of_whole := await self._try_out(as_one_run(program))):
                continue
            await anyio.sleep(_FIRST_PAUSE_S)  # The application may still be warming up.
            tests = await run_in_thread(list_tests, [program], execute)
            results = [await self._try_out(test) for test in tests] if tests else [of_whole]
            left_out += filter(None, results)
        return left_out

    async def _try_out(self, test: TestCase) -> LeftOutTest | None:
        for has_passed in (False, True):
            outcome = await self._run(test, _FIRST_LIMIT_S)
            if failing := _failing_test(test, outcome):
                return LeftOutTest(failing, has_passed)
        self._passing.append((test, outcome))
        return None

    async def await_passes(self, timeout_s: float) -> None:
        """Run each test until it passes. Raises RunStopped if a test fails after ``timeout_s``."""
        for test, before in self._passing:
            deadline_s, pause_s = anyio.current_time() + timeout_s, _FIRST_PAUSE_S
            while failing := await self._run_again(test, before):
                if anyio.current_time() >= deadline_s:
                    raise RunStopped(failing, f"test {failing.name}", timeout_s)
                await anyio.sleep_until(min(anyio.current_time() + pause_s, deadline_s))
                pause_s *= 2

    async def _run_again(self, test: TestCase, before: Outcome) -> FailingTest | None:
        outcome = await self._run(test, 3 * before.duration_s + _SLACK_S)
        if outcome.failure:
            return _failing_test(test, outcome)
        # A test may skip itself if it cannot reach the application.
        earlier, now = passes(test, before), passes(test, outcome)
        skipped = (name for name in now if earlier.get(name) and not now[name])
        return next((FailingTest(name, "the test is skipped") for name in skipped), None)

    async def _run(self, test: TestCase, limit_s: float) -> Outcome:
        cluster = self._cluster
        with temporary_kubeconfig() as kubeconfig:
            write_temporary_kubeconfig(kubeconfig, cluster.kubeconfig)
            environment = command_environment(kubeconfig, cluster.kubeconfig)
            environment |= {k: text for k, text in test.variables.items() if k != "KUBECONFIG"}
            process = TestProcess(test, kubeconfig.parent)
            return await process.run(environment, limit_s, cluster.wiring.fabric)


def _failing_test(test: TestCase, outcome: Outcome) -> FailingTest | None:
    if not (failure := outcome.failure):
        return None
    return FailingTest(failure.test or test.name, failure.message, failure.location)
