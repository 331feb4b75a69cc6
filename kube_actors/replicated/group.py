"""The wiring of one process of a group: its TCP network, its actor and its data directory."""

import os
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

import anyio
from attrs import evolve, frozen

from kube_actors.actor import Actor, ActorSystem, Clock, TcpNetwork, Tls
from kube_actors.actor.tcp import is_loopback
from kube_actors.consensus import LabError
from kube_actors.store.disk import FileDisk, LostLog, Recovered

SYNC_ON_LOOP_S: Final = 0.005
"""A disk that syncs within this time does so on the event loop, which saves two thread switches."""


def node_name(node: int) -> str:
    """Return the name of a node's process, which is also its actor's address."""
    return f"node-{node}"


@frozen
class Group:
    """The ``HOST:PORT`` addresses of nodes 1, 2 and so on, and how connections are secured."""

    peers: Sequence[str]
    tls: Tls | None = None
    plain: bool = False

    def __attrs_post_init__(self) -> None:
        if isinstance(self.peers, str) or not self.peers:
            raise LabError(f"peers must be a list of HOST:PORT, one a node, not {self.peers!r}")
        endpoints = [parse_endpoint(peer) for peer in self.peers]
        if len(set(endpoints)) < len(endpoints):
            raise LabError(f"peers has an address twice: {', '.join(self.peers)}")
        remote = [host for host, _ in endpoints if not is_loopback(host)]
        if remote and self.tls is None and not self.plain:
            raise LabError(
                f"{remote[0]} is not a loopback address: configure mutual TLS, or allow plain TCP, "
                "with which anyone who reaches the port can change the data"
            )

    @property
    def nodes(self) -> tuple[int, ...]:
        """The numbers of all nodes."""
        return tuple(range(1, len(self.peers) + 1))

    def check(self, node: int) -> None:
        """Raise LabError unless the group has this node."""
        if node not in self.nodes:
            raise LabError(f"node must be 1 to {len(self.peers)}, a position in peers, not {node}")


def parse_endpoint(peer: str) -> tuple[str, int]:
    """Split ``HOST:PORT``. Raises LabError."""
    host, _, port = peer.rpartition(":") if isinstance(peer, str) else ("", "", "")
    if not (host and port.isascii() and port.isdigit() and len(port) < 6 and 0 < int(port) < 65536):
        raise LabError(f"peer {peer!r}: expected HOST:PORT, such as 127.0.0.1:7001")
    return host.strip("[]"), int(port)


@asynccontextmanager
async def join(
    group: Group, node: int | None, client: str = ""
) -> AsyncIterator[tuple[Actor, TcpNetwork]]:
    """Connect to a group as one of its nodes, or with None as a client, named ``client`` if given.

    Raises OSError if the node's port is taken.
    """
    incarnation = int.from_bytes(os.urandom(4)) >> 1
    name = node_name(node) if node else client or f"client-{incarnation}"
    peers = {node_name(peer): parse_endpoint(group.peers[peer - 1]) for peer in group.nodes}
    listen = peers.pop(name, None)
    tls = group.tls
    plain = group.tls is None
    async with (
        TcpNetwork(
            name, listen=listen, peers=peers, tls=tls, plain=plain, incarnation=incarnation
        ) as network,
        ActorSystem(
            network,
            clock=Clock.of_machine(),
            seed=incarnation,
            first_number=(incarnation << 32) + 1,
        ) as system,
        system.client(name) as actor,
    ):
        yield actor, network


def _has_log(directory: Path) -> bool:
    return any(directory.glob("log-*.seg"))


@asynccontextmanager
async def open_disk(
    directory: Path, owner: str, formerly: Sequence[str] = (), *, needs_log: bool = False
) -> AsyncIterator[tuple[FileDisk, Recovered]]:
    """Open a node's data directory; a new one is labelled as belonging to ``owner``.

    ``formerly`` has the labels that the same node would have had in a smaller group. With
    ``needs_log``, the node cannot tell its peers that it has lost its log, so that is an error.

    Raises:
        LabError: The directory has another owner, whose votes must not be adopted.
        DiskError: It is in use or corrupt, or has lost a log that it needs.
    """
    disk = FileDisk(directory, loop_s=SYNC_ON_LOOP_S)
    recorded = disk.identity.load()
    if recorded.place not in ("", owner, *formerly):
        raise LabError(
            f"{directory} holds the data of {recorded.place}, not of {owner}: give each node its "
            "own directory, and keep the number of nodes"
        )
    if needs_log and recorded.place and not _has_log(directory):
        raise LostLog(
            f"{directory} belongs to {owner}, but its log is gone: restore the files, or remove "
            "the directory if the protocol can recover from a lost disk"
        )
    with anyio.CancelScope(shield=True):
        recovered = await disk.open()
    try:
        if not recorded.place:
            disk.identity.keep(evolve(recorded, place=owner))
        yield disk, recovered
    finally:
        with anyio.CancelScope(shield=True):
            await disk.close()
