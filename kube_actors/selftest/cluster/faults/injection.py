"""Runs a fault schedule on a simulated cluster, through the cluster's own injector.

Only faults that damage stored data are injected here, because the cluster's injector never changes
a stored byte. The fault budget keeps a majority of masters alive with intact disks, so every
committed entry survives.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Final

from kube_actors import faults
from kube_actors.cluster import Cluster
from kube_actors.cluster.faults import FaultHandle, machine_of
from kube_actors.faults import Entry
from kube_actors.selftest.harness.administrator import Administrator
from kube_actors.selftest.harness.disk import SimulatedDisk
from kube_actors.selftest.harness.injector import (
    DAMAGING,
    ActiveFault,
    ScheduleInjector,
    damage_disk,
)
from kube_actors.selftest.harness.network_log import LoggedNetwork, lane_of

_STOPPING: Final = (faults.Crash, faults.Shutdown, faults.ClockReset, faults.TornWrite)


class ClusterInjector(ScheduleInjector):
    """Injects one schedule into one cluster, within the fault budget."""

    def __init__(
        self,
        cluster: Cluster,
        network: LoggedNetwork,
        disks: Mapping[int, SimulatedDisk],
        schedule: Iterable[Entry],
        end_s: float,
        administrator: Administrator,
    ) -> None:
        super().__init__(network, schedule, end_s)
        self._cluster = cluster
        self._faults = cluster.faults
        self._disks = disks
        self._administrator = administrator
        self._handles: dict[ActiveFault, list[FaultHandle]] = {}

    @property
    def dead(self) -> tuple[str, ...]:
        """The targets that never come back."""
        destroyed = (active for active in self.active if isinstance(active.fault, faults.Destroy))
        return tuple(name for active in destroyed for name in active.targets)

    @property
    def damaged(self) -> tuple[int, ...]:
        """The masters whose disks are damaged, or not yet rebuilt."""
        return tuple(number for number, disk in self._disks.items() if not disk.is_intact)

    def is_untouched(self, master: int) -> bool:
        """Return True if no active fault affects the master, so that it must serve requests.

        A crash is active for an instant, but its victim stays down for the supervisor's backoff.
        """
        running = self._cluster.system.ports
        if any(f"{part}/{master}" not in running for part in ("apiserver", "store")):
            return False
        names = (name for active in self.active for name in (*active.targets, *active.peers))
        return master not in self.damaged and f"master/{master}" not in map(machine_of, names)

    def has_majority(self, master: int) -> bool:
        """Return True if ``master`` and the masters not down or isolated form a majority."""
        down = {
            _master_number(name)
            for active in self.active
            if _is_out_of_reach(active)
            for name in active.targets
            if name.startswith(("master/", "store/"))
        }
        return 2 * len(down - {master}) < len(self._disks)

    async def _inject(self, active: ActiveFault) -> None:
        """Inject a fault, translating simulation-only faults into those of the cluster's injector.

        Destroy becomes a kill that is never healed, ClockReset a kill plus a clock skew, and
        Isolate a partition that also cuts off the clients.
        """
        fault = active.fault
        self._check_protocol(fault)
        if isinstance(fault, DAMAGING):
            await self._damage(active, fault)
            return
        if isinstance(fault, faults.Administer):
            active.groups = (self._select(fault, [f"store/{number}" for number in self._disks]),)
            for name in active.targets:
                self._administrator.begin(fault, _master_number(name))
            return
        if isinstance(fault, faults.Destroy):
            names = self._select(fault, self._faults.machines)
            self._check_fault_budget([name for name in names if name.startswith("master/")])
            fault = faults.Kill(names)
        elif isinstance(fault, faults.ClockReset):
            fault = faults.Kill(fault.targets)
        elif isinstance(fault, faults.Isolate):
            fault = faults.Partition(",".join(fault.targets))
        handle = self._faults.inject(fault)
        active.groups = handle.groups
        active.peers = handle.peers
        self._handles[active] = [handle]
        if isinstance(active.fault, faults.Isolate):
            self._handles[active].append(self._faults.partition(active.targets, "client"))
        elif isinstance(active.fault, faults.ClockReset):
            for name in active.targets:
                if name in self._faults.machines:
                    self._faults.clock_skew(name, active.fault.offset_s)

    async def _heal(self, active: ActiveFault) -> None:
        for handle in self._handles.pop(active, ()):
            handle.heal()
        if isinstance(active.fault, DAMAGING):
            for master in map(_master_number, active.targets):
                if self._disks[master].is_damaged:
                    self._rebuild(master)

    def _select(self, fault: faults.TargetedFault, names: Iterable[str]) -> tuple[str, ...]:
        """Return the ``names`` that the fault's selectors match, given the store's leader."""
        leader = self._faults.leader()
        targets = []
        for name in names:
            role = ""
            if leader and name.startswith(("master/", "store/")):
                role = "leader" if _master_number(name) == leader else "follower"
            targets.append(faults.Target(name, role=role))
        return faults.select(fault.targets, targets, self._random)

    def _check_protocol(self, fault: faults.Fault) -> None:
        """Raise UnsupportedFault for a fault that the store's protocol need not survive."""
        protocol, monitor = self._cluster.protocol, self._cluster.monitor
        if not (protocol and monitor):
            return
        if isinstance(fault, (*DAMAGING, faults.Administer)):
            raise faults.UnsupportedFault(f"a store on {protocol.name} cannot replace a member")
        if {fault.name, fault.spec.group} & {*protocol.node.excluded_faults}:
            raise faults.UnsupportedFault(f"it is among the excluded_faults of {protocol.name}")
        if protocol.node.recovers or not (
            isinstance(fault, faults.TargetedFault) and _stops(fault)
        ):
            return
        stopping = (active for active in self.active if _stops(active.fault))
        names = {*fault.targets, *(name for active in stopping for name in active.targets)}
        spared = [n for n in monitor.current if not {f"master/{n}", f"store/{n}"} & names]
        if 2 * len(spared) <= len(self._disks):
            raise faults.UnsupportedFault(f"{protocol.name} needs a majority to keep running")

    def _check_fault_budget(self, names: Iterable[str]) -> None:
        """Raise UnsupportedFault unless a majority keeps its data without these masters."""
        lost_members = [f"store/{number}" for number in self.damaged]
        lost_members += [name for name in self.dead if name.startswith("master/")]
        newly_lost = set(map(_master_number, names))
        if newly_lost and len(lost_members) + len(newly_lost) > (len(self._disks) - 1) // 2:
            detail = f" ({', '.join(lost_members)} already lost)" if lost_members else ""
            raise faults.UnsupportedFault(f"a majority must keep its data{detail}")

    async def _damage(self, active: ActiveFault, fault: faults.TargetedFault) -> None:
        """Corrupt or erase the targets' disks, killing each master for the duration.

        A misdirected write needs no kill: it only arms the disk. Raises UnsupportedFault unless a
        majority keeps its data.
        """
        members = [f"{kind}/{number}" for kind in ("master", "store") for number in self._disks]
        names = self._select(fault, members)
        self._check_fault_budget(names)
        active.groups = (names,)
        for master in dict.fromkeys(map(_master_number, names)):
            if isinstance(fault, faults.MisdirectedWrite):
                self._disks[master].misdirect_next = True
            else:
                with self._faults.kill(f"master/{master}"):
                    await damage_disk(self._disks[master], fault)

    def _rebuild(self, master: int) -> None:
        """Rebuild a store member, and renew the kills that rebuilding it ends.

        It marks the disk as ``store rebuild DIRECTORY`` does. ``Cluster.rebuild_store`` would hold
        up the schedule, and be refused while other faults are active.
        """
        targets_before = [
            (handles, handle, handle.remaining)
            for handles in self._handles.values()
            for handle in handles
        ]
        disk = self._disks[master]
        identity = disk.load()
        self._faults.kill(f"master/{master}")
        disk.keep(identity.marked_for_rebuild(identity.member or master))
        self._faults.disk_replaced(master)
        self._faults.revive(f"master/{master}")
        for handles, handle, names in targets_before:
            for name in names:
                if name in handle.remaining:
                    continue
                with suppress(faults.UnknownTarget, faults.UnsupportedFault):
                    handles.append(self._faults.kill(name))

    def _lanes(self, target: str) -> Iterable[str]:
        machine = self._faults.machines.get(target)
        return map(lane_of, machine.parts() if machine else (target,))


def _is_out_of_reach(active: ActiveFault) -> bool:
    fault, effect = active.fault, active.fault.effect()
    if isinstance(fault, faults.Partition):
        return len(active.groups) == 1 and not fault.one_way
    return effect.down or effect.paused or isinstance(fault, faults.Isolate | faults.ClockReset)


def _stops(fault: faults.Fault) -> bool:
    return fault.effect().down or fault.effect().disk_errno != 0 or isinstance(fault, _STOPPING)


def _master_number(target: str) -> int:
    return int(target.partition("/")[2])
