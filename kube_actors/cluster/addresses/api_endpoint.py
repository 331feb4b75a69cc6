"""Keeps the ``kubernetes`` Service pointed at the master that hosts the store's Raft leader.

Each master serves the API at its own address, and the address of a dead master must not stay in the
Service. The leader's master is alive and has a quorum, so it writes its own address there.
"""

import logging

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.apiserver import ApiServerConfig
from kube_actors.apiserver.bootstrap import kubernetes_service
from kube_actors.client import Client
from kube_actors.cluster.health.health import Health

logger = logging.getLogger(__name__)

LOOK_S = 1.0
_PLURALS = {"Service": "services", "Endpoints": "endpoints", "EndpointSlice": "endpointslices"}
_LEADING = ("endpoints", "ports", "subsets")
"""The fields that hold the address."""


async def run_api_endpoint(
    client: Client, config: ApiServerConfig, health: Health, member: int
) -> None:
    """Keep the ``kubernetes`` Service pointed at this master while it is the Raft leader.

    ``member`` is this master's number. The check repeats forever, because a starting master points
    the Service at itself, and may then die.
    """
    while True:
        status = health.members.get(member)
        if status is not None and status.leader == status.member and not status.read_only:
            try:
                await point_here(client, config)
            except (StatusError, ActorError) as error:
                logger.debug("the kubernetes Service keeps its address for now: %s", error)
        await anyio.sleep(LOOK_S)


async def point_here(client: Client, config: ApiServerConfig) -> None:
    """Point the ``kubernetes`` Service and its endpoints at this master, unless they already do."""
    for wanted in kubernetes_service(config):
        plural = _PLURALS.get(wanted["kind"])
        if plural is None:
            continue
        # A cached read is enough: a write based on a stale version is rejected.
        old = await client.get(plural, "kubernetes", "default", resource_version="0")
        if wanted["kind"] == "Service":
            new = {**old, "spec": {**old["spec"], "ports": wanted["spec"]["ports"]}}
        else:
            new = {**old, **{key: wanted[key] for key in _LEADING if key in wanted}}
        if new != old:
            await client.update(new)
