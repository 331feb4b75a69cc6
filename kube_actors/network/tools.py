"""Find and run the networking tools (``ip``, ``nft``, ``tc``, ``nsenter``, ``conntrack``)."""

import os
import shutil
from collections.abc import Iterable, Sequence
from functools import partial

from kube_actors.actor.loop import run_in_thread
from kube_actors.host import run_child

_PACKAGES = {
    "nsenter": "util-linux",
    "ip": "iproute2",
    "tc": "iproute2",
    "nft": "nftables",
    "conntrack": "conntrack",
    "tee": "coreutils",
}


class NoNetwork(OSError):
    """This host cannot provide a pod network; the message says what is missing."""


def find_tools(*names: str) -> dict[str, str]:
    """Return the paths of the named tools, or of all of them. Raises NoNetwork."""
    path = f"{os.environ.get('PATH', os.defpath)}:/usr/sbin:/sbin"
    tools = {name: shutil.which(name, path=path) or "" for name in names or _PACKAGES}
    if missing := [_PACKAGES[name] for name, found in tools.items() if not found]:
        raise NoNetwork(f"pod networking needs the packages {', '.join(dict.fromkeys(missing))}")
    return tools


async def run_tool(name: str, argv: Sequence[str], lines: Iterable[str]) -> str:
    """Run a tool to completion, even if cancelled, and return its output. Raises OSError."""
    script = "\n".join((*lines, ""))
    # Not our own environment: exec fails if another thread changes that meanwhile.
    work = partial(run_child, argv, env={}, stdin=script.encode())
    done = await run_in_thread(work)
    if done.returncode:
        raise OSError(f"{name}: {' '.join(done.stderr.decode(errors='replace').split())[:300]}")
    return done.stdout.decode()
