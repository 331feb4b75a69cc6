"""The progress bar of long commands, with an estimate of the remaining time."""

import math
import time
from collections.abc import Callable
from typing import Final, Self

from kube_actors.cli.output import echo, is_terminal, show_progress

UNBOUNDED: Final = 10**8
"""From this total on, a command is expected to end by its time limit, so no total is shown."""
_WIDTH: Final = 20
_TERMINAL_INTERVAL_S: Final = 0.1
_LOG_INTERVAL_S: Final = 15.0


class ProgressBar:
    """A progress bar on standard error; as a context manager it erases itself on exit.

    A terminal shows one line that is overwritten. Anything else, such as a CI log, gets a line
    every 15 seconds. Call ``clear`` before printing other output.

    Args:
        total: The number of steps; it may be changed later.
        unit: The plural noun for the steps, such as ``seeds``.
        clock: Returns the time in seconds.
        may_stop_early: The command may end before the last step, so the estimate is a maximum.
        deadline_s: The time on ``clock`` at which the command stops; no estimate goes beyond it.
    """

    def __init__(
        self,
        total: int,
        unit: str,
        clock: Callable[[], float] = time.monotonic,
        *,
        may_stop_early: bool = False,
        deadline_s: float = math.inf,
    ) -> None:
        self._deadline_s = deadline_s
        self.total = total
        self._unit = unit
        self._clock = clock
        self._qualifier = "up to" if may_stop_early else "about"
        self._started_s = self._shown_s = clock()
        self._visible = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.clear()

    def update(self, done: int, note: str = "") -> None:
        """Show that ``done`` steps are finished; ``note`` follows the count."""
        now_s = self._clock()
        elapsed_s, left_max_s = now_s - self._started_s, self._deadline_s - now_s
        line = format_progress(
            done, self.total, self._unit, elapsed_s, note, self._qualifier, left_max_s
        )
        if is_terminal(err=True):
            if not self._visible or now_s - self._shown_s >= _TERMINAL_INTERVAL_S:
                self._shown_s, self._visible = now_s, True
                show_progress(line, err=True)
        elif now_s - self._shown_s >= _LOG_INTERVAL_S:
            self._shown_s = now_s
            echo(line, err=True)

    def clear(self) -> None:
        """Erase the bar until the next update."""
        if self._visible:
            self._visible = False
            show_progress("", err=True)


def format_progress(
    done: int,
    total: int,
    unit: str,
    elapsed_s: float,
    note: str = "",
    qualifier: str = "about",
    left_max_s: float = math.inf,
) -> str:
    """Return a line such as ``[#####     ] 5 of 20 seeds, about 3 min left``."""
    if total >= UNBOUNDED:
        return ", ".join(filter(None, [f"{done} {unit} in {_duration(elapsed_s)}", note]))
    filled = min(_WIDTH, _WIDTH * done // max(total, 1))
    parts = [f"[{'#' * filled:<{_WIDTH}}] {done} of {total} {unit}", note]
    if 0 < done < total:
        left_s = min(elapsed_s * (total - done) / done, left_max_s)
        parts.append(f"{qualifier} {_duration(left_s)} left")
    return ", ".join(filter(None, parts))


def _duration(seconds: float) -> str:
    if seconds < 90:
        return f"{max(seconds, 1):.0f} s"
    return f"{seconds / 60:.0f} min" if seconds < 5400 else f"{seconds / 3600:.1f} h"
