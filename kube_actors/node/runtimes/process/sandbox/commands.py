"""The sandbox of a process pod, for a command that belongs to no pod."""

import marshal
import os
import sys
import tempfile
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any

from kube_actors.host import run_child, user_kubeconfigs
from kube_actors.node.runtimes.process.sandbox.launching import PRELUDE
from kube_actors.node.runtimes.security import CAPABILITIES, READ_ONLY_PATHS, Security

_SCRIPT = f"{PRELUDE}from {__package__}.launcher.standalone import main; main(*sys.argv[1:])"
_PRIVATE = ("dev", "proc", "run", "sys")


def sandbox_prefix(
    shared: Sequence[str | Path] = (),
    *,
    host_network: bool = False,
    makes_namespaces: bool = False,
    keeps_new_files: bool = False,
    outputs: str = "",
) -> list[str]:
    """Return the words before a command that give it its own processes and a throwaway layer.

    It runs as this user, in this directory, and can read the machine's files but those in /run.
    It finds the user's kubeconfigs empty.

    Args:
        shared: Directories to which it really writes.
        host_network: It stays on this machine's network; otherwise it has none.
        makes_namespaces: As root, it keeps the capabilities to set up further namespaces.
        keeps_new_files: If it exits by itself, the files that it added to this directory stay.
        outputs: A regular expression for the existing files that it then replaces, on success.
    """
    needed = {os.getcwd(), tempfile.gettempdir(), sys.prefix, *os.get_exec_path()}
    layered = sorted(filter(_is_private, needed))
    resolver = filter(_is_private, [os.path.realpath("/etc/resolv.conf")])
    mounts = [(path, path, "", True, "None") for path in (*layered, *resolver)]
    mounts += [(path, path, "", False, "None") for path in map(os.path.realpath, shared)]
    held = Security(add=("SYS_ADMIN", "NET_ADMIN") if makes_namespaces else ()).capabilities
    return _prefix(
        new=["uts", "ipc"] if host_network else ["uts", "ipc", "net"],
        join=[["pid"]],
        directory=os.getcwd(),
        host=sorted(f"/{name}" for name in os.listdir("/") if name not in _PRIVATE),
        hostname=os.uname().nodename,
        layered=layered,
        mounts=mounts,
        hidden=[],
        kubeconfigs=user_kubeconfigs(),
        # Another user can write there only to the settings of its own network.
        protected=() if os.geteuid() else READ_ONLY_PATHS,
        dropped=[number for number, name in enumerate(CAPABILITIES) if name not in held],
        owned=[],
        own_terminals=True,
        sealed=False,
        keeps_new_files=keeps_new_files,
        outputs=outputs,
    )


def covering_prefix(covers: Mapping[str, str]) -> list[str]:
    """Return the words before a command that show it, at each of these paths, another file."""
    return _prefix(covers=dict(covers))


@cache
def sandbox_obstacle() -> str:
    """Say why ``sandbox_prefix`` cannot work here, or return "". The first call tries it."""
    from kube_actors.host.features import NAMESPACES

    if sys.platform != "linux" or (obstacle := _prefix_obstacle(sandbox_prefix())):
        return NAMESPACES.obstacle() or obstacle
    return ""


def _prefix_obstacle(prefix: Sequence[str]) -> str:
    """Run an empty command behind these words; return why that fails, or ""."""
    done = run_child([*prefix, "/bin/sh", "-c", ""])
    reason = os.fsdecode(done.stderr).strip().rpartition("\n")[2].rpartition("] ")[2]
    return (reason or f"exit code {done.returncode}") if done.returncode else ""


def _is_private(path: str) -> bool:
    return path.startswith(("/run/", "/dev/shm")) and os.path.exists(path)


def _prefix(**order: Any) -> list[str]:
    return [sys.executable, "-I", "-S", "-c", _SCRIPT, marshal.dumps(order).hex()]
