"""The injector of the store simulation.

It derives the state of each link, disk and member from the active faults, so that they compose.
"""

import errno
from collections.abc import Iterable
from functools import lru_cache, partial
from typing import Final

import anyio

from kube_actors import faults
from kube_actors.actor import LinkQuality, Supervisor, covering
from kube_actors.faults import Entry
from kube_actors.selftest.harness.administrator import Administrator
from kube_actors.selftest.harness.injector import (
    DAMAGING,
    POWER_OFF_S,
    ActiveFault,
    ScheduleInjector,
    damage_disk,
)
from kube_actors.selftest.harness.network_log import LoggedNetwork
from kube_actors.selftest.store.faults.budget import spares
from kube_actors.selftest.store.group import MemberSlot, StoreGroup
from kube_actors.selftest.store.operator import OPERATIONS, Operator

CLIENTS: Final = "client"
"""The target of network faults that stands for all clients."""


class StoreInjector(ScheduleInjector):
    """Injects one schedule into one group, within the fault budget."""

    def __init__(
        self,
        group: StoreGroup,
        network: LoggedNetwork,
        operator: Operator,
        administrator: Administrator,
        schedule: Iterable[Entry],
    ) -> None:
        super().__init__(network, schedule, group.swarm.faults_s)
        self._group = group
        self._operator = operator
        self._administrator = administrator
        self._slots = {slot.address: slot for slot in group.slots.values()}

    async def run(self) -> None:
        """Inject and heal every fault at its time; return at the end of the fault phase."""
        await super().run()
        await self._wait_until(self._began_s + self._end_s)

    async def rebuild_damaged(self) -> None:
        """Rebuild every member that cannot recover by itself."""
        for slot in self._group.occupied:
            await self._rebuild(slot)

    async def discard_log(self, place: int) -> int:
        """Restart a slot's member without its log, unless it is down; return its ID."""
        slot = self._group.slots[place]
        member_id = slot.member
        self._group.discard_log(slot)
        self._apply_power(slot)
        return member_id

    async def _wait_until(self, time_s: float) -> bool:
        await anyio.sleep(max(0.0, time_s - anyio.current_time()))
        return True

    def _lanes(self, target: str) -> Iterable[str]:
        return self._slots if target == CLIENTS else (target,)

    def _select(self, fault: faults.Fault, text: str) -> tuple[str, ...]:
        """Match a selector. A name may be any slot; a glob matches those that suit the fault."""
        names = [*self._slots, CLIENTS]
        if not all(selector.is_name for selector in faults.parse_selectors(text)):
            if isinstance(fault, faults.AddMember):
                names = [name for name, slot in self._slots.items() if not slot.number]
            else:
                names = [name for name, slot in self._slots.items() if slot.number]
        return faults.select(text, [faults.Target(name) for name in names], self._random)

    async def _inject(self, active: ActiveFault) -> None:
        """Resolve a fault's targets into ``active``, and apply it to links, members or disks.

        Maintenance operations go to the operator. Raises UnknownTarget or UnsupportedFault.
        """
        fault = active.fault
        group = self._group
        if isinstance(fault, faults.TargetedFault):
            active.groups = tuple(self._select(fault, text) for text in fault.targets)
        if isinstance(fault, faults.LinkFault):
            active.peers = tuple(name for text in fault.peers for name in self._select(fault, text))
        if fault.spec.group == "network":
            self._apply_links()
            return
        slots = [self._slots[name] for name in active.targets]
        if isinstance(fault, OPERATIONS):
            self._operator.begin(fault, slots)
            return
        if isinstance(fault, faults.Administer):
            for slot in slots:
                self._administrator.begin(fault, slot.at)
            return
        self._check_budget(active, slots)
        if isinstance(fault, faults.DiskSwap):
            await self._swap_disks(slots)
        for slot in slots:
            if fault.effect().down:
                group.kill(slot)
                slot.dead = slot.dead or isinstance(fault, faults.Destroy)
            elif isinstance(fault, faults.Crash):
                group.signal(slot, Supervisor.crash)
            elif fault.effect().paused:
                group.signal(slot, Supervisor.pause)
            elif isinstance(fault, faults.MisdirectedWrite):
                slot.disk.misdirect_next = True
            elif isinstance(fault, DAMAGING):
                group.kill(slot)
                await damage_disk(slot.disk, fault)
                group.kill(slot)  # A rebuild may have restarted it meanwhile.
                self._apply_power(slot)
        self._apply_disks()

    async def _heal(self, active: ActiveFault) -> None:
        """Undo a fault, keeping the effects of those still active; rebuild a damaged member."""
        fault = active.fault
        if fault.spec.group == "network":
            self._apply_links()
            return
        slots = [self._slots[name] for name in active.targets]
        if isinstance(fault, faults.DiskSwap):
            await self._swap_disks(slots)
        self._apply_disks()
        for slot in slots:
            if fault.effect().down:
                self._apply_power(slot)
            elif fault.effect().paused and not self._state(slot).paused:
                self._group.signal(slot, Supervisor.resume)
            elif isinstance(fault, DAMAGING):
                await self._rebuild(slot)

    def _check_budget(self, active: ActiveFault, slots: list[MemberSlot]) -> None:
        """Raise UnsupportedFault if the fault has no target, or could destroy committed data."""
        fault = active.fault
        for slot in slots:
            if not slot.number:
                raise faults.UnsupportedFault(f"{slot.address} has no member")
            swaps = [f for f in self._faults_on(slot) if f.name == "disk-swap" and f is not fault]
            if swaps and isinstance(fault, (*DAMAGING, faults.DiskSwap)):
                raise faults.UnsupportedFault(f"{slot.address} has another member's disk")
        if isinstance(fault, faults.DiskSwap):
            if len(slots) != 2 or not all(slot.disk.is_intact for slot in slots):
                raise faults.UnsupportedFault("it takes two members with intact disks")
        elif isinstance(fault, (*DAMAGING, faults.Destroy)):
            if not spares(self._group, *slots):
                raise faults.UnsupportedFault("a majority must keep its data")
            # The leader may have approved a change that no disk shows yet.
            if any(each.verb in ("remove", "rebuild") for each in self._administrator.running):
                raise faults.UnsupportedFault("a member may be about to leave")

    def _faults_on(self, slot: MemberSlot) -> list[faults.Fault]:
        lasting = (active for active in self.active if active.fault.spec.lasting)
        return [active.fault for active in lasting if slot.address in active.targets]

    def _state(self, slot: MemberSlot) -> faults.Effect:
        return faults.Effect.total(fault.effect() for fault in self._faults_on(slot))

    def _apply_links(self) -> None:
        network_faults = [active for active in self.active if active.fault.spec.group == "network"]
        self._network.set_policy(partial(_link_state, network_faults) if network_faults else None)

    def _apply_disks(self) -> None:
        """Derive from the active faults whether each disk is slow, full or failing."""
        for slot in self._slots.values():
            disk = slot.disk
            errors = {fault.effect().disk_errno for fault in self._faults_on(slot)}
            disk.sync_s = self._state(slot).disk_delay_s or disk.usual_sync_s
            disk.full = errno.ENOSPC in errors
            if errors - {0, errno.ENOSPC}:
                disk.fail_syncs()
            else:
                disk.repair()

    def _apply_power(self, slot: MemberSlot) -> None:
        if slot.dead or self._state(slot).down:
            self._group.kill(slot)
        else:
            self._group.revive(slot)

    async def _rebuild(self, slot: MemberSlot) -> None:
        """Rebuild a slot, unless it lost nothing that matters and recovers by itself."""
        disk = slot.disk
        if (
            slot.number
            and not slot.dead
            and not disk.load().rebuild
            and (disk.is_damaged or (disk.may_be_rejected and slot.error_text))
        ):
            await self._group.rebuild(slot)
            if self._state(slot).down:
                self._group.kill(slot)

    async def _swap_disks(self, slots: list[MemberSlot]) -> None:
        for slot in slots:
            self._group.kill(slot)
        await anyio.sleep(POWER_OFF_S)
        first, second = slots
        first.disk, second.disk = second.disk, first.disk
        for slot in slots:
            self._apply_power(slot)


def _link_state(active: list[ActiveFault], source: str, target: str) -> tuple[bool, LinkQuality]:
    return faults.link_between(active, _link_end(source), _link_end(target))


@lru_cache(maxsize=256)
def _link_end(address: str) -> faults.LinkEnd:
    is_member = address.startswith("store/")
    return faults.LinkEnd(frozenset(covering(address)), not is_member, is_member)
