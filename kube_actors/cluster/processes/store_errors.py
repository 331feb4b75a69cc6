"""Masters tell each other why their store members are down, which those cannot do themselves."""

from collections.abc import Iterable
from contextlib import suppress

import anyio

from kube_actors.actor import Actor, ActorError, message
from kube_actors.cluster.faults import Machine

ANSWER_S = 0.5


@message("masters.get_store_error")
class GetStoreError:
    """Asks ``master/N`` for its ``StoreError``."""


@message("masters.store_error")
class StoreError:
    """The error that keeps a master's store member down; empty if there is none."""

    text: str


async def serve_store_error(actor: Actor, machine: Machine) -> None:
    """Answer ``GetStoreError`` until cancelled."""
    while True:
        delivery = await actor.receive()
        if isinstance(delivery.message, GetStoreError):
            delivery.reply(StoreError(machine.trouble))


async def read_store_errors(actor: Actor, masters: Iterable[int]) -> dict[int, str]:
    """Return the errors of those masters that respond and have one, by number."""
    errors: dict[int, str] = {}

    async def ask(number: int) -> None:
        with suppress(ActorError):
            error = await actor.call(f"master/{number}", GetStoreError(), timeout_s=ANSWER_S)
            if error.text:
                errors[number] = error.text

    async with anyio.create_task_group() as tasks:
        for number in masters:
            tasks.start_soon(ask, number)
    return dict(sorted(errors.items()))
