"""Detects the death of a helper process, such as the tracer or a FUSE server, and its cause."""

import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final

from kube_actors.host.resources import is_readable

_LINE_CHARACTERS_MAX: Final = 500


class HelperDied(RuntimeError):
    """A process that kube-actors depends on has died, so the run in progress has no verdict.

    This is no OSError, which a kubelet would report as the failure of a container.
    """

    @classmethod
    def of(cls, name: str, code: int | None, last_line: str = "") -> "HelperDied":
        """Return the error for the process ``name``; ``code`` is as in ``describe_exit``."""
        output = f"; its last output: {last_line[:_LINE_CHARACTERS_MAX]}" if last_line else ""
        return cls(f"{name} {describe_exit(code)}{output}")


def describe_exit(code: int | None) -> str:
    """Say how a process ended. ``code`` is negative for a signal, and None if it is unknown."""
    if code is not None and code < 0:
        with suppress(ValueError):
            return f"was killed by {signal.Signals(-code).name}"
    return "died" if code is None else f"died with code {code}"


class HelperProcess:
    """The standard output and error of a helper process, which tell whether and why it died.

    The standard output is a pipe that only the helper holds, so its other end, ``lifeline``, is
    readable once the helper has ended. Unlike ``waitpid``, that also works for another process's
    child. Whoever knows the exit code may write it to the pipe.

    The owner must call ``close``. ``is_watched`` is False once the helper's end cannot be news.
    """

    def __init__(self, name: str) -> None:
        self._name, self._owner = name, os.getpid()
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115
        self.lifeline, self._stdout = os.pipe()
        self._child: subprocess.Popen[bytes] | None = None
        self._death: HelperDied | None = None
        self.is_watched = True

    @property
    def outputs(self) -> tuple[int, int]:
        """The descriptors for the standard output and error, if another process starts it."""
        return self._stdout, self._errors.fileno()

    def start(self, argv: list[str], **options: Any) -> "subprocess.Popen[bytes]":
        """Start the helper as a child, in a session that Ctrl-C does not reach. Raises OSError."""
        stdout, stderr = self.outputs
        try:
            self._child = subprocess.Popen(
                argv, stdout=stdout, stderr=stderr, start_new_session=True, **options
            )
        except OSError:
            self.close()
            raise
        self.started()
        return self._child

    def started(self) -> None:
        """Close this process's copy of the helper's standard output."""
        os.close(self._stdout)
        self._stdout = -1

    def death(self, *, wait: bool = False) -> HelperDied | None:
        """Return the error if the helper has ended, unless it did so with 0 or was dismissed.

        With ``wait``, block until the helper has ended.
        """
        is_ours = self.is_watched and self._owner == os.getpid()
        if is_ours and (wait or is_readable(self.lifeline)):
            written = os.read(self.lifeline, 16)
            self.is_watched = False
            # A child's status reads as 0 if this process ignores SIGCHLD.
            code = (self._child.wait() or None) if self._child else None
            if not written.startswith(b"0"):
                code = int(written) if written else code
                last_line = self._error_output().strip().rpartition(b"\n")[2]
                self._death = HelperDied.of(self._name, code, last_line.decode(errors="replace"))
        return self._death

    def dismiss(self) -> None:
        """Note that the helper is about to be ended on purpose. An earlier death still counts."""
        self.death()
        self.is_watched = False

    def close(self) -> None:
        """Release the descriptors, and pass the helper's error output on to this process's."""
        self.is_watched = False
        if self._errors.closed:
            return
        with self._errors, suppress(OSError):
            os.close(self.lifeline)
            if self._stdout >= 0:
                os.close(self._stdout)
            os.write(2, self._error_output())

    def _error_output(self) -> bytes:
        self._errors.seek(0)
        return self._errors.read()


@contextmanager
def raising_helper_death() -> Iterator[None]:
    """Raise a ``HelperDied`` from inside an exception group alone, without its consequences."""
    try:
        yield
    except ExceptionGroup as group:
        found: Any = group.subgroup(HelperDied)
        if found is None:
            raise
        while isinstance(found, ExceptionGroup):
            found = found.exceptions[0]
        raise found from None
