"""Quotas from their first count on: charged at once, freed soon, never exceeded."""

from typing import Any

import anyio
import pytest

from kube_actors.actor import Actor, Address, Child
from kube_actors.api import StatusError
from kube_actors.apiserver import ApiServerConfig, run_apiserver
from kube_actors.client import Client
from tests.controllers.objects import config_map, deployment, pod
from tests.controllers.plane import Kubelet, Plane, plane

pytestmark = pytest.mark.anyio


def quota(name: str = "q", namespace: str = "default", **spec: Any) -> dict[str, Any]:
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": spec}


async def used(p: Plane, wanted: dict[str, str], name: str = "q") -> dict[str, str]:
    """Wait until a quota's status counts this much."""

    async def counted() -> Any:
        found = await p.client.get("resourcequotas", name, "default")
        status = found.get("status") or {}
        return status if status.get("used") == wanted else None

    return await p.until(counted)


async def test_what_is_made_is_charged_at_once_and_what_goes_is_free_soon() -> None:
    async with plane() as p:
        p.start_controllers(only=("resourcequota",))
        await p.client.create(config_map("old"))
        hard = {"pods": "2", "count/configmaps": "3", "requests.cpu": "1", "count/things.a.b": "1"}
        await p.client.create(quota(hard=hard))
        status = await used(p, {"pods": "0", "count/configmaps": "1", "requests.cpu": "0"})
        assert status["hard"] == hard
        container = {"name": "c", "image": "i", "resources": {"requests": {"cpu": "600m"}}}
        made = pod("one")
        made["spec"]["containers"] = [container]
        await p.client.create(made)
        found = await p.client.get("resourcequotas", "q", "default")
        assert found["status"]["used"]["requests.cpu"] == "600m"
        with pytest.raises(StatusError) as refused:
            await p.client.create({**made, "metadata": {"name": "two", "namespace": "default"}})
        assert refused.value.message == (
            'pods "two" is forbidden: exceeded quota: q, requested: requests.cpu=600m, '
            "used: requests.cpu=600m, limited: requests.cpu=1"
        )
        await p.client.patch(
            "pods", "one", {"status": {"phase": "Failed"}}, "default", subresource="status"
        )
        await used(p, {"pods": "0", "count/configmaps": "1", "requests.cpu": "0"})
        await p.client.delete("configmaps", "old", "default")
        await used(p, {"pods": "0", "count/configmaps": "0", "requests.cpu": "0"})
        await p.client.patch("resourcequotas", "q", {"spec": {"hard": {"pods": "5"}}}, "default")
        await p.until(lambda: counts_to(p, "5"))


async def test_a_charge_during_a_recount_is_not_overwritten(monkeypatch) -> None:
    async with plane() as p:
        p.start_controllers(only=("resourcequota",))
        await p.client.create(config_map("old"))
        await p.client.create(quota(hard={"count/configmaps": "3"}))
        await used(p, {"count/configmaps": "1"})
        list_objects = Client.list

        async def overtaken(self, *arguments, **options):
            monkeypatch.undo()
            found = await list_objects(self, *arguments, **options)
            await p.client.create(config_map("new"))
            await anyio.sleep(0.1)
            return found

        monkeypatch.setattr(Client, "list", overtaken)
        await p.client.delete("configmaps", "old", "default")
        await anyio.sleep(2)
        found = await p.client.get("resourcequotas", "q", "default")
        assert found["status"]["used"] == {"count/configmaps": "1"}


async def counts_to(p: Plane, pods: str) -> bool:
    found = await p.client.get("resourcequotas", "q", "default")
    return bool(found["status"]["hard"]["pods"] == pods)


async def second_master(p: Plane) -> Client:
    """Start another API server; returns a client of it alone."""

    async def second(actor: Actor) -> None:
        await run_apiserver(actor, ApiServerConfig(stores=(Address("store/1"),)))

    p.supervisor.start(Child("apiserver/2", second))
    other = Client(p.actor, [Address("apiserver/2")])
    await p.until(lambda: other.get("ns", "kube-system"))
    return other


async def test_a_master_that_is_behind_refuses_nothing_that_has_room_by_now() -> None:
    async with plane() as p:
        other = await second_master(p)
        p.start_controllers(only=("resourcequota",))
        await p.client.create(quota(hard={"count/configmaps": "1"}))
        await used(p, {"count/configmaps": "0"})
        await p.client.create(config_map("first"))
        await p.until(lambda: other.get("configmaps", "first", "default"))
        p.network.set_fault("store/1", "apiserver/2", delay_s=(1.0, 1.0))
        await p.client.delete("configmaps", "first", "default")
        await used(p, {"count/configmaps": "0"})
        await other.create(config_map("second"))


async def test_two_masters_never_exceed_a_quota_together() -> None:
    async with plane() as p:
        other = await second_master(p)
        p.start_controllers(only=("resourcequota",))
        await p.client.create(quota(hard={"count/configmaps": "12"}))
        await used(p, {"count/configmaps": "0"})
        refused: list[str] = []

        async def fill(client: Client, name: str) -> None:
            try:
                await client.create(config_map(name))
            except StatusError as error:
                refused.append(error.message)

        async with anyio.create_task_group() as tasks:
            for number in range(20):
                tasks.start_soon(fill, p.client, f"a{number}")
                tasks.start_soon(fill, other, f"b{number}")
        made = (await p.client.list("configmaps", "default"))["items"]
        assert len(made) == 12
        assert len(refused) == 28
        assert all("exceeded quota: q, requested: count/configmaps=1" in each for each in refused)
        await used(p, {"count/configmaps": "12"})


async def test_a_deployment_grows_as_far_as_its_quota_and_then_further() -> None:
    async with plane() as p:
        p.start_controllers(only=("resourcequota", "serviceaccount", "deployment", "replicaset"))
        p.actor.spawn(Kubelet(p.client).run)
        await p.until(lambda: p.client.get("sa", "default", "default"))
        await p.client.create(quota(hard={"pods": "3"}))
        await used(p, {"pods": "0"})
        await p.client.create(deployment(replicas=5))
        await used(p, {"pods": "3"})
        await p.client.patch("resourcequotas", "q", {"spec": {"hard": {"pods": "9"}}}, "default")
        await used(p, {"pods": "5"})
        await p.client.patch("deployments", "web", {"spec": {"replicas": 1}}, "default")
        await used(p, {"pods": "1"})
