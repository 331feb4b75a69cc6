"""Stands in for a command that runc or crun starts in a container and then leaves to itself.

In the foreground runc would not end before all that the command began has closed its output.
"""

import os
from typing import NoReturn

from kube_actors.node.runtimes.process.place.launcher.kernel import call_itself, check, libc

# From linux/prctl.h.
_PR_SET_CHILD_SUBREAPER = 36


def run_detached(program: str, argv: list[str], env: dict[str, str]) -> NoReturn:
    """End as the command does; ``argv`` ends with the container's name."""
    call_itself("exec")
    check(libc.prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0))
    noted = f"{os.getpid()}.command"
    runtime = os.posix_spawn(program, [*argv[:-1], "--detach", "--pid-file", noted, argv[-1]], env)
    os.closerange(0, 1 << 20)
    if code := _exit_code(runtime):
        os._exit(code)
    with open(noted) as file:
        command = int(file.read())
    os.unlink(noted)
    os._exit(_exit_code(command))


def _exit_code(pid: int) -> int:
    code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    return 128 - code if code < 0 else code
