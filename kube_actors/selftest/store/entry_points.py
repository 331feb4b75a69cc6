"""The entry points through which the impatient administrator reaches a simulated store."""

from collections.abc import Awaitable, Callable, Mapping

from attrs import frozen

from kube_actors.actor import Actor
from kube_actors.cluster import StoreAdministration
from kube_actors.selftest.harness.administrator import Response
from kube_actors.selftest.store.group import StoreGroup
from kube_actors.store import MajorityClient, member_address


@frozen
class StoreEntryPoints:
    """An ``AdministeredStore``. ``discard_log`` restarts a slot's member without its log."""

    group: StoreGroup
    discard_log: Callable[[int], Awaitable[int]]

    def member_ids(self) -> Mapping[int, int]:
        """Return the member ID of each slot that is not empty."""
        return {slot.at: slot.member for slot in self.group.slots.values() if slot.number}

    async def answer(self, actor: Actor, verb: str, body: object) -> Response:
        """Give a request to a handler of its own, as if each reached another master."""
        administration = StoreAdministration(actor, self.group.swarm.members, self.discard_log)
        administration.follow(self.member_ids())
        return await administration.answer(verb, body)

    async def rebuild(self, actor: Actor, place: int) -> None:
        """Rebuild a member through the handler, since there is no ``Cluster``."""
        await self.answer(actor, "rebuild", {"master": place})

    async def snapshot(self, actor: Actor) -> bytes:
        """Save a snapshot with the client that ``Cluster.snapshot`` uses."""
        addresses = [member_address(place) for place in self.member_ids()]
        async with MajorityClient(actor, addresses).snapshot() as parts:
            return b"".join([bytes(part.data) async for part in parts])

    async def start_member(self, member: int) -> None:
        """Start a new member in the slot with its number, if that is free."""
        slot = self.group.slots.get(member)
        if slot is not None and not slot.number:
            await self.group.settle(slot, member)
