"""Real store members in a simulation, with their slots and disks.

A slot is an address and a disk; its member changes when it is rebuilt or replaced. As in a cluster,
a member that a restart cannot repair stays down until the operator acts.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

import anyio
from attrs import define

from kube_actors.actor import Actor, Child, Restart, Supervisor
from kube_actors.raft import SafetyViolation
from kube_actors.selftest.harness.disk import SimulatedDisk
from kube_actors.selftest.harness.injector import POWER_OFF_S
from kube_actors.selftest.store.swarm import SwarmConfig
from kube_actors.store import (
    CannotRebuild,
    CorruptLog,
    DiskError,
    ForeignDisk,
    LostLog,
    MemberConfig,
    member_address,
    run_member,
)

_STAYS_DOWN = (CannotRebuild, CorruptLog, ForeignDisk, LostLog)


@define(eq=False)
class MemberSlot:
    """An address and a disk. ``number`` is the ID of its member, or 0 if it is empty.

    ``joining`` means that the member was added to an existing group.
    ``error_text`` says why it is down.
    """

    at: int
    disk: SimulatedDisk
    number: int = 0
    joining: bool = False
    error_text: str = ""
    dead: bool = False

    @property
    def address(self) -> str:
        """The member's address."""
        return str(member_address(self.at))

    @property
    def member(self) -> int:
        """The member's current ID; a rebuilt member reads it from its disk."""
        identity = self.disk.load()
        return identity.member or self.number


class StoreGroup:
    """All member slots; ``unexpected`` is called with each unexpected crash of a member."""

    def __init__(
        self,
        supervisor: Supervisor,
        swarm: SwarmConfig,
        disks: Mapping[int, SimulatedDisk],
        unexpected: Callable[[MemberSlot, Exception], None],
    ) -> None:
        self.swarm = swarm
        self.slots = {slot_id: MemberSlot(slot_id, disk) for slot_id, disk in disks.items()}
        self._supervisor = supervisor
        self._on_unexpected_crash = unexpected

    def found(self) -> None:
        """Start the initial members."""
        for slot_id in range(1, self.swarm.members + 1):
            self.slots[slot_id].number = slot_id
            self._start(self.slots[slot_id])

    @property
    def occupied(self) -> tuple[MemberSlot, ...]:
        """The slots that have a member, running or not."""
        return tuple(slot for slot in self.slots.values() if slot.number and not slot.dead)

    @property
    def damaged(self) -> tuple[int, ...]:
        """The slots whose disks are damaged or not yet rebuilt."""
        return tuple(slot_id for slot_id, slot in self.slots.items() if not slot.disk.is_intact)

    def kill(self, slot: MemberSlot) -> None:
        """Kill a slot's member."""
        self.signal(slot, Supervisor.kill)

    def revive(self, slot: MemberSlot) -> None:
        """Restart a slot's member, also one that had stopped by itself."""
        if slot.dead or not slot.number:
            return
        if slot.address in self._supervisor:
            self._supervisor.revive(slot.address)
        else:
            self._start(slot)

    def signal(self, slot: MemberSlot, action: Callable[[Supervisor, str], object]) -> None:
        """Have the supervisor kill, crash, pause or resume a slot's member, if there is one."""
        if slot.address in self._supervisor:
            action(self._supervisor, slot.address)

    async def rebuild(self, slot: MemberSlot) -> None:
        """Discard a member's log and replicate it again, as ``store rebuild`` does."""
        self.kill(slot)
        await anyio.sleep(POWER_OFF_S)
        self.discard_log(slot)
        self.revive(slot)

    def discard_log(self, slot: MemberSlot) -> None:
        """Kill a member, and have it rejoin under a new ID at its next start."""
        self.kill(slot)
        slot.disk.keep(slot.disk.load().marked_for_rebuild(slot.member))
        slot.error_text = ""

    async def settle(self, slot: MemberSlot, number: int) -> None:
        """Start a newly added member in a slot, with an empty disk."""
        await self.vacate(slot)
        slot.number = number
        slot.joining = True
        slot.error_text = ""
        self._start(slot)

    async def vacate(self, slot: MemberSlot) -> None:
        """Stop a slot's member and leave the slot empty."""
        if slot.address in self._supervisor:
            await self._supervisor.stop(slot.address)
        slot.disk.renew()
        slot.number = 0

    def _start(self, slot: MemberSlot) -> None:
        run = partial(self._run_member, slot)
        self._supervisor.start(Child(slot.address, run, restart=Restart.TRANSIENT))

    async def _run_member(self, slot: MemberSlot, actor: Actor) -> None:
        """Run a slot's member; it stays down after an error that a restart cannot fix."""
        addresses: Any = {slot_id: member_address(slot_id) for slot_id in self.slots}
        config = MemberConfig(
            member=slot.number,
            members=self.swarm.members,
            joining=slot.joining,
            addresses=addresses,
            **self.swarm.limits,
        )
        slot.error_text = ""
        try:
            await run_member(actor, config, slot.disk)
        except _STAYS_DOWN as error:
            slot.error_text = str(error)
        except DiskError:
            raise
        except SafetyViolation as error:
            slot.error_text = str(error)
            self._on_unexpected_crash(slot, error)
        else:
            slot.error_text = "it was removed from its group"
