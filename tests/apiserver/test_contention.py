"""Writers that name no version are never told of each other."""

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.client import Client
from tests.cluster.few_controllers import only

pytestmark = pytest.mark.anyio


@pytest.mark.system
async def test_sixty_patches_of_one_object_on_three_masters_all_land() -> None:
    async with Cluster(3, 0, listen=None, seed=1, controllers=only()) as cluster:
        shared = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "shared"}}
        await cluster.client.apply(shared)

        async def add(number: int) -> None:
            master = cluster.client.transport.apiservers[number % 3]
            client = Client(cluster.actor, (master,), user="me", groups=("system:masters",))
            await client.patch("configmaps", "shared", {"data": {f"k{number}": ""}}, "default")

        async with anyio.create_task_group() as tasks:
            for number in range(60):
                tasks.start_soon(add, number)
        assert len((await cluster.client.get("configmaps", "shared", "default"))["data"]) == 60
