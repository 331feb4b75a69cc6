"""Store administration API: members, alarms, snapshots and rebuilds.

Serves ``/debug/kube-actors/store/…`` with JSON data, or with the bytes of a snapshot.
"""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from typing import Any

from kube_actors.actor import (
    Actor,
    ActorCrashed,
    ActorError,
    DeadlineExceeded,
    Overloaded,
    Unreachable,
)
from kube_actors.admin_api import (
    REQUESTS,
    AddedMember,
    AskedMember,
    DisarmedAlarm,
    Nothing,
    RebuiltStore,
    UpdatedMember,
)
from kube_actors.cluster.store_status import (
    Alarms,
    Defragmented,
    DefragmentedStore,
    Members,
    MemberSizes,
    Rebuilt,
    to_json_data,
)
from kube_actors.store import (
    AlarmKind,
    DiskError,
    MajorityClient,
    MemberInfo,
    NoQuorum,
    OutcomeUnknown,
    SnapshotPart,
    StoreClient,
    member_address,
)

CHANGES = ("add", "remove", "promote", "update")
VERBS = ("members", *CHANGES, "alarms", "disarm", "defrag", "move-leader", "snapshot", "rebuild")

CANNOT_NOW = (ActorCrashed, DeadlineExceeded, NoQuorum, OutcomeUnknown, Overloaded, Unreachable)

Rebuild = Callable[[int], Awaitable[int]]
"""Rebuilds the store of a master, by its number; returns the number that its member had."""


class StoreAdministration:
    """Handles etcdctl-like requests to the store: membership, alarms, snapshots and rebuilds.

    ``masters`` is the number of masters, whose store members are tried in order.
    """

    def __init__(self, actor: Actor, masters: int, rebuild: Rebuild) -> None:
        self._actor = actor
        self._places = tuple(range(1, masters + 1))
        self._rebuild = rebuild

    def follow(self, masters: Iterable[int]) -> None:
        """Send later administration requests to the store members of these masters, by number."""
        self._places = tuple(masters)

    def _client(self, *masters: int) -> StoreClient:
        places = masters or self._places
        return MajorityClient(self._actor, [member_address(place) for place in places])

    def _member(self, place: int) -> StoreClient:
        return StoreClient(self._actor, [member_address(place)])

    async def answer(self, verb: str, asked: object) -> dict[str, Any] | AsyncIterator[bytes]:
        """Execute one store administration command, such as listing members or saving a snapshot.

        ``verb`` names the command, and ``asked`` is the decoded request body.

        Raises ValueError if the request is invalid or rejected, and an ActorError in ``CANNOT_NOW``
        if a retry may succeed.
        """
        try:
            return await self._answer(verb, asked)
        except CANNOT_NOW:
            raise
        except (ActorError, DiskError) as error:
            raise ValueError(str(error) or type(error).__name__) from error

    async def _answer(self, verb: str, asked: object) -> dict[str, Any] | AsyncIterator[bytes]:
        client = self._client()
        if verb in CHANGES:
            return to_json_data(Members(await self._change(client, verb, asked)))
        if verb == "disarm":
            kind = AlarmKind(REQUESTS.read(DisarmedAlarm, asked).kind)
            return to_json_data(Alarms(await client.disarm_alarm(0, kind)))
        if verb == "move-leader":
            number = REQUESTS.read(AskedMember, asked).member
            return to_json_data(MemberSizes.of(await client.move_leader(number)))
        if verb == "rebuild":
            return await self._rebuilt(REQUESTS.read(RebuiltStore, asked).master)
        if verb not in VERBS:
            raise ValueError(f"unknown verb {verb!r}: use one of {', '.join(VERBS)}")
        REQUESTS.read(Nothing, asked)
        if verb == "members":
            return to_json_data(Members(await client.members()))
        if verb == "alarms":
            return to_json_data(Alarms(await client.alarms()))
        if verb == "defrag":
            return await self._defragment()
        return self._snapshot(client)

    async def _change(
        self, client: StoreClient, verb: str, asked: object
    ) -> tuple[MemberInfo, ...]:
        if verb == "add":
            added = REQUESTS.read(AddedMember, asked)
            if not added.name:
                raise ValueError("a member that is added needs a name: the one in its certificate")
            # Add it as a learner: a voter that has not caught up endangers the quorum.
            return (await client.add_member(added.name, added.peer_urls, learner=True),)
        if verb == "update":
            known = REQUESTS.read(UpdatedMember, asked)
            return await client.update_member(
                known.member,
                name=known.name,
                peer_urls=known.peer_urls,
                client_urls=known.client_urls,
            )
        number = REQUESTS.read(AskedMember, asked).member
        if verb == "remove":
            # The member that leaves is asked last, because it may exit before it replies.
            places = sorted(self._places, key=lambda place: place == number)
            return await self._client(*places).remove_member(number)
        return await client.promote_member(number)

    async def _rebuilt(self, place: int) -> dict[str, Any]:
        if place not in self._places:
            raise ValueError(f"there is no master {place}: there are {_listed(self._places)}")
        await self._check_others(place)
        return to_json_data(Rebuilt(place, await self._rebuild(place)))

    async def _check_others(self, place: int) -> None:
        """Raise ValueError unless the other members have the quorum to rebuild this one."""
        others = [one for one in self._places if one != place]
        answering = 0
        for one in others:
            try:
                await self._member(one).status()
            except ActorError:
                continue
            answering += 1
        needed = len(self._places) // 2 + 1
        if len(others) < needed:
            raise ValueError("there are no others to rebuild it from: restore a snapshot instead")
        if answering < needed:
            raise ValueError(
                f"{answering} of the other {len(others)} stores answer and {needed} are needed to "
                f"rebuild store/{place}; nothing was changed"
            )

    async def _defragment(self) -> dict[str, Any]:
        """Defragment one member after the other, so that a majority always answers."""
        found: dict[str, Defragmented] = {}
        for place in self._places:
            client = self._member(place)
            before = await client.status()
            after = await client.defragment()
            found[str(place)] = Defragmented(MemberSizes.of(before), MemberSizes.of(after))
        return to_json_data(DefragmentedStore(found))

    async def _snapshot(self, client: StoreClient) -> AsyncIterator[bytes]:
        async with client.snapshot() as parts:
            async for part in parts:
                assert isinstance(part, SnapshotPart)
                yield part.data


def _listed(places: tuple[int, ...]) -> str:
    return ", ".join(map(str, places))
