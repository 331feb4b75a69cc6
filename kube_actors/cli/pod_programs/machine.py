"""Tries out what this machine can do for real pods."""

import sys
from functools import cache
from typing import Final

import anyio

from kube_actors.cli.pod_programs.choice import Machine
from kube_actors.cluster import Cluster, InvalidConfig


def _process_obstacle() -> str:
    return "" if sys.platform == "linux" else "process pods need Linux"


def _skipping_obstacle() -> str:
    from kube_actors.host import skipping_obstacle

    return skipping_obstacle()


@cache
def _network_obstacle() -> str:
    """Start a small cluster, because only building the network shows that it works."""

    async def start() -> str:
        try:
            async with Cluster(masters=1, nodes=1, pod_network="namespaces"):
                return ""
        except InvalidConfig as error:
            return str(error).partition("; the pod network")[0]

    return _process_obstacle() or anyio.run(start)


THIS_MACHINE: Final = Machine(_process_obstacle, _skipping_obstacle, _network_obstacle)
