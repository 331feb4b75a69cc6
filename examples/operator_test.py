"""Two operators on virtual time, and a test that shows which of them misses changes.

Both copy the label ``team`` of every namespace into a ConfigMap there. One reacts only to new
events, while the other first lists what exists. They behave alike until they are killed.

    python -m pytest examples/operator_test.py
"""

import json
from collections.abc import Awaitable, Callable
from typing import Any

import anyio
import pytest

from kube_actors import Client, Cluster


async def reconcile(client: Client, namespace: dict[str, Any]) -> None:
    team = namespace["metadata"].get("labels", {}).get("team")
    if team is None or namespace["metadata"].get("deletionTimestamp"):
        return
    metadata = {"name": "team", "namespace": namespace["metadata"]["name"]}
    await client.apply(
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"team": team}}
    )


async def follow_changes(client: Client, version: str) -> None:
    async with client.watch("namespaces", resource_version=version) as events:
        async for event in events:
            if event.type in ("ADDED", "MODIFIED"):
                await reconcile(client, json.loads(bytes(event.object)))


async def edge_triggered(client: Client) -> None:
    """React to changes from now on, and so never see those from before a restart."""
    namespaces = await client.list_all("namespaces")
    await follow_changes(client, namespaces["metadata"]["resourceVersion"])


async def level_triggered(client: Client) -> None:
    """Reconcile what exists, and then react to later changes."""
    namespaces = await client.list_all("namespaces")
    for namespace in namespaces["items"]:
        await reconcile(client, namespace)
    await follow_changes(client, namespaces["metadata"]["resourceVersion"])


async def create_team(client: Client, team: str) -> None:
    metadata = {"name": team, "labels": {"team": team}}
    await client.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
    await anyio.sleep(5)


async def teams_after_an_outage(operator: Callable[[Client], Awaitable[None]]) -> set[str]:
    """Create a team before, during and after an outage; return those that got a ConfigMap."""
    async with Cluster(masters=1, nodes=0) as cluster:
        cluster.spawn("operator", lambda _actor, client: operator(client), restart="permanent")
        await anyio.sleep(5)
        await create_team(cluster.client, "before")
        with cluster.faults.kill("operator"):
            await create_team(cluster.client, "during")
        await anyio.sleep(5)
        await create_team(cluster.client, "after")
        configmaps = await cluster.client.items("configmaps", field_selector="metadata.name=team")
        return {configmap["data"]["team"] for configmap in configmaps}


@pytest.mark.virtual_time
async def test_the_level_triggered_operator_catches_up() -> None:
    assert await teams_after_an_outage(level_triggered) == {"before", "during", "after"}


@pytest.mark.virtual_time
async def test_the_edge_triggered_operator_misses_a_team() -> None:
    assert await teams_after_an_outage(edge_triggered) == {"before", "after"}
