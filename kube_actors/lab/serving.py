"""Runs one node of a lab protocol as an actor over TCP, and sends requests to such nodes."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from itertools import count
from os import PathLike
from pathlib import Path
from typing import Any, Final, cast

import anyio

from kube_actors.actor import Actor, ActorError, Blob, Delivery, TcpNetwork, Tls, message
from kube_actors.consensus import LabError, Node, NodeDriver, Protocol, Request
from kube_actors.raft import Entry
from kube_actors.replicated import Group, join, node_name, open_disk
from kube_actors.serialization.values import ValueCodec
from kube_actors.store.disk import Disk, Recovered
from kube_actors.store.messages import EntryData, parts_of
from kube_actors.workloads import require_register

PENDING_MAX: Final = 10_000
"""Unanswered requests that a node remembers; the oldest are then forgotten."""


@message("lab.peer_message")
class PeerMessage:
    """A protocol's own message, encoded by ``ValueCodec``."""

    source: int
    value: Blob


@message("lab.peer_outcome")
class PeerOutcome:
    """A node's reply or rejection, sent to the peer node to which the client is connected."""

    request: int
    value: bool | int | None
    is_rejected: bool


@message("lab.request")
class NodeRequest:
    """A client's request; the fields are those of ``Request``."""

    function: str
    value: int | None
    key: int
    expected: int | None


@message("lab.reply")
class NodeReply:
    """The result of a request."""

    value: bool | int | None


@message("lab.rejected")
class Rejected(ActorError):
    """The node did not execute the request and never will; another node may accept it."""

    reason: str

    def __str__(self) -> str:
        return self.reason


class NodeActor(NodeDriver):
    """The actor that connects a protocol node to its peers, its clients and its data directory."""

    def __init__(self, actor: Actor, node: Node, disk: Disk, recovered: Recovered) -> None:
        super().__init__(actor, node)
        self._disk = disk
        self._codec = ValueCodec(type(node), undeclared=True)
        self._indexes = count(len(recovered.entries) + 1)
        # Unique among all nodes and all of their restarts.
        self._request_ids = count((recovered.boots * len(node.nodes) + node.id) << 32)
        self._pending: dict[int, Delivery] = {}
        records = [self._codec.decode(parts_of(entry.data).header) for entry in recovered.entries]
        self.handle(node.on_start, tuple(records))
        for task in (self._receive, self.run_events, self.run_writes):
            actor.spawn(task)

    def send(self, target: int, message: object) -> None:
        """Send a message to a peer."""
        encoded = Blob(self._encode("a message", message))
        self.actor.tell(node_name(target), PeerMessage(self.node.id, encoded))

    def encode_record(self, record: object) -> Entry:
        """Encode a protocol's record as the next entry of the node's write-ahead log."""
        encoded = self._encode("a record", record)
        return Entry(next(self._indexes), 1, cast(bytes, EntryData(encoded, ())))

    def _encode(self, kind: str, value: object) -> bytes:
        try:
            return self._codec.encode(value)
        except TypeError as error:
            raise LabError(f"{kind} of {type(self.node).__name__} is not data: {error}") from None

    async def save(self, entries: Sequence[Entry]) -> None:
        """Append entries to the node's write-ahead log."""
        await self._disk.save(None, entries)

    def reply(self, request_id: int, value: Any) -> None:
        """Send a reply to a client, through the node to which the client sent its request."""
        self._complete(PeerOutcome(request_id, value, is_rejected=False))

    def reject(self, request_id: int) -> None:
        """Reject a client's request, through the node to which the client sent it."""
        self._complete(PeerOutcome(request_id, None, is_rejected=True))

    def _complete(self, outcome: PeerOutcome) -> None:
        origin = ((outcome.request >> 32) - 1) % len(self.node.nodes) + 1
        if origin != self.node.id:
            self.actor.tell(node_name(origin), outcome)
        elif (delivery := self._pending.pop(outcome.request, None)) and outcome.is_rejected:
            delivery.fail(Rejected(f"node {origin} rejected the request: try another node"))
        elif delivery:
            delivery.reply(NodeReply(outcome.value))

    async def _receive(self) -> None:
        """Pass peer messages and client requests to the node, and reject anything else."""
        node = self.node
        while True:
            delivery = await self.actor.receive()
            incoming = delivery.message
            if isinstance(incoming, PeerMessage):
                self.handle(node.on_message, incoming.source, self._codec.decode(incoming.value))
            elif isinstance(incoming, PeerOutcome):
                self._complete(incoming)
            elif isinstance(incoming, NodeRequest) and incoming.function in node.functions:
                request_id = next(self._request_ids)
                self._pending[request_id] = delivery
                if len(self._pending) > PENDING_MAX:
                    del self._pending[next(iter(self._pending))]
                request = Request(
                    request_id, incoming.function, incoming.value, incoming.key, incoming.expected
                )
                self.handle(node.on_request, request)
            else:
                delivery.fail(Rejected(f"the protocol supports only {', '.join(node.functions)}"))


@asynccontextmanager
async def serve(
    protocol: Protocol,
    *,
    node: int,
    peers: Sequence[str],
    data_dir: str | PathLike[str],
    tls: Tls | None = None,
    plain: bool = False,
) -> AsyncIterator[Node]:
    """Run one node of a protocol for the duration of the block.

    Args:
        protocol: From ``load_protocol``.
        node: This node's position in ``peers``, from 1.
        peers: ``HOST:PORT`` of every node, this one included, in the same order everywhere.
        data_dir: This node's directory for its records; created if missing.
        tls: From ``mutual_tls``, with a certificate for the name ``node-N``.
        plain: Allow unencrypted, unauthenticated TCP beyond loopback.

    Yields:
        The node, for its ``status()``.

    Raises:
        ValueError: An argument is invalid, or the directory belongs to another node or protocol.
        DiskError: The directory is in use, corrupt or has lost its log, or a write to it failed.
        OSError: The node's port is taken.
    """
    group = Group(peers, tls, plain)
    group.check(node)
    require_register(protocol.node, "`lab serve`")
    protocol.node.validate(group.nodes, protocol.options)
    instance = protocol.node(node, group.nodes, protocol.options)
    owner = f"{protocol.node.__name__} {node} of {len(peers)}"
    async with (
        open_disk(Path(data_dir), owner, needs_log=True) as (disk, recovered),
        join(group, node) as (actor, _),
    ):
        NodeActor(actor, instance, disk, recovered)
        yield instance


class NodeClient:
    """Sends requests to the nodes of a running protocol; made by ``connect``."""

    def __init__(self, group: Group, actor: Actor, network: TcpNetwork) -> None:
        self._group = group
        self._actor = actor
        self._network = network

    async def request(
        self,
        node: int,
        function: str,
        value: int | None = None,
        *,
        key: int = 0,
        expected: int | None = None,
        timeout_s: float = 5.0,
    ) -> int | None:
        """Send one request, without retries, and return its result.

        Args:
            node: The node to ask.
            function: ``read``, ``write`` or ``cas``.
            value: The value to store.
            key: The register.
            expected: The value that a ``cas`` compares with.
            timeout_s: How long to wait for the connection, and then for the reply.

        Raises:
            Rejected: The request was not executed.
            ActorError: Its outcome is unknown, for example after a timeout.
        """
        self._group.check(node)
        with anyio.move_on_after(timeout_s) as waiting:
            await self._network.wait_for(cast(Any, node_name(node)))
        if waiting.cancelled_caught:
            raise Rejected(f"cannot connect to node {node} at {self._group.peers[node - 1]}")
        request = NodeRequest(function, value, key, expected)
        reply: NodeReply = await self._actor.call(node_name(node), request, timeout_s=timeout_s)
        return reply.value


@asynccontextmanager
async def connect(
    peers: Sequence[str], *, tls: Tls | None = None, plain: bool = False, name: str = ""
) -> AsyncIterator[NodeClient]:
    """Connect to the nodes that ``serve`` runs.

    Args:
        peers: As for ``serve``.
        tls: From ``mutual_tls``, with a certificate for ``name``.
        plain: Allow unencrypted, unauthenticated TCP beyond loopback.
        name: This client's name, which must be unique; random by default.

    Yields:
        The client.
    """
    group = Group(peers, tls, plain)
    async with join(group, None, name) as (actor, network):
        yield NodeClient(group, actor, network)
