"""Users' actors are supervised, have a client, and are targets of faults."""

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.actor import ActorError
from kube_actors.plugins import message
from tests.cluster.few_controllers import only

pytestmark = [pytest.mark.anyio]


@message("tests.plugins.divide")
class Divide:
    by: int


@message("tests.plugins.quotient")
class Quotient:
    value: int
    calls: int


async def divider(actor, client):
    calls = 0
    while True:
        delivery = await actor.receive()
        calls += 1
        namespaces = len((await client.list("namespaces"))["items"])
        delivery.reply(Quotient(namespaces // delivery.message.by, calls))


async def test_an_actor_replies_is_restarted_after_a_crash_and_obeys_faults(caplog):
    async with Cluster(1, 0, listen=None, dns=False, controllers=only()) as cluster:
        mine = cluster.spawn("divider", divider)
        assert [await mine.call(Divide(by)) for by in (1, 2)] == [Quotient(4, 1), Quotient(2, 2)]
        with pytest.raises(ActorError):
            await mine.call(Divide(0))
        await anyio.sleep(1)
        assert [each.exc_info[0] for each in caplog.records if each.exc_info] == [ZeroDivisionError]
        assert await mine.call(Divide(1)) == Quotient(4, 1)
        with cluster.faults.partition("divider"), pytest.raises(ActorError):
            await mine.call(Divide(1), timeout_s=2)
        with pytest.raises(ValueError, match="divider"):
            cluster.spawn("divider", divider)
        await mine.stop()
        assert await cluster.spawn("divider", divider).call(Divide(4)) == Quotient(1, 1)


async def test_wrong_arguments_are_rejected_before_anything_starts():
    async with Cluster(1, 0, listen=None, dns=False, controllers=only()) as cluster:
        for name, why in (("store/9", "reserved"), ("two words", "look like")):
            with pytest.raises(ValueError, match=why):
                cluster.spawn(name, divider)
        with pytest.raises(TypeError, match="it must take 2 arguments"):
            cluster.spawn("mine", lambda actor: None)


async def test_stop_is_harmless_after_the_actor_has_ended() -> None:
    async with Cluster(1, 0, listen=None, controllers=only()) as cluster:
        returned = cluster.spawn("brief", lambda actor, client: anyio.sleep(1))
        stopped = cluster.spawn("worker", lambda actor, client: anyio.sleep_forever())
        await anyio.sleep(2)
        await returned.stop()
        await stopped.stop()
        await stopped.stop()
        successor = cluster.spawn("worker", lambda actor, client: anyio.sleep_forever())
        await stopped.stop()
        assert "worker" in cluster.faults.targets()
    await successor.stop()
