"""Starts child processes, and gets their exit codes however this process handles signals.

If SIGCHLD is ignored, or other code calls ``waitpid(-1)``, a child's exit status is gone before we
ask, and ``subprocess`` then reports 0. Ignored and blocked signals are also inherited across exec.
"""

import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Final

LOST_STATUS: Final = 255
"""The exit code of a process whose status was lost, as in containerd and asyncio."""
_MARK: Final = "kube-actors-exit-code:"
# The script reads the original environment from /proc, because Python adds LC_CTYPE to its own.
_RESET_SIGNALS: Final = """
import _signal as signal, posix, sys
for number in signal.valid_signals():
    if signal.getsignal(number) == signal.SIG_IGN:
        signal.signal(number, signal.SIG_DFL)
signal.pthread_sigmask(signal.SIG_SETMASK, ())
entries = open("/proc/self/environ", "rb").read().split(bytes(1))[:-1]
posix.execve(sys.argv[1], sys.argv[1:], dict(each.split(b"=", 1) for each in entries))
"""


def with_default_signals(argv: Sequence[str]) -> Sequence[str]:
    """Wrap a command line, if necessary, so that it inherits no ignored or blocked signal.

    For Linux only. ``argv[0]`` must be a path, and the calling thread must start the command.
    """
    # Popen resets SIGPIPE and SIGXFSZ itself.
    inherited = signal.valid_signals() - {signal.SIGPIPE, signal.SIGXFSZ}
    is_ignoring = any(signal.getsignal(number) == signal.SIG_IGN for number in inherited)
    if is_ignoring or signal.pthread_sigmask(signal.SIG_BLOCK, ()):
        return [sys.executable, "-I", "-S", "-c", _RESET_SIGNALS, *argv]
    return argv


class ReportingCommand:
    """A command wrapped in a shell that appends the command's exit code to its output.

    The shell is left out on Windows, where no exit status is lost, and for a missing program, so
    that starting the program raises OSError as usual. Unless ``always`` is set, the shell is also
    left out while SIGCHLD has its default action.
    """

    def __init__(self, argv: Sequence[str], *, always: bool = True) -> None:
        self.has_shell = (
            os.name == "posix"
            and (always or signal.getsignal(signal.SIGCHLD) != signal.SIG_DFL)
            and shutil.which(argv[0]) is not None
        )
        shell = ("/bin/sh", "-c", f'"$@"; echo {_MARK}$?', "sh")
        self.argv = [*shell, *argv] if self.has_shell else argv

    def result(self, returncode: int, stdout: bytes) -> tuple[int, bytes]:
        """Extract the wrapped command's exit code and output from those of the wrapper shell."""
        if not self.has_shell:
            return returncode, stdout
        output, mark, rest = stdout.rpartition(_MARK.encode())
        code, _, later = rest.partition(b"\n")
        if mark and code.isdigit():
            return int(code), output + later
        return returncode or LOST_STATUS, stdout


def run_child(
    argv: Sequence[str],
    *,
    env: Mapping[str, str] | None = None,
    stdin: bytes = b"",
    timeout_s: float | None = None,
) -> "subprocess.CompletedProcess[bytes]":
    """Run a program to its end, and return its true exit code and its output.

    Raises OSError, or ``subprocess.TimeoutExpired`` after killing the program.
    """
    command, pipe = ReportingCommand(argv), subprocess.PIPE
    group = 0 if command.has_shell and timeout_s is not None else None
    with subprocess.Popen(
        command.argv, env=env, stdin=pipe, stdout=pipe, stderr=pipe, process_group=group
    ) as process:
        try:
            stdout, stderr = process.communicate(stdin, timeout_s)
        except BaseException:
            if group is not None:
                with suppress(ProcessLookupError, PermissionError):
                    os.killpg(process.pid, signal.SIGKILL)
            process.kill()
            raise
    return subprocess.CompletedProcess(argv, *command.result(process.returncode, stdout), stderr)
