"""The table of all optional Linux features, with checks for ptrace, loop devices and runc/crun."""

import os
from typing import Final

from kube_actors.host.children import run_child
from kube_actors.host.features.cgroups import CGROUPS
from kube_actors.host.features.feature import (
    Feature,
    Lack,
    find_program,
    in_container,
    install,
    sysctl,
)
from kube_actors.host.features.namespaces import (
    FUSE,
    NAMESPACES,
    NETWORK_NAMESPACES,
    NFTABLES,
    SUBORDINATE_IDS,
)
from kube_actors.host.user_ids import is_real_root

_LOOP_CTL_GET_FREE: Final = 0x4C82


def _ptrace() -> Lack | None:
    from kube_actors.host.time_skipping import skipping_obstacle

    if not (problem := skipping_obstacle()):
        return None
    if os.uname().machine != "x86_64":
        return Lack(problem, "use an x86-64 machine")
    if "already traced" in problem:
        return Lack(problem, "run it without a debugger or strace")
    if sysctl("kernel.yama.ptrace_scope") in ("2", "3"):
        return Lack(problem, "sudo sysctl kernel.yama.ptrace_scope=1")
    if in_container():
        return Lack(problem, "start the container with --cap-add SYS_PTRACE")
    return Lack(problem, "allow ptrace, on Linux 5.6 or later")


def open_loop_device() -> tuple[str, int]:
    """Return the path and a descriptor of a free loop device. Raises OSError."""
    import fcntl

    with open("/dev/loop-control", "rb", buffering=0) as control:
        device = f"/dev/loop{fcntl.ioctl(control, _LOOP_CTL_GET_FREE)}"
    return device, os.open(device, os.O_RDWR)


def _loop_devices() -> Lack | None:
    if not is_real_root():
        return Lack("it needs root", "run the command with sudo")
    try:
        os.close(open_loop_device()[1])
    except OSError as error:
        remedy = "start the container with --privileged" if in_container() else "modprobe loop"
        return Lack(f"it needs loop devices ({error})", remedy)
    if not find_program("mkfs.ext4"):
        return Lack("it needs mkfs.ext4, from the package e2fsprogs", install("e2fsprogs"))
    return None


def oci_program(handler: str) -> str | None:
    """Return the path of the OCI runtime that ``handler`` names, or None if it is not installed.

    ``handler`` is ``runc``, ``crun``, or ``oci`` for either of the two.
    """
    found = (find_program(name) for name in ("runc", "crun") if handler in (name, "oci"))
    return next(filter(None, found), None)


def _oci_runtime() -> Lack | None:
    if (program := oci_program("oci")) is None:
        return Lack("neither is installed", install("runc"))
    # Pass an existing --root: crun creates its state directory even for --version.
    if (done := run_child([program, "--root", "/", "--version"])).returncode:
        problem = done.stderr.decode(errors="replace").strip().rpartition("\n")[2]
        return Lack(f"{program} fails: {problem}", install("--reinstall", "runc"))
    return None


PTRACE: Final = Feature(
    "ptrace", "idle time is not skipped, so real pods and operators run in real time", _ptrace
)
LOOP_DEVICES: Final = Feature(
    "loop devices", "disk volumes use FUSE, and stored ext4 volumes do not open", _loop_devices
)
OCI_RUNTIME: Final = Feature("runc or crun", "no image runs", _oci_runtime)
FEATURES: Final = (
    NAMESPACES,
    NETWORK_NAMESPACES,
    SUBORDINATE_IDS,
    PTRACE,
    NFTABLES,
    FUSE,
    LOOP_DEVICES,
    CGROUPS,
    OCI_RUNTIME,
)
