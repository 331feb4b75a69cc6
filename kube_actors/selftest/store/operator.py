"""The administrator of a simulated store: changes members, frees space and moves the leader.

It uses the store's ordinary client and gives up on rejection. It stays within the fault budget, so
it never removes a member that the rest depend on.
"""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial

import anyio
from anyio.abc import TaskGroup

from kube_actors import faults
from kube_actors.actor import Actor, ActorError
from kube_actors.selftest.store.group import MemberSlot, StoreGroup
from kube_actors.selftest.store.history import History
from kube_actors.store import (
    AlarmKind,
    SavedSnapshot,
    StoreClient,
    decode_saved,
    member_address,
)

TIMEOUT_S = 5.0
TRIES = 8
OPERATIONS = (
    faults.Compact,
    faults.TransferLeader,
    faults.Defragment,
    faults.SaveSnapshot,
    faults.AddMember,
    faults.PromoteMember,
    faults.RemoveMember,
)

Spares = Callable[..., bool]


class Operator:
    """Runs maintenance operations in the background; ``compacted`` is the newest compaction.

    ``spares`` tests whether the group survives without some members. ``on_compacted`` gets the
    revision of each compaction that the store acknowledges.
    """

    def __init__(
        self,
        actor: Actor,
        group: StoreGroup,
        history: History,
        tasks: TaskGroup,
        spares: Spares,
        on_compacted: Callable[[int], None],
    ) -> None:
        self.actor = actor
        self._group = group
        self._history = history
        self._tasks = tasks
        self._survives_without = spares
        self._on_compacted = on_compacted
        self._membership_lock = anyio.Lock()
        self._failed_removals: set[int] = set()
        self.compacted = 0
        self.saved: list[tuple[str, SavedSnapshot]] = []
        """The saved snapshots, each with its member's address."""

    def client(self, *slots: MemberSlot) -> StoreClient:
        """Return a client of the given slots, or of all that have a member."""
        target_slots = slots or self._group.occupied or tuple(self._group.slots.values())
        addresses = [member_address(slot.at) for slot in target_slots]
        return StoreClient(self.actor, addresses, timeout_s=TIMEOUT_S)

    def begin(self, operation: faults.Fault, slots: Sequence[MemberSlot]) -> None:
        """Start one of ``OPERATIONS`` in the background."""
        if isinstance(operation, faults.Compact):
            self.start(partial(self.compact, operation.keep))
        for slot in slots:
            self.start(partial(self._operate, operation, slot))

    async def _operate(self, operation: faults.Fault, slot: MemberSlot) -> None:
        match operation:
            case faults.AddMember():
                await self._add_member(slot, learner=operation.learner)
            case faults.RemoveMember():
                await self._remove_member(slot)
            case _ if not slot.number:
                return
            case faults.PromoteMember():
                await self.client().promote_member(slot.member)
            case faults.TransferLeader():
                await self.client().move_leader(slot.member)
            case faults.Defragment():
                await self.client(slot).defragment()
            case faults.SaveSnapshot():
                async with self.client(slot).snapshot() as stream:
                    parts = [bytes(part.data) async for part in stream]
                self.saved.append((slot.address, decode_saved(b"".join(parts))))

    def start(self, operation: Callable[[], Awaitable[None]]) -> None:
        """Run an operation in the background; the store may reject it."""
        self._tasks.start_soon(self._run_ignoring_errors, operation, name="operator")

    async def _run_ignoring_errors(self, operation: Callable[[], Awaitable[None]]) -> None:
        with suppress(ActorError):
            await operation()

    async def compact(self, keep: int) -> None:
        """Compact the store, keeping the last ``keep`` revisions of the recorded history."""
        revision = self._history.revision - keep
        if revision > self.compacted:
            self.compacted = revision
            await self.client().compact(revision)
            self._on_compacted(revision)

    async def recover_from_nospace(self) -> None:
        """Do what etcd's manual says about a store that is full: compact, then end the alarm."""
        with suppress(ActorError):
            await self.compact(0)
        with suppress(ActorError):
            await self.client().disarm_alarm(0, AlarmKind.NOSPACE)

    async def finish_removals(self) -> None:
        """Vacate the slots of stopped members whose removal took effect after it had failed."""
        for slot in self._group.occupied:
            may_be_removed = slot.error_text and slot.member in self._failed_removals
            if may_be_removed and not await self._member_id_in(slot, slot.member):
                await self._group.vacate(slot)

    async def _add_member(self, slot: MemberSlot, *, learner: bool) -> None:
        """Add a member to the group and start it in ``slot``, unless the slot is taken or dead.

        A failed request may still have taken effect, so the member list then decides.
        """
        async with self._membership_lock:
            if slot.number or slot.dead:
                return
            try:
                client = self.client()
                added = await client.add_member(learner=learner, address=slot.address)
                member_id = added.id
            except ActorError:
                member_id = await self._member_id_in(slot, 0)
            if member_id:
                await self._group.settle(slot, member_id)
                self._history.begins(slot.at)

    async def _member_id_in(self, slot: MemberSlot, default: int) -> int:
        """Find out which member belongs in a slot after a change with an unknown outcome.

        Returns ``default`` if no member responds.
        """
        for _ in range(TRIES):
            try:
                members = await self.client().members()
            except ActorError:
                await anyio.sleep(0.5)
            else:
                member_ids = [
                    member.id
                    for member in members
                    if (member.address or f"store/{member.id}") == slot.address
                ]
                return member_ids[-1] if member_ids else 0
        return default

    async def _remove_member(self, slot: MemberSlot) -> None:
        """Remove a slot's member from the group, and vacate the slot once that is confirmed.

        Does nothing if there are at most two voters, or the group would not survive the loss.
        """
        async with self._membership_lock:
            voters = [member for member in await self.client().members() if not member.learner]
            member_id = slot.member
            if not slot.number or len(voters) <= 2 or not self._survives_without(self._group, slot):
                return
            try:
                await self.client().remove_member(member_id)
            except ActorError:
                # A lost disk takes a rebuilt member's ID with it, so any ID may be in the slot.
                if await self._member_id_in(slot, member_id):
                    self._failed_removals.add(member_id)
                    return
            await self._group.vacate(slot)
