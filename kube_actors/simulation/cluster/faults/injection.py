"""The injector of the cluster simulation: plays a fault schedule on a running cluster.

Faults may overlap on one link: when one ends, the others are applied again. A fault on a target
that is already down has no effect.
"""

from collections.abc import Mapping

import anyio

from kube_actors.actor import Address
from kube_actors.cluster import Cluster, UnknownTarget
from kube_actors.controllers import ControllersConfig, controllers
from kube_actors.simulation.cluster.faults import damage as cluster_damage
from kube_actors.simulation.cluster.faults.clocks import MachineClocks
from kube_actors.simulation.cluster.faults.damage import Damage
from kube_actors.simulation.cluster.faults.generator import Shape
from kube_actors.simulation.harness import (
    LoggedNetwork,
    SchedulePlayer,
    SimulatedDisk,
    lane_of,
)
from kube_actors.simulation.schedule import Fault, FaultSchedule

_CONFIG = ControllersConfig(master=1, apiservers=(Address("apiserver/1"),))
CONTROLLERS = tuple(controller.name for controller in controllers(_CONFIG))
_POWER = ("kill", "clock-ahead", "clock-behind")


class ClusterInjector(SchedulePlayer):
    """Injects one schedule into one cluster, within the fault budget."""

    def __init__(
        self,
        cluster: Cluster,
        network: LoggedNetwork,
        disks: Mapping[int, SimulatedDisk],
        clocks: MachineClocks,
        schedule: FaultSchedule,
        shape: Shape,
    ) -> None:
        super().__init__(network, schedule)
        self._cluster = cluster
        self._disks = disks
        self._clocks = clocks
        self._shape = shape
        self.damage = Damage(cluster, disks)
        self.dead: tuple[str, ...] = ()

    async def calm(self) -> None:
        """End every fault but the permanent ones; damaged disks are rebuilt."""
        await super().calm()
        self._network.heal()

    # What is down, for those who judge.

    def is_reachable(self, master: int) -> bool:
        """Return True if clients reach the master's apiserver, and it reaches its store member."""
        return self._is_up(f"master/{master}", f"apiserver/{master}", f"store/{master}")

    def _is_up(self, machine: str, *parts: str) -> bool:
        struck = (*_POWER, "pause", "isolate")
        return machine not in self.dead and not any(
            fault.verb in struck and fault.targets[0] in (machine, *parts) for fault in self._active
        )

    def is_untouched(self, master: int) -> bool:
        """Return True if no active fault affects the master, so that it must serve requests."""
        parts = dict.fromkeys((f"master/{master}", *self._group(f"master/{master}")))
        return (
            self.is_reachable(master)
            and master not in self.damage.hurt
            and not any(name in parts for fault in self._active for name in fault.targets)
        )

    def has_majority(self, master: int) -> bool:
        """Return True if no active fault keeps the master's store member from a majority."""
        masters = range(1, self._shape.masters + 1)
        down = [n for n in masters if n != master and not self._is_up(f"master/{n}", f"store/{n}")]
        return 2 * (self._shape.masters - len(down)) > self._shape.masters

    # One fault.

    async def _begin(self, fault: Fault) -> None:
        if not self._is_allowed(fault):
            self._withhold(fault)
            return
        self._started(fault)
        if fault.until_s is not None:
            self._active.append(fault)
        target = fault.targets[0]
        if fault.verb in (*_POWER, "crash", "dead"):
            self._strike("crash" if fault.verb == "crash" else "kill", target)
        elif fault.verb == "pause":
            self._strike("pause", target)
        elif fault.verb in cluster_damage.VERBS:
            await self.damage.begin(fault.verb, _master(target))
            self._keep_down(target)
        elif fault.verb.startswith("disk-"):
            self._disk_begins(fault, self._disks[_master(target)])
        elif fault.verb == "clock-drift":
            self._clocks.of(target).run_at(fault.amount)
        else:
            self._set_links(fault, True)
        if fault.verb in ("clock-ahead", "clock-behind"):
            amount_s = fault.amount if fault.verb == "clock-ahead" else -fault.amount
            self._clocks.of(target).step(amount_s)
        if fault.verb == "dead":
            self.dead = (*self.dead, target)

    def _is_allowed(self, fault: Fault) -> bool:
        target = fault.targets[0]
        if fault.verb in cluster_damage.VERBS:
            return self.damage.allows(self.dead)
        if fault.verb == "dead" and target.startswith("master/"):
            return self.damage.allows(self.dead)
        return True

    def _withhold(self, fault: Fault) -> None:
        network = self._network
        network.note(f"withheld {fault.to_json()}\n".encode())
        spent = [f"store/{number}" for number in self.damage.hurt]
        spent += [name for name in self.dead if name.startswith("master/")]
        text = f"{fault.verb} {fault.targets[0]}, for the group has spared {', '.join(spent)}"
        self.withheld.append(f"{fault.at_s:.3f} s: {text}")
        if network.recording is not None:
            now_s, lane = anyio.current_time(), lane_of(self._group(fault.targets[0])[0])
            network.recording.event(network.steps, now_s, lane, "note", f"withheld: {text}")

    async def _end(self, fault: Fault) -> None:
        target = fault.targets[0]
        if fault.verb in _POWER:
            if target not in self.dead and not self._is_off(target):
                self._strike("revive", target)
        elif fault.verb == "pause":
            if not self._still("pause", target):
                self._strike("resume", target)
        elif fault.verb in cluster_damage.VERBS:
            await self.damage.rebuild(_master(target))
            self._keep_down(target)
        elif fault.verb.startswith("disk-"):
            self._disk_ends(fault, self._disks[_master(target)])
        elif fault.verb == "clock-drift":
            if not self._still("clock-drift", target):
                self._clocks.of(target).run_at(1.0)
        else:
            self._heal_links(fault)

    def _keep_down(self, disk: str) -> None:
        """Switch off again what a rebuilding or a loss switched on too early."""
        machine = f"master/{_master(disk)}"
        for target in (machine, disk):
            if target in self.dead or self._is_off(target):
                self._strike("kill", target)

    def _is_off(self, target: str) -> bool:
        return any(self._still(verb, target) for verb in _POWER)

    def _strike(self, verb: str, target: str) -> None:
        try:
            getattr(self._cluster.faults, verb)(target)
        except UnknownTarget:
            self._network.note(f"{verb} {target}: down already\n".encode())

    def _ends(self, fault: Fault) -> tuple[tuple[str, ...], tuple[str, ...]]:
        first = self._group(fault.targets[0])
        if fault.verb != "isolate":
            return first, self._group(fault.targets[1])
        everyone = (address for machine in self._shape.machines for address in self._group(machine))
        return first, (*(address for address in everyone if address not in first), "client")

    def _group(self, target: str) -> tuple[str, ...]:
        """Every address that a target stands for, also of actors that do not live now."""
        head, _, name = target.partition("/")
        if head == "node":
            return (f"kubelet/{name}", f"proxy/{name}")
        parts = tuple(f"controller/{controller}/{name}" for controller in CONTROLLERS)
        if head == "master":
            own = tuple(f"{p}/{name}" for p in ("store", "apiserver", "controllers", "scheduler"))
            return (*own, *parts)
        return (target, *parts) if head == "controllers" else (target,)

    def _window(self, fault: Fault) -> tuple[tuple[str, ...], str]:
        lanes = [lane_of(each) for target in fault.targets for each in self._group(target)]
        label = " ".join((*fault.targets, f"{fault.amount:g}" if fault.amount else ""))
        return tuple(dict.fromkeys(lanes)), label.strip()


def _master(target: str) -> int:
    return int(target.partition("/")[2])
