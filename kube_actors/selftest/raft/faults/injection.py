"""Raft's additions to the simulator's injector: its own operations, and the fault budget.

The budget withholds a fault that would destroy the last good copy. It decides when the fault is
due, since only then is it known who holds what.
"""

from random import Random
from typing import Final

from kube_actors import faults
from kube_actors._base.links import HEALTHY
from kube_actors.faults import Entry
from kube_actors.selftest.raft.faults.targets import targets_of
from kube_actors.selftest.raft.group import SimulatedGroup, uniform_latency
from kube_actors.simulation.protocol import (
    MEMBERSHIP,
    RESIDUAL,
    ActiveFault,
    Host,
    Injector,
)

_DAMAGING: Final = ("corrupt-log", "corrupt-write", "misdirected-write")


class RaftInjector(Injector):
    """Injects a schedule into a Raft group, and heals the group for the liveness check."""

    def __init__(self, group: SimulatedGroup, seed: int) -> None:
        super().__init__(group, targets_of(group.swarm), Random(f"{seed}/selectors"))
        self.group = group
        self._permanent: list[Entry] = []

    def plan(self, schedule: faults.Schedule) -> None:
        """Plan the faults; those that last through the liveness check wait for ``heal``."""
        for entry in schedule.entries:
            name, is_at_end = entry.fault.name, entry.at_s >= self.group.swarm.faults_s
            if name in RESIDUAL or (name == "destroy" and is_at_end):
                self._permanent.append(entry)
            elif name != "operations":
                self.schedule(entry)

    def on_missing_target(self, entry: Entry) -> None:
        """Withhold a fault of the leader while there is none: a sequence needs it on time."""
        self.evidence.withheld += 1

    def admit(self, active: ActiveFault) -> bool:
        """Narrow a fault to what the budget allows; return False if nothing is left of it."""
        group = self.group
        name = active.fault.name
        spend = self.group.budget.spend
        if name == "residual-cut":
            active.links = [link for link in active.links if spend(link[1], "deaf")]
            return bool(active.links)
        if name == "destroy" and group.healed:
            active.nodes = [node for node in active.nodes if spend(node, "dead")]
        elif group.healed:
            return name in RESIDUAL
        elif name in _DAMAGING:
            if name == "corrupt-log":
                active.nodes = [node for node in active.nodes if group.hosts[node].disk.records]
            active.nodes = [node for node in active.nodes if spend(node, "damaged")]
        elif name == "replace-member":
            active.nodes = [
                node for node in active.nodes if group.hosts[node].enabled and spend(node, "wiped")
            ]
        elif name in MEMBERSHIP or name in ("joint-change", "leave-joint"):
            return group.administrator.admits(active.fault, active.nodes)
        else:
            return True
        return bool(active.nodes)

    def record(self, active: ActiveFault) -> None:
        """Count a fault, and add it to the recording."""
        super().record(active)
        group = self.group
        fault = active.fault
        if group.recorder is not None:
            end_s: float | None = min(active.entry.end_s, group.swarm.faults_s)
            if fault.name in ("destroy", *RESIDUAL):
                end_s = None
            elif isinstance(fault, faults.MisdirectedWrite):
                end_s = group.now_s
            members = active.links[0] if len(active.links) == 1 else active.nodes
            group.recorder.fault(fault, members or group.hosts, end_s)

    def begin(self, active: ActiveFault) -> None:
        """Put a fault into effect; a joint change is one proposal for all its targets."""
        if isinstance(active.fault, faults.JointChange | faults.LeaveJoint):
            self.group.administrator.change_jointly(active.fault, active.nodes)
        else:
            super().begin(active)

    def apply_to_host(self, active: ActiveFault, host: Host) -> None:
        """Carry out the operations that only Raft has."""
        group = self.group
        administrator = self.group.administrator
        match active.fault:
            case faults.TransferLeader():
                administrator.call(group.leader(), lambda raft: raft.transfer_leadership(host.id))
            case faults.StartElection():
                administrator.call(host.id, lambda raft: raft.campaign())
            case faults.ForgetLeader():
                administrator.call(host.id, lambda raft: raft.forget_leader())
            case faults.ReportUnreachable():
                administrator.call(group.leader(), lambda raft: raft.report_unreachable(host.id))
            case faults.ReplaceMember():
                self.erase(host)
                group.retire(host)
            case _:
                super().apply_to_host(active, host)

    def change_membership(self, change: str, node: int) -> None:
        """Request a change through the administrator, which starts a spare member for it."""
        self.group.administrator.change_member(change, node)

    def heal(self) -> None:
        """End all faults at once, then apply those that last through the liveness check."""
        group = self.group
        (low_us, high_us) = self.group.swarm.delay_us
        group.healed = True
        group.network.baseline = HEALTHY
        group.network.latency_s = uniform_latency(low_us, min(high_us, low_us + 3_000))
        group.disk_s = uniform_latency(50, 1_000)
        destroyed = [active for active in group.active if isinstance(active.fault, faults.Destroy)]
        group.active = []
        for host in group.hosts.values():
            host.disk.corrupt_next_read = False
        group.update_links()
        group.update_nodes(group.hosts)
        for active in filter(self.admit, destroyed):
            self.begin(active)
        for entry in self._permanent:
            self.inject(entry)
