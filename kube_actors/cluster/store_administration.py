"""Store administration API: members, alarms, snapshots and rebuilds.

Serves ``/debug/kube-actors/store/…`` with JSON data, or with the bytes of a snapshot.
"""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from math import inf
from typing import Any

import anyio

from kube_actors.actor import (
    Actor,
    ActorCrashed,
    ActorError,
    DeadlineExceeded,
    Overloaded,
    Unreachable,
)
from kube_actors.client.admin_api import (
    REQUESTS,
    AddedMember,
    AskedMember,
    DisarmedAlarm,
    Nothing,
    RebuiltStore,
    UpdatedMember,
)
from kube_actors.cluster.store_status import (
    Added,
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
from kube_actors.store.messages import (
    Compacted,
    Corrupt,
    MemberNotFound,
    MembershipRefused,
    MemberStatus,
    NotLeader,
)

CHANGES = ("add", "remove", "promote", "update")
VERBS = ("members", *CHANGES, "alarms", "disarm", "defrag", "move-leader", "snapshot", "rebuild")

CANNOT_NOW = (
    ActorCrashed,
    DeadlineExceeded,
    NoQuorum,
    NotLeader,
    OutcomeUnknown,
    Overloaded,
    Unreachable,
)

REBUILD_WAIT_S = 10.0
"""How long a rebuild waits to become safe, as for the one before it to finish."""
_RETRY_S = 0.25

Rebuild = Callable[[int], Awaitable[int]]
"""Restarts a master's member, ``marked_for_rebuild``; returns the ID that the member had."""


class StoreAdministration:
    """Handles etcdctl-like requests to the store: membership, alarms, snapshots and rebuilds.

    ``masters`` is the number of masters, whose store members are tried in order. ``rebuild`` is
    None if they run in other processes. ``troubles`` lists the known reasons why members are down.
    """

    def __init__(
        self,
        actor: Actor,
        masters: int,
        rebuild: Rebuild | None,
        troubles: Callable[[], list[str]] = list,
    ) -> None:
        self._troubles = troubles
        self._rebuild_lock = anyio.Lock()
        self._actor = actor
        self._places = tuple(range(1, masters + 1))
        self._rebuild = rebuild

    def follow(self, masters: Iterable[int]) -> None:
        """Send later administration requests to the store members of these masters, by number."""
        self._places = tuple(masters)

    def _client(self, *masters: int) -> MajorityClient:
        places = masters or self._places
        return MajorityClient(self._actor, [member_address(place) for place in places])

    def _member(self, place: int) -> StoreClient:
        return StoreClient(self._actor, [member_address(place)])

    async def answer(self, verb: str, body: object) -> dict[str, Any] | AsyncIterator[bytes]:
        """Execute one store administration command, such as listing members or saving a snapshot.

        ``verb`` names the command, and ``body`` is the decoded request body.

        Raises ValueError if the request is invalid or rejected, and an ActorError in ``CANNOT_NOW``
        if a retry may succeed.
        """
        with self._explained():
            return await self._answer(verb, body)

    @contextmanager
    def _explained(self) -> Iterator[None]:
        """Turn rejections into ValueError, and add to an error why members are down."""
        try:
            yield
        except (NoQuorum, Unreachable) as error:
            if not (troubles := self._troubles()):
                raise
            lost = error if isinstance(error, NoQuorum) else NoQuorum(0, len(self._places))
            count = f"{lost.answering} of {lost.members} members answer"
            cause = "; ".join((lost.cause or count, *troubles))
            raise NoQuorum(lost.answering, lost.members, cause) from None
        except CANNOT_NOW:
            raise
        except MembershipRefused as error:
            raise self._refusal(error) from error
        except (ActorError, DiskError) as error:
            raise ValueError(str(error) or type(error).__name__) from error

    async def _answer(self, verb: str, body: object) -> dict[str, Any] | AsyncIterator[bytes]:
        client = self._client()
        if verb in CHANGES:
            members = await self._change(client, verb, body)
            can_join = self._rebuild is None
            return to_json_data(Added(members, can_join) if verb == "add" else Members(members))
        if verb == "disarm":
            kind = AlarmKind(REQUESTS.read(DisarmedAlarm, body).kind)
            if kind is AlarmKind.NOSPACE:
                await self._free_history(client)
            return to_json_data(Alarms(await client.disarm_alarm(0, kind)))
        if verb == "move-leader":
            number = REQUESTS.read(AskedMember, body).member
            return to_json_data(MemberSizes.of(await client.move_leader(number)))
        if verb == "rebuild":
            place = REQUESTS.read(RebuiltStore, body).master
            return to_json_data(Rebuilt(place, await self.rebuild(place)))
        if verb not in VERBS:
            raise ValueError(f"unknown verb {verb!r}: use one of {', '.join(VERBS)}")
        REQUESTS.read(Nothing, body)
        if verb == "members":
            return to_json_data(Members(await client.members()))
        if verb == "alarms":
            return to_json_data(Alarms(await client.alarms()))
        if verb == "defrag":
            return await self._defragment()
        return self._snapshot(client)

    async def _change(self, client: StoreClient, verb: str, body: object) -> tuple[MemberInfo, ...]:
        if verb == "add":
            added = REQUESTS.read(AddedMember, body)
            if not added.name:
                raise ValueError("a member that is added needs a name: the one in its certificate")
            # Add it as a learner: a voter that has not caught up endangers the quorum.
            return (await client.add_member(added.name, added.peer_urls, learner=True),)
        if verb == "update":
            known = REQUESTS.read(UpdatedMember, body)
            await self._check_update(client, known)
            return await client.update_member(
                known.member,
                name=known.name,
                peer_urls=known.peer_urls,
                client_urls=known.client_urls,
            )
        number = REQUESTS.read(AskedMember, body).member
        if verb == "remove":
            # The member that leaves is asked last, because it may exit before it replies.
            leaving = [place_of(one) for one in await client.members() if one.id == number]
            places = sorted(self._places, key=lambda place: place in leaving)
            return await self._client(*places).remove_member(number)
        return await client.promote_member(number)

    async def _check_update(self, client: StoreClient, update: UpdatedMember) -> None:
        """Raise ValueError for another member's peer URL, or if a master would undo the update."""
        members = {member.id: member for member in await client.members()}
        if (own := members.pop(update.member, None)) is None:
            raise MemberNotFound(update.member)
        for other in members.values():
            for url in update.peer_urls:
                if url in other.peer_urls and url not in own.peer_urls:
                    raise ValueError(f"member {other.id} has the peer url {url} already")
        is_unchanged = update.name in ("", own.name) and update.peer_urls in ((), own.peer_urls)
        if self._rebuild is not None or is_unchanged:
            return
        with suppress(*CANNOT_NOW):
            await self._member(place_of(own)).status()
            raise ValueError(
                f"member {own.id} runs as a `master` process, which publishes its own name and "
                "peer URL: restart it with another --name or --join"
            )

    async def rebuild(self, place: int, *, is_damaged: bool = False) -> int:
        """Start the rebuild of a master's member once that is safe; return the member's old ID.

        A member that ``is_damaged`` has nothing to lose, so it is started at once. Raises
        ValueError, with nothing changed, if the rebuild stays unsafe for ``REBUILD_WAIT_S``.
        """
        if place not in self._places:
            raise ValueError(f"there is no master {place}: there are {_listed(self._places)}")
        if len(self._places) == 1:
            raise ValueError("there are no others to rebuild it from: restore a snapshot instead")
        if self._rebuild is None:
            raise ValueError(
                f"end the process of master/{place}, run `kube-actors store rebuild "
                "DATA_DIR/store` beside it and start it again"
            )
        reason: object = "no leader has answered in time"
        with anyio.move_on_after(REBUILD_WAIT_S) as waiting:
            while True:
                # Without the lock, two rebuilds at once would each rely on the other's member.
                async with self._rebuild_lock:
                    try:
                        if not is_damaged:
                            await self._check_rebuild(place)
                    except (*CANNOT_NOW, MemberNotFound, MembershipRefused) as error:
                        reason = error
                    else:
                        waiting.deadline = inf
                        return await self._rebuild(place)
                await anyio.sleep(_RETRY_S)
        raise self._refusal(f"cannot rebuild store/{place} now: {reason}")

    async def _check_rebuild(self, place: int) -> None:
        client = self._client()
        for member in await client.members():
            if place_of(member) == place:
                await client.retire_member(member.id, dry_run=True)

    def _refusal(self, reason: object) -> ValueError:
        return ValueError("; ".join((str(reason), *self._troubles())))

    async def _free_history(self, client: MajorityClient) -> None:
        """If the store is over its quota, discard the old revisions, which count towards it."""
        try:
            revision = await client.current_revision()
        except Corrupt:
            return  # That alarm forbids compaction.
        if all(alarm.kind != AlarmKind.NOSPACE for alarm in (await client.status()).alarms):
            return
        with suppress(Compacted):
            await client.compact(revision)
        # A member frees compacted history gradually, and would meanwhile raise the alarm again.
        for address, status in (await client.survey()).items():
            if isinstance(status, MemberStatus):
                member = StoreClient(self._actor, [address])
                with suppress(ActorError):
                    await member.current_revision()  # It has then applied the compaction.
                    await member.defragment()

    async def _defragment(self) -> dict[str, Any]:
        """Defragment one member after the other, so that a majority always answers.

        Members that fail are listed in the response, unless all do.
        """
        places = self._places
        with suppress(*CANNOT_NOW):
            current = set(map(place_of, await self._client().members()))
            places = tuple(place for place in places if place in current)
        found: dict[str, Defragmented] = {}
        errors: dict[str, ActorError] = {}
        failed: dict[str, str] = {}
        for place in places:
            client = self._member(place)
            try:
                before = await client.status()
                after = await client.defragment()
            except CANNOT_NOW as error:
                errors[str(place)] = error
                # At once, because a member's trouble is forgotten when it restarts.
                failed[str(place)] = str(self._refusal(error))
            else:
                found[str(place)] = Defragmented(MemberSizes.of(before), MemberSizes.of(after))
        if errors and not found:
            if all(isinstance(error, Unreachable) for error in errors.values()):
                raise next(iter(errors.values()))
            raise OutcomeUnknown("; ".join(failed.values()))
        return to_json_data(DefragmentedStore(found, failed))

    async def _snapshot(self, client: StoreClient) -> AsyncIterator[bytes]:
        with self._explained():
            async with client.snapshot() as parts:
                async for part in parts:
                    assert isinstance(part, SnapshotPart)
                    yield part.data


def _listed(places: tuple[int, ...]) -> str:
    return ", ".join(map(str, places))


def place_of(member: MemberInfo) -> int:
    """Return the number of the master on which a store member runs.

    It differs from the Raft member ID after a rebuild, which gives the member a new ID.
    """
    rest = member.address.removeprefix("store/")
    return int(rest) if rest.isdecimal() else member.id
