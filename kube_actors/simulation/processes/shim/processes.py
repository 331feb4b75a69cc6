"""Subprocesses, which take no virtual time, and the calls that would escape the scheduler."""

from __future__ import annotations

import os
import posix
import signal
import subprocess
import sys
from functools import partial
from multiprocessing.process import BaseProcess
from typing import Any

from .builtin_types import Builtin
from .kernel import kernel, real_exit
from .origins import importing_library, location

_API_CLIENTS = ("kubectl", "helm", "oc")
_WITHOUT_FORK = {
    "gunicorn.arbiter": "serve the application with uvicorn or waitress-serve",
    "hypercorn.run": "give hypercorn --workers 0",
    "uvicorn.supervisors": "run uvicorn without --workers, WEB_CONCURRENCY and --reload",
}
"""Advice, by the prefix of the module that forks."""
_real_waitpid = os.waitpid
_children: dict[int, Any] = {}


def install() -> None:
    """Watch subprocesses, and reject other ways to start a process."""
    _watch_subprocesses(subprocess.Popen)
    vars(os).update(
        fork=_reject_fork,
        execv=_rejected("it replaces its process"),
        execve=_rejected("it replaces its process"),
        _exit=Builtin(_exit, "_exit"),
        system=Builtin(_system, "system"),
        waitpid=Builtin(_waitpid, "waitpid"),
    )
    for name in vars(os).keys() & {"posix_spawn", "posix_spawnp"}:
        vars(os)[name] = Builtin(partial(_spawn, getattr(os, name)), name)
    if hasattr(os, "waitid"):
        vars(os).update(waitid=Builtin(partial(_waitid, os.waitid), "waitid"))
    BaseProcess.start = _reject_fork  # type: ignore[method-assign]


def _rejected(what: str) -> Any:
    return lambda *_: kernel.reject(what)


def _reject_fork(*_: Any, **__: Any) -> None:
    caller = sys._getframe(1).f_globals.get("__name__", "")
    advice = (text for prefix, text in _WITHOUT_FORK.items() if caller.startswith(prefix))
    kernel.reject("it forks a process", next(advice, ""))


def _require_confinement(program: str) -> None:
    if kernel.exposes_machine and not importing_library():
        kernel.reject(
            f"it runs {program}, which could change the machine's files,",
            "allow mount namespaces, as `kube-actors doctor` describes",
        )


def _spawn(real: Any, path: Any, *more: Any, **options: Any) -> Any:
    _require_confinement(os.path.basename(os.fsdecode(path)))
    return real(path, *more, **options)


def _system(command: str) -> int:
    return _wait_status(subprocess.call(command, shell=True))


def _waitpid(pid: int, options: int) -> tuple[int, int]:
    """Wait on virtual time, as asyncio must. The scheduler may have reaped the child already."""
    if pid not in _children:
        return _real_waitpid(pid, options)
    if options & os.WNOHANG and _children[pid].poll() is None:
        return 0, 0
    return pid, _wait_status(_children.pop(pid).wait())


def _waitid(real: Any, kind: int, pid: int, options: int) -> Any:
    """Wait for one child's exit on virtual time, as asyncio does in Python 3.14."""
    if kind != os.P_PID or pid not in _children or not options & os.WEXITED:
        return real(kind, pid, options)
    if options & os.WNOHANG and _children[pid].poll() is None:
        return None
    code = _children[pid].wait()
    if not options & os.WNOWAIT:
        _children.pop(pid, None)
    how = os.CLD_EXITED if code >= 0 else os.CLD_KILLED
    return os.waitid_result((pid, os.getuid(), signal.SIGCHLD, abs(code), how))


def _wait_status(code: int) -> int:
    return code << 8 if code >= 0 else -code


def _exit(code: int) -> None:
    if kernel.channel < 0:
        real_exit(code)
    kernel.finish("exit", code & 0xFF, "its process has died")


def _watch_subprocesses(popen: Any) -> None:
    real_init, real_poll = popen.__init__, popen.poll

    def init(process: Any, args: Any, *more: Any, **options: Any) -> None:
        words = args.split() if isinstance(args, str) else args
        name = os.path.basename(str(words[0] if isinstance(words, (list, tuple)) else words))
        if name in _API_CLIENTS:
            kernel.reject(f"it runs {name}, which cannot reach the simulated API server,")
        _require_confinement(name)
        process._guest_origin = name + location(or_library=True)
        # Popen reads a pipe until the exec, and the kernel wakes only for children that it knows.
        scheduled_read, os.read = os.read, posix.read
        try:
            real_init(process, args, *more, **options)
        finally:
            os.read = scheduled_read
        kernel.subprocesses.append(process)
        _children[process.pid] = process
        if not importing_library() and (where := location()):
            more_limits = "" if kernel.is_operator else ", and has the real clock and randomness"
            kernel.note(
                f"{kernel.subject} runs {name}{where}: it takes no virtual time{more_limits}"
            )

    def poll(process: Any) -> Any:
        code = real_poll(process)
        if code in (-signal.SIGSYS, 128 + signal.SIGSYS):  # The second is a shell's report.
            kernel.note(
                f"the subprocess {process._guest_origin} is killed: "
                "it opens a socket, which cannot reach the simulated network"
            )
        return code

    def wait(process: Any, timeout: float | None = None) -> Any:
        if not kernel.wait(lambda: process.poll() is not None, timeout):
            raise subprocess.TimeoutExpired(process.args, timeout or 0)
        return process.returncode

    popen.__init__, popen.poll, popen.wait = init, poll, wait
