"""Finds blocks of RFC 1918 addresses that hide no network of this machine.

Within the cluster's process, and for a command under ``run``, a cluster's block takes precedence
over the machine's routes. So the block must not overlap anything that the machine reaches.
"""

import os
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from ipaddress import IPv4Network
from pathlib import Path
from typing import Final

from kube_actors.net.namespaces import describe_host_network

_TIERS: Final = (
    [(10, second) for second in range(16, 64)],
    [(172, second) for second in range(16, 32)],
    [(192, 168)],
    [(10, second) for second in range(128, 251)],
)
"""The first two octets of each block, by preference.

Simulated Services, nodes and pods begin at 10.0, 10.1 and 10.64. The last tier is shared with the
made-up pod CIDRs of nodes that have no kubelet.
"""
_HOST_FILES: Final = ("/etc/resolv.conf", "/run/systemd/resolve/resolv.conf", "/etc/hosts")
_NETWORK: Final = re.compile(r"(?<![\d.])(?:10|172|192)(?:\.\d{1,3}){3}(?!\d|\.\d)(?:/\d\d?\b)?")


def networks_in(text: str) -> Iterator[IPv4Network]:
    """Yield the addresses and CIDRs in a text that begin like private ones."""
    for match in _NETWORK.findall(text):
        # In a URL, what follows the slash is a path.
        for candidate in (match, match.partition("/")[0]):
            with suppress(ValueError):
                yield IPv4Network(candidate, strict=False)
                break


def hosts_and_subnets_in(text: str) -> set[IPv4Network]:
    """Like ``networks_in``, without ranges such as 10.0.0.0/8, which are meant to include pods."""
    return {network for network in networks_in(text) if network.prefixlen >= 16}


async def machine_networks() -> set[IPv4Network]:
    """Return the private networks in the machine's routes, addresses, resolvers and environment.

    Raises OSError.
    """
    text = "\n".join((await describe_host_network(), *map(_read_if_present, _HOST_FILES)))
    return set(networks_in(text)) | hosts_and_subnets_in(" ".join(os.environ.values()))


def _read_if_present(path: str) -> str:
    try:
        return Path(path).read_text(errors="replace")
    except OSError:
        return ""


def free_private_blocks(used: Iterable[IPv4Network], start: int = 0) -> list[tuple[int, int]]:
    """Return the first two octets of each /16 that overlaps none of ``used``, by preference.

    ``start`` rotates each tier, so that clusters with different seeds try different blocks first.
    """
    taken = {
        divmod(prefix, 256)
        for network in used
        for prefix in range(int(network[0]) >> 16, (int(network[-1]) >> 16) + 1)
    }
    rotated = (tier[(start + offset) % len(tier)] for tier in _TIERS for offset in range(len(tier)))
    return [block for block in rotated if block not in taken]
