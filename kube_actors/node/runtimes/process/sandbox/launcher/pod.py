"""Runs the containers of one pod without a node, in the network namespace of its caller.

One process waits outside for an init, which starts the containers. The pod ends with its main
container or with either process. No process leaves the caller's process group.
"""

import _signal as signal  # type: ignore[import-not-found]  # ``signal`` is slow to import
import marshal
import os
import sys
import time
from typing import Any, NoReturn

from kube_actors.node.runtimes.process.sandbox.launcher.kernel import (
    MS_NODEV,
    MS_NOSUID,
    Refused,
    mount,
    unshare,
)
from kube_actors.node.runtimes.process.sandbox.launcher.orders import find_program, restrict
from kube_actors.node.runtimes.process.sandbox.launcher.root import build_container_root
from kube_actors.node.runtimes.process.sandbox.launcher.standalone import (
    die_with_parent,
    exit_code,
    leave_host,
    wait_for,
)

_BACK_OFF_S = 10
"""The kubelet's first delay before it restarts a container."""
_CRASH_LOOP_EXITS = 3


def main(path: str) -> NoReturn:
    """Run the containers in a ``marshal`` file; exit with the main container's code or 126."""
    with open(path, "rb") as file:
        orders = marshal.load(file)
    for number in (signal.SIGPIPE, signal.SIGXFSZ, signal.SIGINT, signal.SIGCHLD):
        signal.signal(number, signal.SIG_DFL)
    os.umask(0o022)
    try:
        leave_host()
        unshare("pid", "ipc")
        init = os.fork()
        os._exit(wait_for(init) if init else _run_init(orders))
    except OSError as error:
        sys.stderr.write(f"its pod cannot be set up: {error}\n")
        os._exit(126)


def _run_init(orders: list[dict[str, Any]]) -> int:
    """Start the containers in their order, and restart the sidecars until the main one exits."""
    die_with_parent()
    sidecars: dict[int, dict[str, Any]] = {}

    def outlive(awaited: int) -> int:
        while (ended := os.wait())[0] != awaited:
            if sidecar := sidecars.pop(ended[0], None):
                _report(f"the sidecar {sidecar['name']}", exit_code(ended[1]))
                sidecar["exits"] = sidecar.get("exits", 0) + 1
                if sidecar["exits"] == _CRASH_LOOP_EXITS:
                    os.makedirs(sidecar["crash_mark"], exist_ok=True)
                sidecars[_start(sidecar, _BACK_OFF_S)] = sidecar
        return exit_code(ended[1])

    for order in orders[:-1]:
        if not order["is_init"]:
            sidecars[_start(order)] = order
        elif not os.path.exists(completed := f"{order['place']}/completed"):
            if code := outlive(_start(order)):
                _report(f"the init container {order['name']}", code)
                return code
            os.mkdir(completed)
    return outlive(_start(orders[-1]))


def _report(container: str, code: int) -> None:
    os.write(2, f"{container} has exited with code {code}\n".encode())


def _start(order: dict[str, Any], delay_s: int = 0) -> int:
    """Fork a process that runs a container on a new writable layer, and exits with its code."""
    if child := os.fork():
        return child
    try:
        time.sleep(delay_s)
        if not order["shares_processes"]:
            unshare("pid")
            if first := os.fork():
                os._exit(wait_for(first))
        _become(order)
    except (OSError, ValueError) as error:
        text = error.strerror if isinstance(error, Refused) else error
        os.write(2, f"the container {order['name']} cannot be started: {text}\n".encode())
    finally:
        os._exit(126)


def _become(order: dict[str, Any]) -> None:
    place = f"{order['place']}/{len(os.listdir(order['place']))}"
    os.makedirs(f"{place}/root")
    with open("/proc/self/setgroups") as groups:
        if "become" in order and "deny" in groups.read():  # This user namespace has one ID.
            order["map_user"] = order.pop("become")[:2]
    unshare("mnt", "uts")
    mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV)
    build_container_root(order | {"root": f"{place}/root", "layers": f"{place}/layers"})
    os.chdir(order["directory"])
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    restrict(order)
    os.execve(find_program(order["argv"][0], order["env"]), order["argv"], order["env"])
