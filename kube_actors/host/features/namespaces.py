"""Checks for the features that pods need to run as real processes.

These are namespaces, nftables, subordinate IDs and FUSE.
"""

import os
import subprocess
import sys
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

from kube_actors.host.features.feature import (
    Feature,
    Lack,
    find_program,
    in_container,
    install,
    sysctl,
)
from kube_actors.host.user_ids import (
    granted_ranges,
    has_other_ids,
    login_group,
    map_subordinate_ids,
    mapping_command,
    parse_ranges,
    user_name,
)

NETWORK_TOOLS: Final = {
    "nsenter": "util-linux",
    "ip": "iproute2",
    "tc": "iproute2",
    "nft": "nftables",
    "conntrack": "conntrack",
    "tee": "coreutils",
}
"""The programs that the pod network runs, with their packages."""
_SWITCHES: Final = (
    ("kernel.apparmor_restrict_unprivileged_userns", "1", "0"),
    ("kernel.unprivileged_userns_clone", "0", "1"),
    ("user.max_user_namespaces", "0", "10000"),
)
"""The settings that forbid user namespaces, each with the value that does and one that does not."""
_FUSE_DEVICE: Final = "/dev/fuse"
_FIRST_ID, _IDS = 100_000, 65_536


def _try(*arguments: str, meanwhile: Callable[[int], str] | None = None) -> str:
    """Run the namespace test script ``trial.py``, and return what failed, or "".

    If the script pauses, for example to have its user IDs mapped, ``meanwhile`` is called with the
    script's process ID.
    """
    command = [sys.executable, "-I", "-S", str(Path(__file__).with_stem("trial")), *arguments]
    pipe = subprocess.PIPE
    try:
        with subprocess.Popen(
            command, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL, env={}, bufsize=0
        ) as process:
            assert process.stdout is not None
            first = process.stdout.read(1) if meanwhile else b""
            problem = meanwhile(process.pid) if meanwhile and first == b"\n" else ""
            output = (first + process.communicate()[0]).decode(errors="replace").strip()
    except OSError as error:
        return str(error)
    return problem or ("" if output == "works" else output or "a test process failed")


def _denied(problem: str) -> Lack | None:
    if not problem:
        return None
    for name, forbidding, allowing in _SWITCHES:
        if sysctl(name) == forbidding:
            return Lack(problem, f"sudo sysctl {name}={allowing}")
    if "Linux 5.12" in problem:
        return Lack(problem, "use a newer kernel")
    if in_container():
        return Lack(problem, "start the container with --privileged")
    return Lack(problem, "allow user namespaces in the seccomp, AppArmor or SELinux policy")


def missing_packages(tools: Iterable[str] = NETWORK_TOOLS) -> list[str]:
    """Return the packages to install for the ``tools`` that are missing on this machine."""
    return list(dict.fromkeys(NETWORK_TOOLS[name] for name in tools if not find_program(name)))


def _nftables() -> Lack | None:
    if missing := missing_packages():
        return Lack(f"pod networking needs the packages {', '.join(missing)}", install(*missing))
    if problem := _try("nftables", *(find_program(name) or name for name in ("ip", "nft"))):
        modules = "sudo modprobe -a veth nf_tables nft_chain_nat nft_nat nft_masq nft_ct nft_numgen"
        return NETWORK_NAMESPACES.lack() or Lack(problem, f"{modules} nft_reject_inet")
    return None


def _fuse() -> Lack | None:
    if not os.access(_FUSE_DEVICE, os.R_OK | os.W_OK):
        exists = os.path.exists(_FUSE_DEVICE)
        if exists:
            return Lack(f"you may not open {_FUSE_DEVICE}", f"sudo chmod 666 {_FUSE_DEVICE}")
        in_a_container = f"start the container with --device {_FUSE_DEVICE}"
        remedy = in_a_container if in_container() else "sudo modprobe fuse"
        return Lack(f"there is no {_FUSE_DEVICE}", remedy)
    return _denied(_try("fuse"))


def _subordinate_ids() -> Lack | None:
    if has_other_ids():
        return None
    if lack := NAMESPACES.lack():
        return lack
    remedies = [] if find_program("newuidmap") else [install("uidmap")]
    reason = "newuidmap is not installed"
    if not (granted_ranges("uid") and granted_ranges("gid")):
        reason, free = f"{user_name()} has none in /etc/subuid and /etc/subgid", _free_range()
        remedies.append(f"sudo usermod --add-subuids {free} --add-subgids {free} {user_name()}")
    if remedies:
        return Lack(reason, " && ".join(remedies))
    if problem := _try("ids", meanwhile=map_subordinate_ids):
        if "owned by a different user" in problem and (group := login_group()):
            reason = f"newuidmap accepts only your primary group {group}, which `newgrp` replaces"
            return Lack(reason, f"run `newgrp {group}`, which keeps your other groups")
        if b"\nTracerPid:\t0\n" not in Path("/proc/self/status").read_bytes():
            reason = "they cannot be mapped under a tracer, such as that of skipped time"
            return Lack(reason, f"run this below `{mapping_command()}`")
        return Lack(problem, "run this outside any sandbox that disables set-user-ID programs")
    return None


def _free_range() -> str:
    texts = [
        path.read_text() for path in Path("/etc").glob("sub[ug]id") if os.access(path, os.R_OK)
    ]
    lines = "\n".join(texts).splitlines()
    taken = (each for line in lines for each in parse_ranges(line, (line.partition(":")[0],)))
    first = max((first + count for first, count in taken), default=_FIRST_ID)
    return f"{first}-{first + _IDS - 1}"


NAMESPACES: Final = Feature(
    "mount and PID namespaces",
    "no image runs, and other real pods need --isolation auto, and can then change your files",
    lambda: _denied(_try("mounts")),
)
NETWORK_NAMESPACES: Final = Feature(
    "network namespaces",
    "pods and operators share this machine's network",
    lambda: _denied(_try("network")),
)
NFTABLES: Final = Feature(
    "nftables",
    "pods share this machine's ports, and network faults and policies do not reach their traffic",
    _nftables,
)
FUSE: Final = Feature(
    "FUSE",
    "disk faults do not reach real pods, and without root a power cut keeps their unsynced writes",
    _fuse,
)
SUBORDINATE_IDS: Final = Feature(
    "subordinate IDs",
    "a container has one user, so an image that changes to another, as postgres does, cannot start",
    _subordinate_ids,
)
