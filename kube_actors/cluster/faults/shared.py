"""Fault injection in a multi-process cluster: the injector that each process runs.

Every process holds a copy of the set of active faults, and derives the state of its own actors,
links, disk, clock and pods from it. Each process reports its possible fault targets in an
``Inventory``, and a master selects among them. Fault rules for API requests are not copied: they
stay with the master that received them.
"""

import json
from collections.abc import Callable, Iterable, Mapping
from itertools import count
from typing import Any, Final, cast

import anyio
from attrs import evolve, field

from kube_actors.actor import MemoryNetwork, Supervisor, message
from kube_actors.apiserver.faults import FaultRuleSet
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.machines import Machine, cached, machine_of
from kube_actors.cluster.faults.methods import Faults
from kube_actors.cluster.faults.operations import OPERATIONS
from kube_actors.faults import ApiRule, ContainerFault, Fault, TornWrite, fault_from_data

RULE_IDS: Final = 1_000_001
"""API rules are numbered from here, so that they never take the id of a shared fault."""


@message("faults.record")
class FaultRecord:
    """An active fault, as it is sent to other processes.

    ``fault`` is its JSON, and ``token`` an ID that is unique across restarts.
    """

    token: str = field(repr=False)
    id: int
    fault: str
    groups: tuple[tuple[str, ...], ...]
    peers: tuple[str, ...]
    remaining: tuple[str, ...]
    age_s: float
    for_s: float | None


@message("faults.set")
class FaultSet:
    """The active faults, and the momentary ones to carry out once.

    ``version`` is 0 if no master knows of any fault. ``pods`` is JSON: the pods that the momentary
    faults hit, by target name.
    """

    version: int
    next_id: int
    active: tuple[FaultRecord, ...]
    momentary: tuple[FaultRecord, ...] = ()
    pods: str = "{}"


@message("faults.inventory")
class Inventory:
    """A process's report of the actors and containers that faults can hit, and of its faults.

    Attributes:
        supervised: The addresses of its supervised actors, including the machine itself.
        running: The subset of ``supervised`` that runs.
        containers: The pod UID and name of each running container that was asked about.
        intact: True if it runs a store member whose log is intact.
        torn: The tokens of the torn writes that have happened on its disk.
    """

    machine: str
    supervised: tuple[str, ...]
    running: tuple[str, ...]
    uses_cri: bool
    containers: tuple[tuple[str, str], ...]
    intact: bool
    torn: tuple[str, ...]
    faults: FaultSet


class SharedFaults(Faults):
    """The fault injector of one process in a cluster of several; ``own`` is its master or node.

    Other code exchanges the active faults with the other processes.
    """

    def __init__(
        self, root: Supervisor, network: MemoryNetwork, api: FaultRuleSet, own: Machine
    ) -> None:
        super().__init__(root, network, api)
        self.own = self.machines[own.name] = own
        self.masters: Callable[[], Iterable[int]] = tuple
        """Returns the numbers of all masters, including those that are not connected."""
        self.version = 0
        self._next_id = 1
        self._rule_ids = count(RULE_IDS)
        self._others: dict[str, Inventory] = {}
        self._handles: dict[str, FaultHandle] = {}
        self._unsent: list[FaultRecord] = []
        self._unsent_pods: dict[str, object] = {}
        self._adopting: FaultRecord | None = None

    def pods_by_node(self) -> dict[str, list[str]]:
        """Return the UIDs of each node's pods, as this master's watch cache has them."""
        found: dict[str, list[str]] = {}
        for pod in (entry.decode() for entry in cached(self.machines, "pods")):
            found.setdefault(pod["spec"].get("nodeName", ""), []).append(pod["metadata"]["uid"])
        return found

    def inventory(self, pods: Iterable[str]) -> Inventory:
        """Report this process's possible fault targets and its active faults, for a master.

        Running containers are listed only for the pods whose UIDs are in ``pods``.
        """
        own, disk = self.own, self.disks.state_of(self.own.name)
        names = tuple(filter(super()._is_supervised, super().targets()))
        torn = (
            token
            for token, handle in self._handles.items()
            if isinstance(handle.fault, TornWrite) and disk and handle not in disk.handles
        )
        return Inventory(
            own.name,
            names,
            tuple(filter(self._processes.is_running, names)),
            own.uses_cri,
            tuple((uid, name) for uid in pods for name in self._pods.running(own, uid)),
            disk is not None and disk.is_intact,
            tuple(torn),
            self.copy(),
        )

    def learn(self, others: Mapping[str, Inventory]) -> None:
        """Record the fault targets that the other processes reported, keyed by machine name.

        If another master has a newer set of active faults, this process adopts it.
        """
        self._others = others = {name: _own_part(name, each) for name, each in others.items()}
        self.machines.clear()
        self.machines[self.own.name] = self.own
        self._pods.elsewhere = {}
        for name, other in others.items():
            self.machines[name] = Machine(name, uses_cri=other.uses_cri)
            for uid, container in other.containers:
                self._pods.elsewhere.setdefault(uid, []).append(container)
        # Only masters are believed: a node's key must not be enough to inject a fault.
        masters = {name: other for name, other in others.items() if name.startswith("master/")}
        for other in masters.values():
            if other.faults.version > self.version:
                self.adopt(other.faults)
        for name, other in masters.items():
            for handle in filter(None, map(self._handles.get, other.torn)):
                handle.discard(name, name.replace("master", "store"))

    def copy(self) -> FaultSet:
        """Return the set of active faults as a message for other processes."""
        records = (_record(token, each) for token, each in self._handles.items() if each.active)
        return FaultSet(self.version, self._next_id, tuple(records))

    def commit(self) -> FaultSet:
        """Increase the fault set's version, and return the set to send to the other processes.

        It includes the one-off faults, such as crashes, injected here since the last call.
        """
        # By the clock, so that versions still grow after every master has restarted.
        self.version = max(self.version + 1, int(self._system.clock.now() * 1000))
        momentary, self._unsent = tuple(self._unsent), []
        pods, self._unsent_pods = json.dumps(self._unsent_pods), {}
        return FaultSet(self.version, self._next_id, self.copy().active, momentary, pods)

    def adopt(self, faults: FaultSet) -> None:
        """Inject and heal faults so that this process matches a fault set that it received.

        The active faults of an outdated set are ignored. Its one-off faults are still carried out.
        """
        if faults.version >= self.version or not (faults.version or self._is_master):
            self.version, self._next_id = faults.version, faults.next_id
            records = {record.token: record for record in faults.active}
            for token in [token for token in self._handles if token not in records]:
                self._handles.pop(token).heal()
            for record in records.values():
                self._follow(record)
        self._pods.known = json.loads(faults.pods)
        for record in faults.momentary:
            self._begin_copy(record)
        self._pods.known.clear()

    @property
    def _is_master(self) -> bool:
        return self.own.name.startswith("master/")

    def _follow(self, record: FaultRecord) -> None:
        if (handle := self._handles.get(record.token)) is None:
            handle = self._begin_copy(record)
            if record.for_s is not None:
                self._expire(handle, max(record.for_s - record.age_s, 0))
            handle.began_s, handle.for_s = handle.began_s - record.age_s, record.for_s
        remaining = record.remaining
        if isinstance(handle.fault, TornWrite):
            remaining = tuple(name for name in remaining if name in handle.remaining)
        # Each node adds the later pods that a pod fault hits by itself.
        if handle.active and handle.fault.spec.group != "pod" and remaining != handle.remaining:
            handle.remaining = remaining
            self._apply_group(handle.fault.spec.group)

    def _begin_copy(self, record: FaultRecord) -> FaultHandle:
        self._adopting = record
        try:
            fault = fault_from_data(json.loads(record.fault))
            return self._begin(fault, record.groups, record.peers, record.for_s)
        finally:
            self._adopting = None

    # What differs from a cluster in one process.

    def _new_handle(
        self,
        fault: Fault,
        groups: tuple[tuple[str, ...], ...],
        peers: tuple[str, ...],
        for_s: float | None,
    ) -> FaultHandle:
        if isinstance(fault, ApiRule):
            return FaultHandle(next(self._rule_ids), fault, groups, peers, for_s, self._end)
        copied = self._adopting
        number = copied.id if copied else self._next_id
        handle = FaultHandle(number, fault, groups, peers, for_s, self._end)
        handle.is_counted = False
        if copied:
            token, handle.remaining = copied.token, copied.remaining
        else:
            token, self._next_id = f"{self._system.seed}/{number}", number + 1
        if fault.spec.lasting:
            self._handles[token] = handle
        elif not copied and not isinstance(fault, OPERATIONS):
            self._unsent.append(_record(token, handle))
            if isinstance(fault, ContainerFault):
                self._unsent_pods |= {
                    name: _outline(self._pods.known[name]) for name in handle.targets
                }
        return handle

    def _start_operation(self, handle: FaultHandle) -> None:
        if self._adopting is None:  # Only the master that was asked sends the requests.
            super()._start_operation(handle)

    def targets(self) -> list[str]:
        """Return the names of the machines and supervised actors of all processes."""
        remote = (name for other in self._others.values() for name in other.supervised)
        return sorted({*super().targets(), *remote})

    def _addresses(self) -> Iterable[str]:
        # Not the ports of this process: a glob must not cut the links that carry the faults.
        return ()

    def _is_supervised(self, name: str) -> bool:
        return super()._is_supervised(name) or any(
            name in other.supervised for other in self._others.values()
        )

    def _is_running(self, name: str) -> bool:
        return super()._is_running(name) or any(
            name in other.running for other in self._others.values()
        )

    def _can_shut_down(self, name: str) -> bool:
        return name.startswith("node/") and self._is_running(name)

    def _intact_logs(self) -> dict[str, bool]:
        # A master that does not respond still counts towards the majority.
        logs = dict.fromkeys((f"master/{number}" for number in self.masters()), False)
        logs |= {name: other.intact for name, other in self._others.items() if name in logs}
        return logs | super()._intact_logs()


def _own_part(machine: str, inventory: Inventory) -> Inventory:
    """Drop what a node reports about the actors of other machines."""
    if machine.startswith("master/"):
        return inventory
    supervised, running = (
        tuple(name for name in names if machine_of(name) == machine)
        for names in (inventory.supervised, inventory.running)
    )
    claimed: Any = inventory  # mypy does not see the attrs class behind ``message``.
    return cast(Inventory, evolve(claimed, supervised=supervised, running=running))


def _record(token: str, handle: FaultHandle) -> FaultRecord:
    fault, age_s = json.dumps(handle.fault.to_data()), anyio.current_time() - handle.began_s
    return FaultRecord(
        token, handle.id, fault, handle.groups, handle.peers, handle.remaining, age_s, handle.for_s
    )


def _outline(pod: Mapping[str, Mapping[str, object]]) -> object:
    """Return only what ending a pod's containers needs; every node receives it."""
    uid, node = pod["metadata"]["uid"], pod["spec"]["nodeName"]
    return {"metadata": {"uid": uid}, "spec": {"nodeName": node}}
