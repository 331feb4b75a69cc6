"""Runs the user's own tests (``--suite``) against the application, before and after the faults."""

from collections.abc import Collection, Mapping, Sequence
from contextlib import ExitStack
from copy import deepcopy
from typing import Final, NamedTuple

import anyio
import anyio.from_thread

from kube_actors.actor.loop import run_in_thread
from kube_actors.campaign.suite import (
    Outcome,
    TestCase,
    TestProcess,
    as_one_run,
    list_tests,
)
from kube_actors.chaos.record import FailingTest, LeftOutTest
from kube_actors.chaos.run.health import RunStopped
from kube_actors.cluster import Cluster
from kube_actors.cluster.kind_replacement import (
    command_environment,
    hide_credentials,
    temporary_kubeconfig,
    write_temporary_kubeconfig,
)

_FIRST_LIMIT_S: Final = 3600.0
"""The seconds after which a test counts as hung, as long as its usual duration is unknown."""
_SLACK_S: Final = 120.0
_FIRST_PAUSE_S: Final = 5.0
"""The pause before a failed test is tried again. It doubles with each attempt."""
_PASSES_AFTER_FAILURE: Final = 6
"""A test that has failed must pass this often in a row, since it may just miss a broken pod."""


class _Required(NamedTuple):
    """A test or a whole program that must pass, and which of its tests passed ``earlier``."""

    test: TestCase
    limit_s: float
    earlier: Mapping[str, bool]


class Suite:
    """The tests of one installation.

    A process for each test is slow, so a program whose tests all pass is always run as a whole.
    """

    def __init__(self, cluster: Cluster, programs: Sequence[TestCase], namespace: str) -> None:
        self._cluster, self._programs, self._namespace = cluster, programs, namespace
        self._passing: list[_Required] = []
        self._after_upgrade: list[_Required] = []
        """The tests that fail on the installed version, but pass on the new version."""

    @property
    def has_tests(self) -> bool:
        """True if some test must pass after the faults."""
        return bool(self._passing or self._after_upgrade)

    async def choose_tests(
        self, failing_on_new_version: Collection[str] | None = None
    ) -> list[LeftOutTest]:
        """Keep the tests that pass twice in a row, and return the others. Raises SuiteError.

        Before an upgrade, give the names of the tests that need not pass after the upgrade.
        """

        def execute(test: TestCase) -> Outcome:
            return anyio.from_thread.run(self._run, test, _FIRST_LIMIT_S)

        left_out: list[LeftOutTest] = []
        for program in self._programs:
            if not await self._try_out(whole := as_one_run(program)):
                continue
            await anyio.sleep(_FIRST_PAUSE_S)  # The application may still be warming up.
            tests = await run_in_thread(list_tests, [program], execute) or [whole]
            failing = await self._try_out_each(tests)
            left_out += failing.values()
            if failing_on_new_version is not None:
                later = _for_new_version(tests, failing, failing_on_new_version)
                later = later if failing_on_new_version else [whole]
                self._after_upgrade += (_Required(test, _FIRST_LIMIT_S, {}) for test in later)
        return left_out

    async def _try_out_each(self, tests: Sequence[TestCase]) -> dict[str, LeftOutTest]:
        """Try tests alone, or else with their container, and return the failures by name."""
        failing, containers = {}, dict[str, LeftOutTest | None]()
        for test in tests:
            if not (left_out := await self._try_out(test)):
                continue
            container = None if left_out.has_passed else test.container
            if container and container.name not in containers:
                containers[container.name] = await self._try_out(container)
            if not container or containers[container.name]:
                failing[test.name] = left_out
        return failing

    async def _try_out(self, test: TestCase) -> LeftOutTest | None:
        for has_passed in (False, True):
            outcome = await self._run(test, _FIRST_LIMIT_S)
            if failure := outcome.failure:
                failing = FailingTest(test.name, failure.message, failure.location)
                return LeftOutTest(failing, has_passed)
        limit_s = 3 * outcome.duration_s + _SLACK_S
        self._passing.append(_Required(test, limit_s, _passes(outcome)))
        return None

    async def await_passes(self, timeout_s: float, *, is_upgraded: bool) -> None:
        """Run each test until it passes. Raises RunStopped if a test fails after ``timeout_s``."""
        for required in (*self._passing, *(self._after_upgrade if is_upgraded else ())):
            deadline_s, pause_s, attempts = anyio.current_time() + timeout_s, _FIRST_PAUSE_S, 1
            while failing := await self._first_failure(required, attempts):
                if anyio.current_time() >= deadline_s:
                    raise RunStopped(failing, f"test {failing.name}", timeout_s)
                await anyio.sleep_until(min(anyio.current_time() + pause_s, deadline_s))
                pause_s, attempts = 2 * pause_s, _PASSES_AFTER_FAILURE

    async def _first_failure(self, required: _Required, attempts: int) -> FailingTest | None:
        test, limit_s, earlier = required
        for _ in range(attempts):
            outcome = await self._run(test, limit_s)
            if failure := outcome.failure:
                return FailingTest(failure.test or test.name, failure.message, failure.location)
            if name := _missing_pass(earlier, _passes(outcome)):
                return FailingTest(name, "the test is skipped")
        return None

    async def _run(self, test: TestCase, limit_s: float) -> Outcome:
        cluster = self._cluster
        with temporary_kubeconfig() as kubeconfig, ExitStack() as stack:
            content = deepcopy(cluster.kubeconfig)
            for each in content["contexts"]:
                each["context"]["namespace"] = self._namespace
            write_temporary_kubeconfig(kubeconfig, content)
            environment = command_environment(kubeconfig, cluster.kubeconfig)
            environment |= {k: text for k, text in test.variables.items() if k != "KUBECONFIG"}
            prefix = hide_credentials(stack, kubeconfig).prefix
            process = TestProcess(test, kubeconfig.parent, prefix)
            return await process.run(environment, limit_s, cluster.wiring.fabric)


def _passes(outcome: Outcome) -> dict[str, bool]:
    """Return for each test and subtest of a run without failures whether it has passed."""
    subtests = {name: has for each in outcome.results for name, has in each.subtests.items()}
    return subtests | {each.name: not each.is_skipped for each in outcome.results}


def _missing_pass(earlier: Mapping[str, bool], now: Mapping[str, bool]) -> str:
    """Name a test that has passed, but is now skipped or not even collected; else return "".

    A test may skip itself if it cannot reach the application. Its parameters and subtests may have
    other names than before, such as those of pods.
    """

    def function(name: str) -> str:
        return name.partition("[")[0] if "::" in name else name.partition("/")[0]

    passing = {function(name) for name in now if now[name]}
    passed = (name for name in earlier if earlier[name])
    return next((name for name in passed if not now.get(name, function(name) in passing)), "")


def _for_new_version(
    tests: Sequence[TestCase], failing_on_old: Collection[str], failing_on_new: Collection[str]
) -> list[TestCase]:
    """Return the tests that only the new version passes, with their containers where those pass."""
    spoilt = {t.container.name for t in tests if t.container and t.name in failing_on_new}
    later = (t for t in tests if t.name in failing_on_old and t.name not in failing_on_new)
    chosen = (t.container if t.container and t.container.name not in spoilt else t for t in later)
    return list({test.name: test for test in chosen}.values())
