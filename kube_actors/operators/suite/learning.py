"""Decides which tests run together without faults, so that the search learns their requests."""

from collections.abc import Collection, Iterable
from typing import Final

from kube_actors.campaign.suite import TestCase

_SIZE_MIN, _FIRST_SIZE_WITH_ENVTEST, _SIZE_MAX = 2, 12, 100
_BATCH_S: Final = 40.0
"""The real time that a batch should take. A test of a real cluster may take that long alone."""


class Backlog:
    """The tests that have not run yet, in batches that grow while their tests are quick."""

    def __init__(self, tests: Iterable[TestCase]) -> None:
        self._alone: list[TestCase] = []
        self._waiting: dict[str, list[TestCase]] = {}
        self._sizes: dict[str, int] = {}
        for test in sorted(tests, key=lambda test: not test.uses_envtest):
            self._waiting.setdefault(test.program, []).append(test)

    def __bool__(self) -> bool:
        return bool(self._alone or self._waiting)

    @property
    def alone(self) -> list[TestCase]:
        """The tests that must still run alone, outside any batch."""
        return list(self._alone)

    def take(self) -> list[TestCase]:
        """Return the next tests to run in one process. Programs with envtest come first."""
        if self._alone:
            return [self._alone.pop(0)]
        program = min(self._waiting, key=lambda each: not self._waiting[each][0].uses_envtest)
        waiting = self._waiting.pop(program)
        first_size = _FIRST_SIZE_WITH_ENVTEST if waiting[0].uses_envtest else _SIZE_MIN
        size = self._sizes.get(program, first_size)
        if waiting[size:]:
            self._waiting[program] = waiting[size:]
        return waiting[:size]

    def note_cost(self, tests: Collection[TestCase], cost_s: float) -> None:
        """Adapt the size of a program's next batches to the real seconds that one has taken."""
        size = int(len(tests) * _BATCH_S / max(cost_s, 0.001))
        self._sizes[next(iter(tests)).program] = min(max(size, _SIZE_MIN), _SIZE_MAX)

    def run_alone(self, test: TestCase) -> None:
        """Give a test a run of its own, before any further batch."""
        if all(test.name != each.name for each in self._alone):
            self._alone.append(test)

    def put_back(self, tests: list[TestCase]) -> None:
        """Queue tests again whose run was interrupted or met a port conflict."""
        if tests[1:]:
            self._waiting[tests[0].program] = [*tests, *self._waiting.get(tests[0].program, ())]
        else:
            self.run_alone(tests[0])

    def discard(self, names: Collection[str]) -> None:
        """Forget tests that need no run any more."""
        self._alone = [test for test in self._alone if test.name not in names]
        kept = {
            key: [t for t in tests if t.name not in names] for key, tests in self._waiting.items()
        }
        self._waiting = {program: tests for program, tests in kept.items() if tests}
