"""Lets a pod run by a CRI container runtime reach the Services on the host's loopback.

Such a pod has its own loopback, where no Service listens. It gets an extra veth link to the host.
Even with forged packets, that link reaches only the cluster's block of loopback addresses. The
routes, packet filter and sysctls belong to the link, which disappears with the pod's namespace. So
nothing is left on the host, and the container runtime's own network is untouched.
"""

import os
from ipaddress import IPv4Network
from pathlib import Path

from kube_actors.network.tools import find_tools, run_tool

_SOURCES = IPv4Network("241.0.0.0/8")
"""A range that nobody uses, with room for every process number."""
_LOCALNET = "/proc/sys/net/ipv4/conf/{}/route_localnet"


async def link_to_host(pid: int, address: str, block: str) -> None:
    """Link a pod's network namespace to the host, and route the CIDR ``block`` over that link.

    ``pid`` is a process of the pod, and ``address`` is the pod's IP. The process's namespace is
    checked for that IP, because the container runtime may see other PIDs than this process does.
    Needs root; raises OSError.
    """
    _check(pid, address)
    tools, link, source = find_tools("nsenter", "ip", "tc", "tee"), f"kube{pid}", _SOURCES[pid]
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
    await run_tool("tc", (tools["tc"], "-batch", "-"), _filter(link, IPv4Network(block)))
    _allow(link)
    await run_tool("tee", (*enter, tools["tee"], _LOCALNET.format("cluster0")), "1")
    await run_tool("ip", (*enter, tools["ip"], "-batch", "-"), inside)


def _check(pid: int, address: str) -> None:
    own = os.path.samefile(f"/proc/{pid}/ns/net", "/proc/self/ns/net")
    if own or f" {address}\n" not in Path(f"/proc/{pid}/net/fib_trie").read_text():
        raise OSError(f"process {pid} is not in the network of the pod at {address}")


def _filter(link: str, block: IPv4Network) -> list[str]:
    """Let in ARP, and IPv4 without options to ``block`` that does not claim to be from here.

    Classic BPF (bpf(4)), for a table of nftables would outlive the link. An instruction is its
    code, how far to jump if true, how far if false, and a constant.
    """
    load_word, load_half, load_byte, mask, equals, verdict = 0x20, 0x28, 0x30, 0x54, 0x15, 0x06
    passes, dropped = 0, 2
    program = (
        (load_half, 0, 0, 12),  # EtherType
        (equals, 8, 0, 0x0806),
        (equals, 0, 8, 0x0800),
        (load_byte, 0, 0, 14),  # version and length of the header
        (equals, 0, 6, 0x45),
        (load_byte, 0, 0, 26),  # source
        (equals, 4, 0, 127),
        (load_word, 0, 0, 30),  # destination
        (mask, 0, 0, int(block.netmask)),
        (equals, 0, 1, int(block.network_address)),
        (verdict, 0, 0, passes),
        (verdict, 0, 0, dropped),
    )
    code = ",".join(" ".join(map(str, each)) for each in program)
    return [
        f"qdisc add dev {link} clsact",
        f'filter add dev {link} ingress bpf direct-action bytecode "{len(program)},{code}"',
    ]


def _allow(link: str) -> None:
    Path(_LOCALNET.format(link)).write_text("1")
