"""Reserve a block of the host's loopback addresses for the lifetime of a cluster."""

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from random import Random

from kube_actors.cluster.addresses.plan import (
    SIMULATED_PLAN,
    AddressPlan,
    BlockClaim,
    claim_block,
    hold_block,
    real_plan,
)
from kube_actors.cluster.config import ClusterConfig, InvalidConfig
from kube_actors.cluster.directory import read_stored_number, store_number

logger = logging.getLogger(__name__)

# 240.0.0.0/4 is reserved, and Linux routes it: no real host has such an address.
_FIRST = {"loopback": 127, "namespaces": 240}


@contextmanager
def claimed_plan(config: ClusterConfig, seed: int, network: str) -> Iterator[AddressPlan]:
    """Reserve a /16 of addresses on this host, and yield the cluster's CIDRs within it.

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
    # Stored Services keep their addresses, so reuse the previous block.
    kept = read_stored_number(config.data_dir, "block")
    first = _FIRST[network]
    if stored_network(config.data_dir) not in ("", network):
        raise InvalidConfig(f"{config.data_dir} was made with the other pod network: use that one")
    claim = _claim(kept, seed)
    try:
        if claim.block != kept:
            if network != "loopback":
                store_number(config.data_dir, "network", first)
            store_number(config.data_dir, "block", claim.block)
        yield real_plan(claim.block, first).in_family(ipv6=ipv6)
    finally:
        claim.close()


def stored_network(data_dir: Path | None) -> str:
    """Return the pod network of a data directory's addresses, or "" if it has none yet."""
    if read_stored_number(data_dir, "block") is None:
        return ""
    is_apart = read_stored_number(data_dir, "network") == _FIRST["namespaces"]
    return "namespaces" if is_apart else "loopback"


def forget_network(data_dir: Path | None) -> None:
    """Undo the first reservation of a data directory, for a network that could not be built."""
    if data_dir is not None:
        for name in ("network", "block"):
            (data_dir / name).unlink(missing_ok=True)


def _claim(kept: int | None, seed: int) -> BlockClaim:
    """Reserve the previous block, or else a free one; the API servers then migrate the
    addresses.
    """
    if kept is not None:
        try:
            return hold_block(kept)
        except OSError:
            logger.warning(
                "another cluster holds 127.%d.0.0/16: the stored Services get new addresses", kept
            )
    return claim_block(Random(seed).randrange(200))
