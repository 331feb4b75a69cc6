"""The health of a user's controller, and the watchdog for reconciles that do not return."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

from kube_actors._base.frozen import frozen
from kube_actors.actor import Actor
from kube_actors.client import FailureLog

HUNG_S: Final = 20.0
"""A reconcile counts as hung after this long; ``wait_for`` times out later, and can quote it."""


@frozen
class ControllerHealth:
    """The result of ``CustomController.health``. It is true if ``ok`` is.

    Attributes:
        problems: One sentence for each thing that keeps the controller from working now.
    """

    problems: tuple[str, ...]

    @property
    def ok(self) -> bool:
        """True if the controller runs, as the leader or a standby, and has no problems."""
        return not self.problems

    def __bool__(self) -> bool:
        return self.ok


class Watchdog:
    """Reports one call of a reconcile function if it takes more than ``HUNG_S``.

    ``warn`` records a Warning Event about the object with the key ``key``.
    """

    def __init__(
        self, actor: Actor, failures: FailureLog, key: str, warn: Callable[[str], None]
    ) -> None:
        self._actor = actor
        self._failures = failures
        self._task = f"finish reconciling {key}"
        self._warn = warn

    @contextmanager
    def watching(self, coroutine: object = None) -> Iterator[None]:
        """Report a hang if the block lasts ``HUNG_S``, with the line where ``coroutine`` waits."""
        timer = self._actor.runtime.timers.after(HUNG_S, lambda: self._report(coroutine))
        try:
            yield
        finally:
            timer.cancel()
            self._failures.clear(self._task)

    def _report(self, coroutine: object) -> None:
        message = f"the function has not returned after {HUNG_S:g} s, and holds up a worker"
        if frame := getattr(coroutine, "cr_frame", None):
            message += f"; it waits at {frame.f_code.co_filename}:{frame.f_lineno}"
        self._failures.report(self._task, message, self._actor.clock.monotonic())
        self._warn(message)
