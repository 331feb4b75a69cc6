"""The parent process of a command on Linux, with the duties of a container's init.

It forwards signals, adopts orphans, and ends all descendants when the command exits or its own
parent dies. It also supervises the command's connections (see ``redirect``), because Yama lets only
an ancestor read a process's memory. It runs as a script, with only the standard library.
"""

import importlib
import json
import os
import signal
import socket
import sys
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

FORWARDED = tuple(
    getattr(signal, name)
    for name in ("SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM", "SIGUSR1", "SIGUSR2")
    if hasattr(signal, name)
)
GRACE_S = 2
"""How long the processes that a command leaves behind have between SIGTERM and SIGKILL."""
_PR_SET_CHILD_SUBREAPER = 36


def init_command(
    command: Sequence[str], signals: int, holder: int | None, routes: Mapping[str, int]
) -> list[str]:
    """Return the command line that runs ``command`` as a child of this script.

    ``signals`` is the descriptor of a pipe, in which each byte is a signal to forward. ``holder``
    (also a descriptor) and ``routes`` are passed to ``redirect.Supervisor``, which redirects the
    command's connections to pods. The script must inherit ``signals`` and ``holder``.
    """
    return [sys.executable, "-I", "-S", __file__, json.dumps([signals, holder, routes]), *command]


def exit_code(returncode: int) -> int:
    """Convert a ``returncode`` to a shell's exit code, which is 128 + N after the signal N."""
    return returncode if returncode >= 0 else 128 - returncode


def _forward_signals(pipe: int, pid: int) -> None:
    with suppress(ProcessLookupError):
        while received := os.read(pipe, 1):
            # If the signal is pending here too, it went to the whole process group, as Ctrl-C does.
            # A second copy would interrupt the command's cleanup.
            to_group = signal.sigtimedwait([received[0]], 0) is not None
            if not to_group or os.getpgid(pid) != os.getpgid(0):
                os.kill(pid, received[0])
        os.kill(pid, signal.SIGKILL)


def _children() -> Iterator[int]:
    for name in filter(str.isdecimal, os.listdir("/proc")):
        with suppress(OSError), open(f"/proc/{name}/stat", "rb") as file:
            if int(file.read().rpartition(b")")[2].split()[1]) == os.getpid():
                yield int(name)


def _end_descendants() -> None:
    """End all descendants: first the children, and then the orphans that this process adopts."""
    number, signalled, foreign = signal.SIGTERM, set[int](), set[int]()
    signal.alarm(GRACE_S)
    with suppress(ChildProcessError):
        while True:
            while os.waitpid(-1, os.WNOHANG)[0]:
                pass
            children = set(_children())
            for pid in children - signalled:
                try:
                    os.kill(pid, number)
                except PermissionError:  # Started through sudo.
                    foreign.add(pid)
            if children <= foreign:
                return
            signalled = children
            if signal.sigwait([signal.SIGCHLD, signal.SIGALRM]) == signal.SIGALRM:
                number, signalled = signal.SIGKILL, set()


def _main() -> int:
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, [*FORWARDED, signal.SIGCHLD, signal.SIGALRM])
    sys.path.append(os.path.dirname(__file__))
    redirect = importlib.import_module("redirect")
    (signals, holder, routes), command = json.loads(sys.argv[1]), sys.argv[2:]
    os.set_inheritable(signals, False)
    redirect.call("prctl", _PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    if holder is not None:
        os.set_inheritable(holder, False)
        try:
            listener = redirect.install_filter()
        except OSError as error:
            text = f"the command cannot reach pod and Service addresses: {error}"
            sys.stderr.write(f"kube-actors: warning: {text}\n")
        else:
            supervisor = redirect.Supervisor(listener, socket.socket(fileno=holder), routes)
            threading.Thread(target=supervisor.run, daemon=True).start()
    for early in signal.sigpending() & {*FORWARDED}:
        if signal.getsignal(early) != signal.SIG_IGN:
            return exit_code(-early)
    ignored_by_python = (signal.SIGPIPE, signal.SIGXFSZ)
    try:
        pid = os.posix_spawnp(
            command[0], command, os.environ, setsigmask=mask, setsigdef=ignored_by_python
        )
    except OSError as error:
        sys.stderr.write(f"error: cannot run {command[0]!r}: {error.strerror}; check its #! line\n")
        return 126
    threading.Thread(target=_forward_signals, args=(signals, pid), daemon=True).start()
    while (ended := os.wait())[0] != pid:
        pass
    _end_descendants()
    return exit_code(os.waitstatus_to_exitcode(ended[1]))


if __name__ == "__main__":
    os._exit(_main())
