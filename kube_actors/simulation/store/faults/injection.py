"""The injector of the store simulation: plays a fault schedule on a store.

Faults may overlap: when one ends, the others are applied again. A fault on a target that is already
down has no effect.
"""

from typing import Final

import anyio

from kube_actors.simulation.harness import LoggedNetwork, SchedulePlayer
from kube_actors.simulation.schedule import Fault, FaultSchedule
from kube_actors.simulation.store.faults.budget import spares
from kube_actors.simulation.store.faults.verbs import MEMBERSHIP, OPERATIONS
from kube_actors.simulation.store.group import POWER_OFF_S, MemberSlot, StoreGroup
from kube_actors.simulation.store.operator import Operator

_HURT: Final = ("disk-rot", "disk-misdirected", "disk-lost")
CLIENTS: Final = "client"


class StoreInjector(SchedulePlayer):
    """Injects one schedule into one group, within the fault budget."""

    def __init__(
        self,
        group: StoreGroup,
        network: LoggedNetwork,
        operator: Operator,
        schedule: FaultSchedule,
    ) -> None:
        super().__init__(network, schedule)
        self._group = group
        self._operator = operator

    async def run(self, faults_s: float) -> None:
        """Play the schedule; return when ``faults_s`` seconds are over."""
        await self.play()
        await self._wait_until(self._began_s + faults_s)

    async def calm(self) -> None:
        """End every fault but the permanent ones, and repair every disk."""
        await super().calm()
        # One that was in another's place when its fault ended has it still.
        for place in self._group.places.values():
            place.disk.sync_s, place.disk.full = place.disk.usual_sync_s, False
            place.disk.repair()
        self._network.heal()

    async def _wait_until(self, time_s: float) -> bool:
        await anyio.sleep(max(0.0, time_s - anyio.current_time()))
        return True

    # One fault.

    def _places(self, fault: Fault) -> list[MemberSlot]:
        return [self._group.places[int(name.rpartition("/")[2])] for name in fault.targets]

    async def _begin(self, fault: Fault) -> None:
        places, group = self._places(fault), self._group
        if not self._is_allowed(fault, places):
            self._network.note(f"withheld {fault.to_json()}\n".encode())
            text = f"{fault.at_s:.3f} s: {fault.verb} {' '.join(fault.targets)}"
            self.withheld.append(f"{text}, for the group could not spare it")
            return
        self._started(fault)
        if fault.until_s is not None:
            self._active.append(fault)
        if fault.verb in ("kill", "power-cut"):
            for place in places or group.inhabited:
                group.kill(place)
        elif fault.verb == "dead":
            group.kill(places[0])
            places[0].dead = True
        elif fault.verb in ("crash", "pause"):
            getattr(group, fault.verb)(places[0])
        elif fault.verb in OPERATIONS or fault.verb in MEMBERSHIP:
            self._operator.begin(fault.verb, places, fault.amount)
        elif fault.verb == "disk-swapped":
            await self._swap(places)
        elif fault.verb in _HURT:
            await self._hurt(fault.verb, places[0])
        elif fault.verb.startswith("disk-"):
            self._disk_begins(fault, places[0].disk)
        else:
            self._set_links(fault, True)

    def _is_allowed(self, fault: Fault, places: list[MemberSlot]) -> bool:
        hurts = fault.verb in (*_HURT, "disk-swapped")
        if hurts and any(self._still("disk-swapped", place.address) for place in places):
            return False
        if fault.verb in (*_HURT, "dead"):
            return bool(places[0].number) and spares(self._group, *places)
        if fault.verb == "disk-swapped":
            return all(place.number and place.disk.is_whole for place in places)
        return True

    async def _end(self, fault: Fault) -> None:
        places, group = self._places(fault), self._group
        if fault.verb in ("kill", "power-cut"):
            self._power(places or group.inhabited)
        elif fault.verb == "pause":
            if not self._still("pause", places[0].address):
                group.resume(places[0])
        elif fault.verb == "disk-swapped":
            await self._swap(places)
        elif fault.verb in _HURT:
            await self._mend(places[0])
        elif fault.verb.startswith("disk-"):
            self._disk_ends(fault, places[0].disk)
        else:
            self._heal_links(fault)

    def _is_off(self, place: MemberSlot) -> bool:
        cut = any(fault.verb == "power-cut" for fault in self._active)
        return place.dead or cut or self._still("kill", place.address)

    def _power(self, places: "list[MemberSlot] | tuple[MemberSlot, ...]") -> None:
        for place in places:
            if not self._is_off(place):
                self._group.revive(place)

    def _keep_down(self, *places: MemberSlot) -> None:
        """Switch off again what was switched on too early."""
        for place in places:
            if self._is_off(place):
                self._group.kill(place)

    # Disks.

    async def _hurt(self, verb: str, place: MemberSlot) -> None:
        """Damage a disk. Bit rot restarts the member; a misdirected write shows at a restart."""
        if verb == "disk-misdirected":
            place.disk.astray = True
            return
        self._group.kill(place)
        # Nobody writes to it any more when its content goes.
        await anyio.sleep(POWER_OFF_S)
        if verb == "disk-lost":
            place.disk.lose()
        else:
            place.disk.damage()
        self._power([place])

    async def _mend(self, place: MemberSlot) -> None:
        """Rebuild a slot, unless it lost nothing that matters and recovers by itself."""
        disk = place.disk
        if (
            place.number
            and not place.dead
            and (disk.is_hurt or (disk.is_refused and place.trouble))
        ):
            await self._group.rebuild(place)
            self._keep_down(place)

    async def mend(self) -> None:
        """Do what is left for an operator to do when there are no more faults."""
        for place in self._group.inhabited:
            await self._mend(place)

    async def _swap(self, places: list[MemberSlot]) -> None:
        for place in places:
            self._group.kill(place)
        await anyio.sleep(POWER_OFF_S)
        first, second = places
        first.disk, second.disk = second.disk, first.disk
        self._power(places)

    # Links.

    def _ends(self, fault: Fault) -> tuple[list[str], list[str]]:
        if fault.verb == "lossy-clients":
            return [CLIENTS], ["store"]
        first = fault.targets[0]
        rest = [place.address for place in self._group.places.values() if place.address != first]
        return [first], rest if fault.verb == "isolate" else [fault.targets[1]]

    def _window(self, fault: Fault) -> tuple[tuple[str, ...], str]:
        lanes = fault.targets or tuple(place.address for place in self._group.inhabited)
        return lanes, f"{fault.amount:g}" if fault.amount else ""
