"""Reserve a block of the host's loopback addresses for the lifetime of a cluster."""

import logging
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from ipaddress import IPv4Network
from pathlib import Path
from random import Random

from kube_actors.cluster.addresses.plan import (
    SIMULATED_PLAN,
    AddressPlan,
    BlockClaim,
    NoFreeBlock,
    claim_block,
    hold_block,
    real_plan,
)
from kube_actors.cluster.addresses.private import free_private_blocks
from kube_actors.cluster.config.cluster import ClusterConfig
from kube_actors.cluster.config.validators import InvalidConfig
from kube_actors.cluster.directory import read_stored_number, store_number

logger = logging.getLogger(__name__)

# 240.0.0.0/4 is reserved, and Linux routes it: no real host has such an address.
_RESERVED = 240
_LOOPBACK = 127
NO_PRIVATE_BLOCK = "this machine, your files or other clusters use every block of private addresses"


@contextmanager
def claimed_plan(
    config: ClusterConfig, seed: int, network: str, used: Collection[IPv4Network] = ()
) -> Iterator[AddressPlan]:
    """Reserve a /16 of addresses on this host, and yield the cluster's CIDRs within it.

    ``network`` is "loopback", "reserved" or "private". A new private block overlaps nothing in
    ``used``; if there is none, a reserved block replaces it unless the configuration insists.
    The range recorded in the data directory is reused if it is free. Nothing is reserved if all
    nodes are simulated. Raises NoFreeBlock.
    """
    version = 6 if (ipv6 := config.ip_family == "ipv6") else 4
    if config.data_dir is None or not (config.data_dir / "store").exists():
        store_number(config.data_dir, "ip-version", version)
    elif (made := read_stored_number(config.data_dir, "ip-version") or 4) != version:
        raise InvalidConfig(f"{config.data_dir} was made with IPv{made} first: use that family")
    if all(node.runtime == "simulated" for node in config.nodes):
        yield SIMULATED_PLAN.in_family(ipv6=ipv6)
        return
    stored = _stored_block(config.data_dir)
    if stored and (stored[0] == _LOOPBACK) != (network == "loopback"):
        raise InvalidConfig(f"{config.data_dir} was made with the other pod network: use that one")
    # Stored Services keep their addresses, so reuse the previous block.
    if stored and (claim := _reclaim(stored)):
        first = stored[0]
        if network == "private" and stored not in free_private_blocks(used):
            logger.warning(
                "the stored addresses in %d.%d.0.0/16 now overlap a network of this machine, which "
                "the cluster cannot reach: start with an empty data directory to get others",
                *stored,
            )
    else:
        first, claim = _claim_new(config, seed, network, used)
    try:
        if (first, claim.block) != stored:
            if network != "loopback":
                store_number(config.data_dir, "network", first)
            store_number(config.data_dir, "block", claim.block)
        yield real_plan(claim.block, first).in_family(ipv6=ipv6)
    finally:
        claim.close()


def stored_network(data_dir: Path | None) -> str:
    """Return "loopback", "reserved" or "private" for a data directory; "" if it is new."""
    if (stored := _stored_block(data_dir)) is None:
        return ""
    return {_LOOPBACK: "loopback", _RESERVED: "reserved"}.get(stored[0], "private")


def address_kind(config: ClusterConfig) -> str:
    """Return whether the namespace network should have "private" or "reserved" addresses."""
    stored, preference = stored_network(config.data_dir), config.prefer_private
    is_explicit = config.pod_network in ("private", "reserved")
    if stored in ("private", "reserved"):
        if is_explicit and stored != config.pod_network:
            raise InvalidConfig(
                f"{config.data_dir} has {stored} addresses: use the pod network namespaces, or "
                f"start with an empty data directory to get {config.pod_network} ones"
            )
        return stored
    if is_explicit:
        return config.pod_network
    return "private" if preference and not preference.reserved_mention else "reserved"


def forget_network(data_dir: Path | None) -> None:
    """Undo the first reservation of a data directory, for a network that could not be built."""
    if data_dir is not None:
        for name in ("network", "block"):
            (data_dir / name).unlink(missing_ok=True)


def _stored_block(data_dir: Path | None) -> tuple[int, int] | None:
    """Return the first two octets of a data directory's addresses, or None if it has none yet."""
    if (second := read_stored_number(data_dir, "block")) is None:
        return None
    return read_stored_number(data_dir, "network") or _LOOPBACK, second


def _claim_new(
    config: ClusterConfig, seed: int, network: str, used: Collection[IPv4Network]
) -> tuple[int, BlockClaim]:
    """Reserve a free block, and return its first octet with the reservation."""
    start = Random(seed).randrange(200)
    if network == "private":
        avoided = config.prefer_private.avoided if config.prefer_private else ()
        for first, second in free_private_blocks((*used, *avoided), start):
            with suppress(OSError):
                return first, hold_block(second)
    claim = claim_block(start)
    if network == config.pod_network == "private":
        claim.close()
        raise NoFreeBlock(f'{NO_PRIVATE_BLOCK}: free one, or use the pod network "reserved"')
    return _LOOPBACK if network == "loopback" else _RESERVED, claim


def _reclaim(stored: tuple[int, int]) -> BlockClaim | None:
    """Reserve a data directory's block. If it is taken, the API servers migrate the addresses."""
    try:
        return hold_block(stored[1])
    except OSError:
        logger.warning(
            "another cluster holds 127.%d.0.0/16: the stored Services get new addresses", stored[1]
        )
        return None
