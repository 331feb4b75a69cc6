"""A cluster for long replays, in which neither Events nor the store's consensus are compared."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from unittest.mock import patch

from kube_actors import Cluster
from kube_actors.actor import Clock
from kube_actors.client import EventRecorder
from tests.apiserver.memory_store import MemoryStore


@asynccontextmanager
async def replay_cluster(nodes: int, controllers: Sequence[str] = ()) -> AsyncIterator[Cluster]:
    """Run one master on a plain keyspace. Events, a quarter of all writes, are dropped."""
    store = MemoryStore()
    with patch.object(EventRecorder, "record", lambda *_, **__: None):
        async with Cluster(
            1,
            nodes,
            runtime="simulated",
            dns=False,
            kubernetes_version="1.36",
            listen=None,
            seed=1,
            clock=Clock(1.8e9),
            engine=lambda _: store,
            controllers=controllers,
        ) as cluster:
            yield cluster
