"""Runs one command without a node: in a container's root, or only with some files covered.

In a container there are three processes: one that waits outside, an init, and the command. Each
dies with the one before it. If the set-up fails, the command does not run.
"""

import _signal as signal  # type: ignore[import-not-found]  # ``signal`` is slow to import
import marshal
import os
import sys
from typing import Any, NoReturn

from kube_actors.node.runtimes.process.sandbox.launcher.kernel import (
    MS_BIND,
    MS_NODEV,
    MS_REC,
    MS_SLAVE,
    Refused,
    check,
    libc,
    map_user,
    mount,
    unshare,
)
from kube_actors.node.runtimes.process.sandbox.launcher.overlays import ON_DISK
from kube_actors.node.runtimes.process.sandbox.launcher.root import build_container_root

_PR_SET_PDEATHSIG, _PR_CAPBSET_DROP = 1, 24
_SCRATCH = "/dev/pts"
"""Where the layer's tmpfs is mounted: every machine has it, and the container gets its own."""


def main(encoded: str, *argv: str) -> NoReturn:
    """Carry out an order of ``commands``, and exit with the command's code, or else with 126."""
    order = marshal.loads(bytes.fromhex(encoded))
    for number in (signal.SIGPIPE, signal.SIGXFSZ, signal.SIGCHLD):
        signal.signal(number, signal.SIG_DFL)
    # A shell's background job must inherit that SIGINT is ignored.
    if "covers" not in order or signal.getsignal(signal.SIGINT) != signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
    try:
        is_privileged = leave_host()
        if "covers" in order:
            for path, cover in order["covers"].items():
                if os.path.exists(path):  # It may have been deleted since the order was made.
                    mount(cover, path, "", MS_BIND)
            os.execvp(argv[0], argv)
        unshare("pid", *order["new"])
        init = os.fork()
        os._exit(wait_for(init) if init else _run_init(order, argv, is_privileged))
    except OSError as error:
        sys.stderr.write(f"the sandbox failed: {error}\n")
        os._exit(126)


def leave_host() -> bool:
    """Enter a mount namespace; return whether that needed no user namespace."""
    is_privileged = True
    try:
        unshare("mnt")
    except PermissionError:
        is_privileged = False
        map_user(os.geteuid(), os.getegid())
        unshare("mnt")
    mount("none", "/", "", MS_REC | MS_SLAVE)
    return is_privileged


def die_with_parent() -> None:
    """Have the kernel kill this process when its parent exits."""
    check(libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0))


def _run_init(order: dict[str, Any], argv: tuple[str, ...], is_privileged: bool) -> int:
    die_with_parent()
    # The command has fewer capabilities than this process, so /proc/1/fd does not give it this.
    host_root = os.open("/", os.O_PATH)
    mount("tmpfs", _SCRATCH, "tmpfs", MS_NODEV, "mode=0755")
    os.mkdir(f"{_SCRATCH}/root")
    order |= {
        "root": f"{_SCRATCH}/root",
        "layer": ON_DISK,
        "layers": f"{_SCRATCH}/layers",
        "skeleton": "" if is_privileged else f"{_SCRATCH}/skeleton",
        "hidden": [f"{_SCRATCH}/layers", *order["hidden"]],
    }
    uppers = build_container_root(order).uppers
    if not uppers:
        raise Refused(0, "the kernel allows no overlay mounts")
    os.makedirs("/dev/shm", exist_ok=True)
    os.chdir(order["directory"])
    if not (command := os.fork()):
        for capability in order["dropped"]:
            libc.prctl(_PR_CAPBSET_DROP, capability, 0, 0, 0)
        os.execvp(argv[0], argv)
    code = wait_for(command)
    if order["keeps_new_files"]:
        _end_others()
        os.fchdir(host_root)
        os.chroot(".")
        from kube_actors.node.runtimes.process.sandbox.launcher.new_files import keep_new_files

        keep_new_files(uppers, order["directory"], "" if code else order["outputs"])
    return code


def wait_for(child: int) -> int:
    """Reap children until this child has exited, and return its ``exit_code``."""
    while (ended := os.wait())[0] != child:
        pass
    return exit_code(ended[1])


def exit_code(status: int) -> int:
    """Convert a status of ``wait`` to an exit code, as a shell does."""
    code = os.waitstatus_to_exitcode(status)
    return 128 - code if code < 0 else code


def _end_others() -> None:
    """Kill the other processes of this PID namespace, and wait for them."""
    if os.getpid() == 1:
        try:
            os.kill(-1, signal.SIGKILL)
            wait_for(0)
        except ProcessLookupError, ChildProcessError:
            return
