"""The way from a namespace that somebody else has made to this machine's loopback addresses.

A pod of a CRI engine has a loopback of its own, where no Service is. It gets a second link, for the
cluster's block alone. Routes and settings are the link's, and that ends with the namespace: nothing
is left on the machine, and the engine's own network is not touched.
"""

import os
from ipaddress import IPv4Network
from pathlib import Path

from kube_actors.network.tools import find_tools, run_tool

_SOURCES = IPv4Network("241.0.0.0/8")
"""A range that nobody uses, with room for every process number."""
_LOCALNET = "/proc/sys/net/ipv4/conf/{}/route_localnet"


async def tether(pid: int, address: str, block: str) -> None:
    """Lead ``block`` here from the namespace of ``pid``. It takes root; raises OSError.

    That namespace must have ``address``: an engine may number its processes otherwise than we.
    """
    _check(pid, address)
    tools, link, source = find_tools("nsenter", "ip", "tee"), f"kube{pid}", _SOURCES[pid]
    outside = (
        f"link add name {link} up type veth peer name cluster0 netns {pid}",
        f"route add {source} dev {link}",
    )
    inside = (
        "link set cluster0 up",
        f"address add {source}/32 dev cluster0",
        # The table that says "127/8 is here" is asked first.
        f"route add {block} dev cluster0 src {source} table local",
    )
    enter = (tools["nsenter"], f"--net=/proc/{pid}/ns/net")
    await run_tool("ip", (tools["ip"], "-batch", "-"), outside)
    _allow(link)
    await run_tool("tee", (*enter, tools["tee"], _LOCALNET.format("cluster0")), "1")
    await run_tool("ip", (*enter, tools["ip"], "-batch", "-"), inside)


def _check(pid: int, address: str) -> None:
    own = os.path.samefile(f"/proc/{pid}/ns/net", "/proc/self/ns/net")
    if own or f" {address}\n" not in Path(f"/proc/{pid}/net/fib_trie").read_text():
        raise OSError(f"process {pid} is not in the network of the pod at {address}")


def _allow(link: str) -> None:
    Path(_LOCALNET.format(link)).write_text("1")
