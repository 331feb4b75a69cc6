"""Find and run the networking tools (``ip``, ``nft``, ``tc``, ``nsenter``, ``conntrack``)."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import partial

from kube_actors.actor.loop import run_in_thread
from kube_actors.host import run_child
from kube_actors.host.features import NETWORK_TOOLS, find_program, missing_packages


class NoNetwork(OSError):
    """This host cannot provide a pod network; the message says what is missing."""


def find_tools(*names: str) -> dict[str, str]:
    """Return the paths of the named tools, or of all of them. Raises NoNetwork."""
    if missing := missing_packages(names or NETWORK_TOOLS):
        raise NoNetwork(f"pod networking needs the packages {', '.join(missing)}")
    return {name: find_program(name) or "" for name in names or NETWORK_TOOLS}


async def run_tool(name: str, argv: Sequence[str], lines: Iterable[str]) -> str:
    """Run a tool to completion, even if cancelled, and return its output. Raises OSError."""
    script = "\n".join((*lines, ""))
    # Not our own environment: exec fails if another thread changes that meanwhile.
    work = partial(run_child, argv, env={}, stdin=script.encode())
    done = await run_in_thread(work)
    if done.returncode:
        raise OSError(f"{name}: {' '.join(done.stderr.decode(errors='replace').split())[:300]}")
    return done.stdout.decode(errors="replace")


async def describe_host_network() -> str:
    """Return this machine's IPv4 addresses, routes and routing rules, as ``ip`` prints them.

    All tables are read, because VPNs keep their routes outside the main one. Raises OSError.
    """
    command = (find_tools("ip")["ip"], "-4", "-batch", "-")
    text = await run_tool("ip", command, ("address show", "route show table all"))
    with suppress(OSError):  # The kernel may lack policy routing.
        text += await run_tool("ip", command, ("rule show",))
    return text
