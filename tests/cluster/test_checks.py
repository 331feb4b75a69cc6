"""``always`` and ``eventually`` see every revision, and name the time, object and faults."""

from typing import Any

import anyio
import pytest

from kube_actors import Cluster
from kube_actors._base.invariants import InvariantViolation
from tests.cluster.few_controllers import only

pytestmark = pytest.mark.virtual_time
ON = "object.data.state == 'on'"


def flag(state: str) -> dict[str, Any]:
    metadata = {"name": "flag"}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"state": state}}


async def test_always_sees_a_state_that_lasts_for_one_revision_while_a_master_is_down() -> None:
    async with Cluster(masters=3, nodes=0, controllers=only()) as cluster:
        await cluster.client.apply(flag("on"))

        async def flicker() -> None:
            async with cluster.always("configmap/flag", ON):
                cluster.faults.kill("master/1")
                await anyio.sleep(5)
                await cluster.client.apply([flag("off"), flag("on")])

        with pytest.raises(InvariantViolation) as raised:
            await flicker()
        found = raised.value.violation
        assert (found.object, found.faults) == ("configmap/flag", ("kill master/1",))
        assert 5 <= found.time_s <= anyio.current_time()


async def test_a_condition_that_never_holds_fails_and_an_error_of_the_block_is_kept() -> None:
    async with Cluster(masters=1, nodes=0, controllers=only()) as cluster:
        with pytest.raises(InvariantViolation, match=r"did not begin: there is no such object"):
            async with cluster.always("configmap/flag", ON, start_timeout_s=2):
                pass
        await cluster.client.apply(flag("on"))
        await cluster.eventually("configmap/flag", lambda obj: obj["data"]["state"] == "on")
        with pytest.raises(InvariantViolation, match="returns None"):
            await cluster.eventually("configmap/flag", lambda obj: obj.get("x"), timeout_s=2)
        with pytest.raises(ValueError, match="invalid CEL"):
            await cluster.eventually("configmap/flag", "object.")
        with pytest.raises(KeyError):
            async with cluster.always("configmap/flag", ON):
                raise KeyError
