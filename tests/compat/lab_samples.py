"""The programs that write the lab's stored formats for ``freeze.py``, and read them in tests."""

from contextlib import AsyncExitStack, asynccontextmanager, suppress

import anyio

from kube_actors import Cluster
from kube_actors.actor import ActorError
from kube_actors.lab import connect, load_protocol, serve
from kube_actors.replicated import Replicated
from tests.support.ports import free_ports

PROTOCOLS = ("raft", "multi-paxos", "abd")
STORE_PROTOCOLS = ("raft", "multi-paxos", "epaxos")
ENTRIES = [(number, f"entry {number}", b"\xff", {"tags": {number}}) for number in range(25)]


class Ledger:
    def __init__(self):
        self.entries = []

    def append(self, entry):
        self.entries.append(entry)


class Board:
    """Two attributes share one list, which only the second format of snapshots keeps."""

    def __init__(self):
        self.threads = {"first": []}
        self.pinned = []

    def pin(self, thread):
        self.pinned = self.threads[thread]

    def post(self, message):
        if message is None:
            raise ValueError("no message")
        self.pinned.append(message)


def board(directory, factory=Board):
    options = {"peers": _peers()[:1], "snapshot_entries": 10, "version": 2}
    return Replicated(factory, node=1, data_dir=directory / "board", **options)


def cluster_on(directory, protocol):
    return Cluster(3, 0, listen=None, protocol=protocol, data_dir=directory / f"cluster-{protocol}")


def _peers():
    return [f"127.0.0.1:{port}" for port in free_ports(3)]


@asynccontextmanager
async def ledgers(directory):
    """Three replicas. ``ENTRIES`` leave each with a snapshot, and a log after it."""
    options = {"peers": _peers(), "snapshot_entries": 10}
    async with AsyncExitStack() as stack:
        yield [
            await stack.enter_async_context(
                Replicated(Ledger, node=node, data_dir=directory / f"ledger-{node}", **options)
            )
            for node in (1, 2, 3)
        ]


async def request_once(directory, protocol, *request):
    """Start three nodes of ``lab serve``, and return their response to one request."""
    peers = _peers()
    async with AsyncExitStack() as stack:
        for node in (1, 2, 3):
            data_dir = directory / f"{protocol}-{node}"
            server = serve(load_protocol(protocol), node=node, peers=peers, data_dir=data_dir)
            await stack.enter_async_context(server)
        client = await stack.enter_async_context(connect(peers))
        with anyio.fail_after(120):
            while True:
                for node in (1, 2, 3):
                    with suppress(ActorError):
                        return await client.request(node, *request, timeout_s=0.3)
