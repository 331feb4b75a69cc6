"""Base class of the store's and the cluster's injectors: runs a schedule on virtual time."""

from abc import ABC, abstractmethod
from collections.abc import Iterable
from random import Random
from typing import Final

import anyio
from attrs import define

from kube_actors import faults
from kube_actors.faults import Entry, Evidence
from kube_actors.selftest.harness.disk import SimulatedDisk
from kube_actors.selftest.harness.network_log import LoggedNetwork

POWER_OFF_S: Final = 0.05
"""Seconds after a kill by which a member has stopped writing to its disk."""

DAMAGING: Final = (faults.BitRot, faults.DiskLoss, faults.MisdirectedWrite)
"""The faults that change what a simulated disk stores, so that its member has to detect them."""


@define(eq=False)
class ActiveFault:
    """A scheduled fault that is in effect, as a ``kube_actors.faults`` fault with its targets."""

    scheduled: Entry
    fault: faults.Fault
    groups: tuple[tuple[str, ...], ...] = ()
    peers: tuple[str, ...] = ()

    @property
    def targets(self) -> tuple[str, ...]:
        """The names of everything that the fault's selectors matched, without duplicates."""
        return tuple(dict.fromkeys(name for group in self.groups for name in group))


class ScheduleInjector(ABC):
    """Injects and heals each fault at its time, counted from ``run``.

    A lasting fault without an end is healed at ``end_s``.

    Attributes:
        active: The faults that have begun and not ended, including permanent ones.
        withheld: The faults that had no target or exceeded the fault budget, with the reasons.
        evidence: The faults that were injected, and their targets.
    """

    def __init__(self, network: LoggedNetwork, schedule: Iterable[Entry], end_s: float) -> None:
        self.active: list[ActiveFault] = []
        self.withheld: list[str] = []
        self.evidence = Evidence()
        self._network = network
        self._schedule = schedule
        self._end_s = end_s
        self._random = Random(f"{network.seed}/selectors")
        self._steps: list[tuple[float, bool, ActiveFault]] = []
        self._began_s = 0.0
        self._changed = anyio.Event()

    async def run(self) -> None:
        """Inject and heal every fault at its time; return after the last."""
        self._began_s = anyio.current_time()
        self._plan(self._schedule)
        while self._steps:
            at_s, is_start, active = self._steps[0]
            if await self._wait_until(self._began_s + at_s):
                del self._steps[0]
                if is_start:
                    await self._begin(active)
                else:
                    await self._end(active)

    def replace(self, schedule: Iterable[Entry]) -> None:
        """Replace the faults that have not begun by the future ones of ``schedule``."""
        now_s = anyio.current_time() - self._began_s
        self._steps = [
            (at_s, is_start, active)
            for at_s, is_start, active in self._steps
            if active in self.active
        ]
        self._plan(entry for entry in schedule if entry.at_s > now_s)
        self._changed.set()
        self._changed = anyio.Event()

    async def heal(self) -> None:
        """End every fault but the permanent ones; damaged disks are rebuilt."""
        for active in list(self.active):
            if active.fault.spec.lasting:
                await self._end(active)
        self._network.heal()

    @abstractmethod
    async def _inject(self, active: ActiveFault) -> None:
        """Resolve a fault's targets and inject it. Raises UnknownTarget or UnsupportedFault."""

    @abstractmethod
    async def _heal(self, active: ActiveFault) -> None:
        """Heal a fault that has just left the active ones."""

    @abstractmethod
    def _lanes(self, target: str) -> Iterable[str]:
        """Return the lanes of a target in the recording."""

    async def _wait_until(self, time_s: float) -> bool:
        """Wait; return False if the schedule was replaced meanwhile."""
        changed = self._changed
        with anyio.CancelScope(deadline=time_s):
            await changed.wait()
        return not changed.is_set()

    def _plan(self, scheduled: Iterable[Entry]) -> None:
        for planned in scheduled:
            active = ActiveFault(planned, planned.fault)
            self._steps.append((planned.at_s, True, active))
            if active.fault.spec.lasting:
                self._steps.append((self._until_s(planned), False, active))
        self._steps.sort(key=lambda step: step[0])

    def _until_s(self, scheduled: Entry) -> float:
        return self._end_s if scheduled.until_s is None else min(scheduled.until_s, self._end_s)

    async def _begin(self, active: ActiveFault) -> None:
        """Inject a fault and record it, or add it to ``withheld`` if it cannot be injected.

        Only lasting and permanent faults stay in ``active``.
        """
        scheduled = active.scheduled
        network = self._network
        now_s = anyio.current_time()
        network.note(f"{scheduled.to_json()} True\n".encode())
        self.active.append(active)
        try:
            await self._inject(active)
        except (faults.UnknownTarget, faults.UnsupportedFault) as error:
            self.active.remove(active)
            self.withheld.append(f"{scheduled.at_s:.3f} s: {active.fault}: {error}")
            if network.recording is not None:
                text = f"withheld: {active.fault}: {error}"
                network.recording.event(network.steps, now_s, "faults", "note", text)
            return
        self.evidence.count(active.fault.name, (*active.targets, *active.peers))
        end_s: float | None = now_s
        if active.fault.spec.lasting:
            end_s = now_s + self._until_s(scheduled) - scheduled.at_s
        elif isinstance(active.fault, faults.Destroy):
            end_s = None
        else:
            self.active.remove(active)
        if network.recording is not None:
            names = (*active.targets, *active.peers)
            lanes = tuple(dict.fromkeys(lane for name in names for lane in self._lanes(name)))
            label = str(active.fault).partition(" ")[2]
            network.recording.window(lanes or ("faults",), now_s, end_s, active.fault.name, label)

    async def _end(self, active: ActiveFault) -> None:
        if active in self.active:
            self.active.remove(active)
            self._network.note(f"{active.scheduled.to_json()} False\n".encode())
            await self._heal(active)


async def damage_disk(disk: SimulatedDisk, fault: faults.Fault) -> None:
    """Corrupt or erase the disk of a member that has just been killed."""
    await anyio.sleep(POWER_OFF_S)
    if isinstance(fault, faults.DiskLoss):
        disk.lose()
    else:
        disk.damage()
