"""The demo's step runner: prints each step's title, progress, result and duration.

A step whose expected result is not observed ends the demo.
"""

import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TypeVar

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.cli.demo.traffic import RequestFailed
from kube_actors.cli.output import echo, is_terminal, show_progress

T = TypeVar("T")

POLL_S = 0.05
BEAT_S = 1.0


class NotObserved(Exception):
    """A step's expectation did not come true in time."""

    def __init__(self, step: str, reason: str) -> None:
        super().__init__(f"not observed: {step}: {reason}")


class Steps:
    """Runs steps and prints them to stdout; on a terminal the progress line is overwritten."""

    def __init__(self) -> None:
        self._number = 0
        self._terminal = is_terminal()
        self._started = self._began = time.perf_counter()
        self.title = ""

    @property
    def elapsed_s(self) -> float:
        """Seconds since the demo started."""
        return time.perf_counter() - self._started

    async def step(
        self, title: str, run: Callable[[], Awaitable[str]], *, timeout_s: float = 180.0
    ) -> None:
        """Run one step of the demo, and print its title, its result and its duration.

        ``run`` performs the step and returns the text to print. Raises NotObserved on a timeout.
        """
        self.begin(title)
        began = time.perf_counter()
        observed = None
        with anyio.move_on_after(timeout_s):
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(self._beat, began)
                observed = await run()
                tasks.cancel_scope.cancel()
        show_progress("")
        if observed is None:
            raise NotObserved(title, f"still waiting after {timeout_s:g} s")
        self.observed(observed)

    def begin(self, title: str) -> None:
        """Print the title of the next step; ``observed`` prints its result."""
        self._number += 1
        self.title = title
        self._began = time.perf_counter()
        echo("", f"{self._number:2}. {title}")

    def observed(self, what: str) -> None:
        """Print the result of the current demo step and how long the step took."""
        echo(f"    \u2713 {what}  [{time.perf_counter() - self._began:.2f} s]")

    def fail(self, reason: str) -> NotObserved:
        """Return the exception that fails the current step."""
        return NotObserved(self.title, reason)

    async def until(self, look: Callable[[], Awaitable[T | None]]) -> T:
        """Poll the async function ``look``, and return its first result that is not None.

        A request that fails inside ``look`` is retried.
        """
        while True:
            with suppress(StatusError, ActorError, RequestFailed):
                seen = await look()
                if seen is not None:
                    return seen
            await anyio.sleep(POLL_S)

    async def _beat(self, began: float) -> None:
        while True:
            await anyio.sleep(BEAT_S)
            if self._terminal:
                waited = time.perf_counter() - began
                show_progress(f"    \u2026 {waited:.0f} s")
            else:
                echo("    \u2026")
