"""Fault injection in a multi-process cluster: an agent in each process syncs the active faults.

One master coordinates. For each request it collects the possible fault targets of all processes,
changes its own set of faults, and sends the set to all. It sends the set again every second while
there are faults, so a process that restarts gets them back. Injected faults never affect the
agents.
"""

import json
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, Final

import anyio

from kube_actors.actor import (
    Actor,
    ActorError,
    ActorSystem,
    Address,
    Delivery,
    TcpNetwork,
    message,
)
from kube_actors.client.admin_api import REQUESTS, ChaosVerb, FaultChange
from kube_actors.cluster.faults import (
    RULE_IDS,
    FaultSet,
    Inventory,
    SharedFaults,
    UnknownTarget,
    change_faults,
    run_verb,
)
from kube_actors.cluster.health.health import Health

SYNC_S: Final = 1.0
_REPLY_S: Final = 2.0
_FORWARD_S: Final = 8.0


@message("faults.survey")
class Survey:
    """Asks a process for its possible fault targets and its active faults (an ``Inventory``).

    ``pods`` has the UIDs of the pods whose running containers the reply must list.
    """

    pods: tuple[str, ...] = ()


@message("faults.request")
class Request:
    """A request to inject or heal faults, sent to the coordinating master; ``body`` is JSON."""

    path: str
    body: str


@message("faults.response")
class Response:
    """The JSON result of a request to inject or heal faults, or the reason for its rejection.

    An empty one acknowledges an update of the active faults.
    """

    body: str = "{}"
    error: str = ""


def _agent(process: str) -> Address:
    return Address(f"client/{process}/faults")


async def run_agent(
    system: ActorSystem, process: str, faults: SharedFaults, master: "Coordinator | None" = None
) -> None:
    """Run this process's fault injection agent until cancelled.

    It reports the process's fault targets to the coordinating master, and applies the faults that
    it receives. On a master, it also passes forwarded fault requests to ``master``.
    """
    async with system.client(_agent(process)) as actor:
        while True:
            delivery = await actor.receive()
            match delivery.message:
                case Survey(pods):
                    delivery.reply(faults.inventory(pods))
                case FaultSet() as update:
                    faults.adopt(update)
                    delivery.reply(Response())
                case Request() if master is not None:
                    actor.spawn(master.serve, delivery)


class Coordinator:
    """Handles requests to inject or heal faults on a master of a multi-process cluster.

    All masters forward such requests to one of them, which sends the resulting faults to every
    process. ``masters`` returns the masters' process names by number. ``actor`` only makes calls,
    and must have an address to which nodes may reply.
    """

    def __init__(
        self,
        actor: Actor,
        network: TcpNetwork,
        faults: SharedFaults,
        health: Health,
        masters: Callable[[], Mapping[int, str]],
    ) -> None:
        self._actor, self._network, self._faults = actor, network, faults
        self._health, self._masters = health, masters
        faults.masters = masters
        self._lock = anyio.Lock()
        self._surveyed: set[str] = set()

    async def handle(self, path: str, body: object) -> dict[str, Any]:
        """Handle a debug API request to inject or heal faults, and return the result.

        ``path`` is ``chaos`` or ``chaos/faults``. Faults for API requests are handled here, and all
        others by the coordinating master. Raises ValueError, UnknownTarget or ActorError.
        """
        if path == "chaos/faults":
            change = REQUESTS.read(FaultChange, body)
            rules = [number >= RULE_IDS for number in change.heal]
            if str((change.inject or {}).get("fault")).startswith("api-") or (rules and all(rules)):
                return change_faults(self._faults, change)
            if any(rules):
                raise ValueError("heal API faults and other faults in separate requests")
        request = Request(path, json.dumps(body))
        response = await self._actor.call(_agent(self._chosen()), request, timeout_s=_FORWARD_S)
        if response.error:
            raise ValueError(response.error)
        result: dict[str, Any] = json.loads(response.body)
        if result.get("verb") == "heal":
            self._faults.heal()  # This master's API rules.
        return result

    def _chosen(self) -> str:
        """Return the coordinator: the first master, preferring those with a current watch cache."""

        def rank(number: int) -> tuple[bool, int]:
            status = self._health.members.get(number)
            serves = self._network.knows(Address(f"apiserver/{number}"))
            return status is None or status.read_only or not serves, number

        masters = self._masters()
        reachable = [n for n, name in masters.items() if self._network.knows(_agent(name))]
        return masters[min(reachable, key=rank)] if reachable else self._network.name

    async def serve(self, delivery: Delivery) -> None:
        """Inject or heal faults in all processes as a master has requested, and reply."""
        path, body = delivery.message.path, json.loads(delivery.message.body)
        async with self._lock:
            await self._health.refresh()
            await self._survey(self._faults.pods_by_node())
            if delivery.cancelled:
                return
            try:
                if path == "chaos":
                    result = run_verb(self._faults, REQUESTS.read(ChaosVerb, body))
                else:
                    result = change_faults(self._faults, REQUESTS.read(FaultChange, body))
            except (ValueError, UnknownTarget) as error:
                delivery.reply(Response(error=str(error)))
                return
            update = self._faults.commit()
            confirmed = await self._call_all(lambda _: update)
        if silent := sorted(self._surveyed - confirmed.keys()):
            text = f"{', '.join(silent)} did not confirm the change; see `kube-actors status`"
            delivery.reply(Response(error=text))
        else:
            delivery.reply(Response(json.dumps(result)))

    async def run(self) -> None:
        """Keep the active faults of all processes in sync, until cancelled.

        They are resent every second while there are any, and after each new connection.
        """
        connections = -1
        while True:
            await anyio.sleep(SYNC_S)
            count = self._network.statistics().connected
            if count != connections or self._faults.copy().active:
                async with self._lock:
                    await self._survey({})
                    if self._chosen() == self._network.name:
                        await self._call_all(lambda _: self._faults.copy())
                if self._surveyed == set(self._network.connected):
                    connections = count

    async def _survey(self, pods: Mapping[str, list[str]]) -> None:
        replies = await self._call_all(lambda name: Survey(tuple(pods.get(name, ()))))
        machines = {name: f"master/{number}" for number, name in self._masters().items()}
        # A process is known by its certificate, whatever its inventory claims.
        found = {machines.get(name, f"node/{name}"): each for name, each in replies.items()}
        self._faults.learn({name: e for name, e in found.items() if isinstance(e, Inventory)})
        self._surveyed = set(replies)

    async def _call_all(self, request: Callable[[str], object]) -> dict[str, Any]:
        """Call the agent of every connected process, and return the replies that arrive in time."""
        replies: dict[str, Any] = {}

        async def call(name: str) -> None:
            with suppress(ActorError):
                replies[name] = await self._actor.call(
                    _agent(name), request(name), timeout_s=_REPLY_S
                )

        async with anyio.create_task_group() as tasks:
            for name in self._network.connected:
                tasks.start_soon(call, name)
        return replies
