"""CIDR allocation for nodes, pods and Services, without root or configuration.

On Linux any 127.x.y.z can be bound without setup. A cluster whose pods are real processes takes a
free block 127.N.0.0/16 and reserves it with a bound socket, so clusters on one host never collide
and a killed process releases its block. The namespace network reserves the same block, and replaces
its first octet. Nobody connects to simulated pods, so a simulated cluster uses 10.0.0.0/8 and
reserves nothing.
"""

import errno
import ipaddress
import socket

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api import ipv6_counterpart
from kube_actors.host import close_on_fork

FIRST_BLOCK = 16
LAST_BLOCK = 250
CLAIM_PORT = 9


class NoFreeBlock(OSError):
    """Every loopback block is held by another cluster, or loopback addresses cannot be bound."""


@frozen
class AddressPlan:
    """The CIDRs of a cluster, as strings. ``real`` is True if the addresses can be bound.

    A real plan in block N has Services in 127.N.0.0/20, nodes in 127.N.16.0/20, and a /25 of pods
    per node from 127.N.32.0 (448 nodes of 126 addresses). A simulated plan has Services in
    10.0.0.0/16, nodes in 10.1.0.0/16, and a /24 of pods per node from 10.64.0.0.
    """

    services: str
    nodes: str
    pods_from: str
    pods_prefix: int
    real: bool

    @property
    def block(self) -> str:
        """The /16 that holds all addresses of a real plan."""
        block = str(ipaddress.IPv4Network((self.pods_from, 16), strict=False))
        return ipv6_counterpart(block) if self.ipv6 else block

    @property
    def api_address(self) -> str:
        """The address of the ``kubernetes`` Service, at which pods find the API."""
        return str(ipaddress.ip_network(self.services)[1])

    @property
    def dns_address(self) -> str:
        """The address of the ``kube-dns`` Service: by convention the tenth of the range."""
        return str(ipaddress.ip_network(self.services)[10])

    def node_address(self, number: int) -> str:
        """Return the address of node ``number``, counted from 1."""
        return str(ipaddress.ip_network(self.nodes)[number])

    def pod_cidr(self, number: int) -> str:
        """Return the pod CIDR of node ``number``, from 1; raises ValueError past the end."""
        size = 1 << (32 - self.pods_prefix)
        first = int(ipaddress.ip_address(self.pods_from)) + (number - 1) * size
        block = ipaddress.IPv4Network((first, self.pods_prefix))
        limit = ipaddress.IPv4Network((self.pods_from, 16 if self.real else 8), strict=False)
        if not block.subnet_of(limit):
            raise ValueError(f"no pod addresses left for node {number}: use fewer nodes")
        return ipv6_counterpart(str(block)) if self.ipv6 else str(block)

    @property
    def ipv6(self) -> bool:
        """True if the plan is IPv6-only."""
        return ":" in self.services

    def in_family(self, *, ipv6: bool) -> "AddressPlan":
        """Return this plan converted to IPv6 if ``ipv6`` is true, and otherwise unchanged."""
        twins = attrs.evolve(
            self, services=ipv6_counterpart(self.services), nodes=ipv6_counterpart(self.nodes)
        )
        return twins if ipv6 else self


SIMULATED_PLAN = AddressPlan("10.0.0.0/16", "10.1.0.0/16", "10.64.0.0", 24, real=False)


def real_plan(block: int, first: int = 127) -> AddressPlan:
    """Return the CIDRs for a cluster whose pods are real processes that bind their addresses.

    All lie in one /16, whose first two octets are ``first`` and ``block``.
    """
    own = f"{first}.{block}"
    return AddressPlan(f"{own}.0.0/20", f"{own}.16.0/20", f"{own}.32.0", 25, real=True)


class BlockClaim:
    """A reservation of one 127.N.0.0/16 loopback range for a cluster; ``close`` releases it."""

    def __init__(self, block: int, holder: socket.socket) -> None:
        self.block = block
        self.plan = real_plan(block)
        self._holder = holder

    def close(self) -> None:
        """Release the reserved loopback range, so that another cluster can use it."""
        self._holder.close()


def claim_block(start: int = 0) -> BlockClaim:
    """Reserve a 127.N.0.0/16 loopback range that no other cluster on this host is using.

    ``start`` is the offset at which the search begins. Raises NoFreeBlock.
    """
    span = LAST_BLOCK - FIRST_BLOCK + 1
    last: OSError | None = None
    for offset in range(span):
        try:
            return hold_block(FIRST_BLOCK + (start + offset) % span)
        except OSError as error:
            if error.errno == errno.EADDRNOTAVAIL:
                raise NoFreeBlock(
                    "this machine has no addresses in 127.0.0.0/8 for pods and services: use "
                    "Linux, with its loopback interface up, or one process with simulated pods"
                ) from error
            last = error
    raise NoFreeBlock(
        f"no free loopback block 127.{FIRST_BLOCK}–{LAST_BLOCK}.0.0/16 ({last}): stop other "
        "clusters, or use runtime='simulated', which needs no addresses"
    )


def hold_block(block: int) -> BlockClaim:
    """Reserve 127.BLOCK.0.0/16 with an unlistened TCP socket on its last address.

    The kernel refuses a second one and frees it when the holder dies, however it dies.
    Raises OSError.
    """
    holder = close_on_fork(socket.socket(socket.AF_INET, socket.SOCK_STREAM))
    try:
        holder.bind((f"127.{block}.255.254", 61000 + CLAIM_PORT))
    except OSError:
        holder.close()
        raise
    return BlockClaim(block, holder)
