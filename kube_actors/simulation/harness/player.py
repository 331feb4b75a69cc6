"""Base class of the store's and the cluster's injectors: plays a schedule on virtual time."""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence

import anyio

from kube_actors.simulation.harness.disk import SimulatedDisk
from kube_actors.simulation.harness.links import CUTS, ONE_WAY_VERBS, TWO_WAY_VERBS, link_settings
from kube_actors.simulation.harness.network_log import LoggedNetwork
from kube_actors.simulation.schedule import Fault, FaultSchedule


class SchedulePlayer(ABC):
    """Begins and ends each fault at its time, counted from ``play``, and tracks the active ones.

    ``withheld`` lists the faults that the fault budget did not allow.
    """

    def __init__(self, network: LoggedNetwork, schedule: FaultSchedule) -> None:
        self.withheld: list[str] = []
        self._network = network
        self._schedule = schedule
        self._active: list[Fault] = []
        self._permanent: list[Fault] = []
        self._moments: list[tuple[float, bool, Fault]] = []
        self._began_s = 0.0
        self._changed = anyio.Event()

    @property
    def in_force(self) -> tuple[Fault, ...]:
        """The faults that have begun and not ended, including those that never end."""
        return (*self._permanent, *self._active)

    async def play(self) -> None:
        """Begin and end every fault at its time; return after the last."""
        self._began_s = anyio.current_time()
        self._plan(self._schedule.faults)
        while self._moments:
            at_s, begins, fault = self._moments[0]
            if await self._wait_until(self._began_s + at_s):
                del self._moments[0]
                await (self._begin(fault) if begins else self._finish(fault))

    def replace(self, schedule: FaultSchedule) -> None:
        """Replace the faults that have not begun by the future ones of ``schedule``."""
        now_s = anyio.current_time() - self._began_s
        self._moments = [each for each in self._moments if not each[1] and each[2] in self._active]
        self._plan(fault for fault in schedule.faults if fault.at_s > now_s)
        self._changed.set()
        self._changed = anyio.Event()

    async def calm(self) -> None:
        """End every fault but the permanent ones; damaged disks are rebuilt."""
        for fault in list(self._active):
            await self._finish(fault)

    @abstractmethod
    async def _begin(self, fault: Fault) -> None:
        """Inject a fault, or withhold it."""

    @abstractmethod
    async def _end(self, fault: Fault) -> None:
        """Heal a fault that has just left the active ones."""

    @abstractmethod
    def _window(self, fault: Fault) -> tuple[tuple[str, ...], str]:
        """Return the lanes and the label of a fault in the recording."""

    @abstractmethod
    def _ends(self, fault: Fault) -> tuple[Sequence[str], Sequence[str]]:
        """Return the addresses at the two ends of the links that a fault affects."""

    async def _wait_until(self, time_s: float) -> bool:
        """Wait; return False if the schedule was replaced meanwhile."""
        changed = self._changed
        with anyio.CancelScope(deadline=time_s):
            await changed.wait()
        return not changed.is_set()

    def _plan(self, faults: Iterable[Fault]) -> None:
        for fault in faults:
            self._moments.append((fault.at_s, True, fault))
            if fault.until_s is not None:
                self._moments.append((fault.until_s, False, fault))
        self._moments.sort(key=lambda moment: moment[0])

    def _started(self, fault: Fault) -> None:
        """Add a fault to the digest and the recording."""
        self._network.note(f"{fault.to_json()} True\n".encode())
        if fault.verb == "dead":
            self._permanent.append(fault)
        if (recording := self._network.recording) is not None:
            now_s = anyio.current_time()
            end_s = None if fault.until_s is None else now_s + fault.until_s - fault.at_s
            lanes, label = self._window(fault)
            recording.window(
                lanes, now_s, now_s if fault.verb == "crash" else end_s, fault.verb, label
            )

    async def _finish(self, fault: Fault) -> None:
        if fault in self._active:
            self._active.remove(fault)
            self._network.note(f"{fault.to_json()} False\n".encode())
            await self._end(fault)

    def _still(self, verb: str, target: str) -> bool:
        return any(fault.verb == verb and target in fault.targets for fault in self._active)

    def _set_links(self, fault: Fault, on: bool) -> None:
        """Apply a link fault or remove it. A one-way fault must be among the active ones."""
        network, (first, second) = self._network, self._ends(fault)
        if fault.verb in ONE_WAY_VERBS:
            network.set_fault(first, second, **link_settings(self._active, fault.targets))
        elif fault.verb in CUTS:
            (network.partition if on else network.repair)(first, second, both=fault.verb != "cut")
        else:
            for source, target in ((first, second), (second, first)):
                if not on:
                    network.set_fault(source, target)
                elif fault.verb == "delay":
                    network.set_fault(source, target, delay_s=(0.0, fault.amount))
                else:
                    verb = "drop" if fault.verb == "lossy-clients" else fault.verb
                    network.set_fault(source, target, **{verb: fault.amount})

    def _heal_links(self, fault: Fault) -> None:
        """Remove a link fault, and apply the active ones again because they may overlap it."""
        self._set_links(fault, False)
        # Each change makes the network recompute every link, so skip those that cannot overlap.
        verbs = [*TWO_WAY_VERBS, "lossy-clients"]
        if fault.verb not in ONE_WAY_VERBS:
            verbs += CUTS if fault.verb in CUTS else (*CUTS, *ONE_WAY_VERBS)
        for other in self._active:
            if other.verb in verbs:
                self._set_links(other, True)

    def _disk_begins(self, fault: Fault, disk: SimulatedDisk) -> None:
        if fault.verb == "disk-slow":
            disk.sync_s = fault.amount
        elif fault.verb == "disk-full":
            disk.full = True
        else:
            disk.fail_syncs()

    def _disk_ends(self, fault: Fault, disk: SimulatedDisk) -> None:
        if self._still(fault.verb, fault.targets[0]):
            return
        if fault.verb == "disk-slow":
            disk.sync_s = disk.usual_sync_s
        elif fault.verb == "disk-full":
            disk.full = False
        else:
            disk.repair()
