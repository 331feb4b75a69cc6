"""Shim process for a command that runc or crun executes detached in a container.

In the foreground, runc would not exit until all of the command's children had closed their output.
"""

import os
import signal
from typing import NoReturn

from kube_actors.node.runtimes.process.sandbox.launcher.kernel import (
    check,
    close_descriptors,
    libc,
    set_process_name,
)

# From linux/prctl.h.
_PR_SET_CHILD_SUBREAPER = 36


def run_detached(program: str, argv: list[str], env: dict[str, str]) -> NoReturn:
    """Run a ``runc exec`` or ``crun exec`` with ``--detach``, and exit with its command's status.

    ``argv`` is the OCI runtime's command line, which ends with the container's name. On SIGTERM
    this process kills the command's process group, waiting if necessary until that exists. No other
    process knows the group's ID.
    """
    set_process_name("exec")
    check(libc.prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0))
    awaited = {signal.SIGTERM, signal.SIGCHLD}
    signal.pthread_sigmask(signal.SIG_BLOCK, awaited)
    noted = f"{os.getpid()}.command"
    argv = [*argv[:-1], "--detach", "--pid-file", noted, argv[-1]]
    runtime = os.posix_spawn(program, argv, env, setsigmask=())
    close_descriptors(0)
    if status := os.waitpid(runtime, 0)[1]:
        # Report a failed start by a signal, since any exit code could be the command's own.
        signal.signal(signal.SIGUSR1, signal.SIG_DFL)
        os.kill(os.getpid(), signal.SIGUSR1)
        _end_as(status)
    with open(noted) as file:
        command = int(file.read())
    os.unlink(noted)
    while True:
        # In a shared PID namespace, the command's orphans are also reparented to us.
        ended, status = os.waitpid(-1, os.WNOHANG)
        if ended == command:
            _end_as(status)
        if not ended and signal.sigwait(awaited) == signal.SIGTERM:
            os.killpg(os.getpgid(command), signal.SIGKILL)


def _end_as(status: int) -> NoReturn:
    code = os.waitstatus_to_exitcode(status)
    os._exit(128 - code if code < 0 else code)
