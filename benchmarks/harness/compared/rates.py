"""Throughput benchmarks with small requests, for the API server and for the store."""

import asyncio

import anyio

from benchmarks.apiserver.https import load
from benchmarks.harness.compared.costs import Costs
from benchmarks.harness.compared.servers import Ours, Side
from benchmarks.store import against_peers

SHAPES = ((1, 3), (16, 1), (16, 3))
"""The HTTPS benchmark's cases: the number of client connections, and of store members."""


def https(side: Side, smoke: bool) -> Costs:
    """Create and get 2 kB ConfigMaps over HTTP/1.1, from a client that costs next to nothing."""
    seconds, shapes = (0.1, [(2, 1)]) if smoke else (2.0, SHAPES)
    costs: Costs = {}
    for connections, members in shapes:
        with side.api(members) as running:
            arguments = [running.port], running.directory, seconds, connections, ("POST", "GET")
            rates = anyio.run(load, *arguments)
        shape = f"{_counted(connections, 'connection')}, {_counted(members, 'member')}"
        costs[f"HTTPS create, {shape}"] = (1000 / rates["POST"], "ms")
        costs[f"HTTPS get, {shape}"] = (1000 / rates["GET"], "ms")
    return costs


def store(side: Side, smoke: bool) -> Costs:
    """Put and get 1 kB values on three members in three processes."""
    members = against_peers.ours if isinstance(side, Ours) else against_peers.theirs
    loads = asyncio.run(against_peers.measure(members, 0.05 if smoke else 1.5))
    return {
        f"store {operation}, {_counted(clients, 'client')}": (1000 / load.per_s, "ms")
        for (operation, clients), load in loads.items()
    }


def _counted(count: int, noun: str) -> str:
    return f"{count} {noun}{'s' if count > 1 else ''}"
