"""Warns at once if a program keeps the clock of ``chaos run`` from skipping idle time."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final
from zlib import crc32

from kube_actors.cli.output import echo, show_progress

_REMEDIES: Final = {
    "io_uring": "switch off io_uring in that program (MariaDB: --innodb-use-native-aio=0)",
    "not understood": "switch off asynchronous I/O in that program, if it uses any",
    "outside the cluster": "run that peer as a pod, or configure the program not to connect",
    "file lock": "stop the program that holds the lock",
    "cycle counter": "configure that program to use the system's clock",
    "inspected": "run this command as root",
    "": 'see "When the clock does not jump" in docs/skipped-time.md',
}
"""What to do about a reason that contains the key. The first key that matches counts."""
_UNAVOIDABLE: Final = ("a TCP connection waits", "a network fault makes")
"""The faults themselves cause these reasons, so only the report lists them."""


def clock_warning(reason: str) -> str:
    """Return the warning for a reason that prevents clock jumps; "" if it is unavoidable."""
    if reason.startswith(_UNAVOIDABLE):
        return ""
    remedy = next(text for key, text in _REMEDIES.items() if key in reason)
    return (
        f"warning: the clock cannot skip idle time while {reason}. Waits then take their real "
        f"time, up to 7 min for a dead node. To make the test faster, {remedy}"
    )


@contextmanager
def clock_warnings() -> Iterator[Callable[[str], None]]:
    """Provide a function that prints a reason's warning once, whichever worker process calls it."""
    with TemporaryDirectory(prefix="kube-actors-warnings-") as directory:
        yield partial(_warn_once, Path(directory))


def _warn_once(directory: Path, reason: str) -> None:
    if text := clock_warning(reason):
        with suppress(OSError):  # The directory exists if another process has printed the warning.
            (directory / str(crc32(text.encode(errors="replace")))).mkdir()
            show_progress("", err=True)
            echo(text, err=True)
