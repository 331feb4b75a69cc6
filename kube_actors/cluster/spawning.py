"""Users' own actors in a running cluster."""

import inspect
import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Literal
from weakref import WeakValueDictionary

from kube_actors._base.callbacks import check_function
from kube_actors.actor import Actor, Address, Child, Restart, Supervisor
from kube_actors.client import Client
from kube_actors.cluster.faults import machine_of

ActorFunction = Callable[[Actor, Client], Awaitable[None]]
RestartPolicy = Restart | Literal["permanent", "transient", "temporary"]

_NAME = re.compile(r"[\w.-]+(/[\w.-]+)*")


class SpawnedActor:
    """A handle on an actor that ``Cluster.spawn`` started.

    Attributes:
        address: Its address, for messages from other actors and as the target of faults.
    """

    def __init__(self, address: str, supervisor: Supervisor, sender: Actor) -> None:
        self.address = address
        self._stop = supervisor.stopper(address)
        self._sender = sender

    def tell(self, message: Any) -> None:
        """Send the actor a message without waiting for a reply."""
        self._sender.tell(self.address, message)

    async def call(self, message: Any, *, timeout_s: float = 30) -> Any:
        """Send the actor a message and return its reply.

        Raises:
            ActorError: The actor is down or unreachable, crashed meanwhile, or did not reply in
                time.
        """
        return await self._sender.call(self.address, message, timeout_s=timeout_s)

    async def stop(self) -> None:
        """Cancel the actor, wait until it has ended, and free its address.

        This does nothing if it has already ended, even if another actor has its name by now.
        """
        await self._stop()


class SpawnedActors:
    """The user's actors among the children of a cluster's root supervisor."""

    def __init__(self, supervisor: Supervisor) -> None:
        self._supervisor = supervisor
        self._children: WeakValueDictionary[str, Child] = WeakValueDictionary()

    def start(self, child: Child) -> None:
        """Start an actor. Raises ValueError if its address is in use."""
        self._supervisor.start(child)
        self._children[child.address] = child

    def running(self) -> dict[str, Child]:
        """Return the actors that are still supervised, by address."""
        return {name: child for name, child in self._children.items() if name in self._supervisor}

    async def stop_all_but(self, kept: Mapping[str, Child]) -> None:
        """Stop the actors that are not among ``kept``, also those that they spawn meanwhile."""
        while others := [name for name, c in self.running().items() if kept.get(name) is not c]:
            await self._supervisor.stop(others[-1])


def user_actor(
    name: str, function: ActorFunction, apiservers: Sequence[Address], restart: RestartPolicy
) -> Child:
    """Build the child specification with which a supervisor runs a ``Cluster.spawn`` actor.

    Raises ValueError for an invalid or reserved name, and TypeError for a wrong signature.
    """
    if not isinstance(name, str) or not _NAME.fullmatch(name):
        raise ValueError(f"an actor's name must look like 'counter' or 'worker/1', not {name!r}")
    if machine_of(name) or name in ("leader", "follower"):
        raise ValueError(f"the name {name!r} is reserved for the cluster's own actors")
    check_function(f"the actor {name}", function, "actor", "client")

    async def run(actor: Actor) -> None:
        client = Client(actor, apiservers, user=f"system:actor:{name}").logging_warnings()
        client.transport.user_agent = name
        try:
            running: object = function(actor, client)
            # Only a call can tell: a lambda may return a coroutine.
            if not inspect.isawaitable(running):
                raise TypeError(f"{function!r} is not async: define it with `async def`")
            await running
        except SystemExit as exiting:
            if exiting.code:
                raise RuntimeError(f"it called sys.exit({exiting.code!r})") from exiting

    return Child(name, run, restart)
