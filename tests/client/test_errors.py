"""A request that no API server answers raises an API error."""

import pickle
from typing import Any

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.actor import Actor, ActorCrashed, ActorError, DeadlineExceeded, Unreachable
from kube_actors.api import StatusError
from kube_actors.client import ApiRequest, Client
from tests.cluster.few_controllers import only

pytestmark = pytest.mark.anyio
MANIFEST = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}\n"


async def watch(client: Client) -> None:
    async with client.watch("secrets") as events:
        await anext(events)


@pytest.mark.parametrize(
    ("send", "kills", "code", "cause"),
    [
        (lambda client: client.apply(MANIFEST), True, 504, ActorCrashed),
        (lambda client: client.delete("secrets", "a"), False, 504, DeadlineExceeded),
        (lambda client: client.list("secrets"), True, 503, Unreachable),
        (watch, True, 504, ActorCrashed),
    ],
    ids=["write", "timeout", "read", "watch"],
)
async def test_a_request_in_flight_on_a_lost_master_raises_a_status_error(
    send: Any, kills: bool, code: int, cause: type
) -> None:
    async def kill() -> None:
        await anyio.sleep(0.1)
        cluster.faults.kill("master/1")

    async with (
        Cluster(1, 0, listen=None, controllers=only()) as cluster,
        anyio.create_task_group() as tasks,
    ):
        cluster.faults.pause("store/1" if kills else "apiserver/1")
        if kills:
            tasks.start_soon(kill)
        with pytest.raises(StatusError, match="apiserver/1") as caught:
            await send(cluster.client)
    assert caught.value.code == code
    assert isinstance(caught.value, cause)
    assert pickle.loads(pickle.dumps(caught.value)).status() == caught.value.status()


async def test_an_actor_can_pass_the_error_on_to_its_caller() -> None:
    async def relay(actor: Actor, client: Client) -> None:
        delivery = await actor.receive()
        try:
            await client.list("secrets")
        except ActorError as error:
            delivery.fail(error)

    async with Cluster(1, 0, listen=None, controllers=only()) as cluster:
        cluster.faults.kill("apiserver/1")
        with pytest.raises(Unreachable, match="apiserver/1"):
            await cluster.spawn("relay", relay).call(ApiRequest("GET", "/"))
