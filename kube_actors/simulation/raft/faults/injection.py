"""The injector of the Raft simulation: applies a schedule to members, links and disks.

Faults that overlap add up. The fault budget withholds a fault that would destroy the last good
copy. It decides when the fault is due, since only then is it known who holds what.
"""

import math
from collections.abc import Iterable, Sequence
from random import Random
from typing import Final, TypeVar

from attrs import Factory, define

from kube_actors import faults
from kube_actors.simulation.evidence import Evidence
from kube_actors.simulation.raft.faults.targets import resolve
from kube_actors.simulation.raft.group import SimulatedGroup
from kube_actors.simulation.raft.member import SimulatedMember
from kube_actors.simulation.raft.network import Link
from kube_actors.simulation.raft.recorder import Recorder
from kube_actors.simulation.schedule import CatalogueFault

F = TypeVar("F", bound=faults.Fault)

RESTART_S: Final = 0.01
"""Seconds until a crashed member restarts, since this simulation has no supervisor."""

_RESIDUAL: Final = (faults.ResidualCut, faults.ResidualDelay, faults.ResidualLatency)
_FAILING: Final = (faults.DiskFailure, faults.DiskFull, faults.FsyncFailure)


@define(eq=False)
class Injection:
    """A scheduled fault and, once it has begun, the members and links that it hit."""

    scheduled: CatalogueFault
    members: list[int] = Factory(list)
    links: list[Link] = Factory(list)

    @property
    def fault(self) -> faults.Fault:
        """The fault itself."""
        return self.scheduled.fault


class Injector:
    """Begins and ends the faults of one run. ``active`` has those that are in force."""

    def __init__(
        self,
        group: SimulatedGroup,
        schedule: Sequence[CatalogueFault],
        seed: int,
        recorder: Recorder | None,
    ) -> None:
        self.group = group
        self.active: list[Injection] = []
        self.evidence = Evidence()
        self._schedule, self._recorder = schedule, recorder
        self._permanent: list[Injection] = []
        self._random = Random(f"{seed}/selectors")

    def plan(self) -> None:
        """Put every fault of the schedule on the heap."""
        events, end_s = self.group.events, self.group.swarm.faults_s
        for scheduled in self._schedule:
            injection, fault = Injection(scheduled), scheduled.fault
            if isinstance(fault, (faults.Destroy, *_RESIDUAL)):
                self._permanent.append(injection)
                if isinstance(fault, _RESIDUAL) or scheduled.at_s >= end_s:
                    continue
            if not isinstance(fault, faults.Operations):
                events.after(_us(scheduled.at_s), self._begin, injection)
            if scheduled.until_s is not None:
                events.after(_us(min(scheduled.until_s, end_s)), self._end, injection)

    def _begin(self, injection: Injection, _: None) -> None:
        group, fault = self.group, injection.fault
        if group.healed or not self._resolve(injection):
            return
        until_s, withheld = injection.scheduled.until_s or group.swarm.faults_s, self._withheld()
        lasts = fault.spec.lasting and not isinstance(fault, faults.MisdirectedWrite)
        if lasts or isinstance(fault, faults.Destroy):
            self.active.append(injection)
        try:
            if isinstance(fault, faults.Partition):
                group.network.cut(injection.links)
            elif isinstance(fault, faults.JointChange | faults.LeaveJoint):
                group.administrator.ask(fault, tuple(injection.members))
            elif not injection.links:
                for number in injection.members:
                    self._stop_or_damage(fault, group.members[number], _us(until_s))
                    self._operate(fault, group.members[number])
            self._derive(injection)
        finally:  # The fault may violate an invariant at once, and must then be in the recording.
            if self._withheld() > withheld:
                self.evidence.withheld += 1
            elif isinstance(fault, faults.Destroy):
                self._record(injection, None)
            else:
                self._record(injection, until_s if lasts else group.events.now_s)

    def _end(self, injection: Injection, _: None) -> None:
        if injection in self.active:
            self.active.remove(injection)
            if isinstance(injection.fault, faults.Partition):
                self.group.network.heal(injection.links)
            self._derive(injection)

    def _resolve(self, injection: Injection) -> bool:
        """Find the fault's targets; return False if it has none now, as without a leader."""
        leader = self.group.administrator.leader()
        try:
            injection.members, injection.links = resolve(
                injection.fault, self.group.swarm, leader.id if leader else 0, self._random
            )
        except (faults.UnknownTarget, faults.UnsupportedFault):
            self.evidence.withheld += 1
            return False
        return True

    def _withheld(self) -> int:
        return sum(count for count, _ in self.group.budget.withheld.values())

    def _record(self, injection: Injection, end_s: float | None) -> None:
        members = injection.members or list(self.group.members)
        if len(injection.links) == 1:
            members = list(injection.links[0])
        self.evidence.count(injection.fault.name, [f"store/{number}" for number in members])
        if self._recorder is not None:
            self._recorder.fault(injection.fault, members, end_s)

    # -- state that follows from the active faults ---------------------------------------

    def _on(self, kind: type[F], target: int | Link | None = None) -> list[F]:
        """Return the active faults of one kind on a member or a link, or anywhere."""
        return [
            active.fault
            for active in self.active
            if isinstance(active.fault, kind)
            and (target is None or target in active.members or target in active.links)
        ]

    def _derive(self, changed: Injection) -> None:
        network = self.group.network
        match changed.fault:
            case faults.Hold():
                for link in changed.links:
                    (network.hold if self._on(faults.Hold, link) else network.release)(link)
            case faults.Delay():
                for link in changed.links:
                    network.clogs.pop(link, None)
                    if delays := self._on(faults.Delay, link):
                        network.clogs[link] = _us(sum(fault.delay_s for fault in delays))
            case faults.Loss():
                losses = self._on(faults.Loss)
                network.loss = _any_of(losses) if losses else self.group.swarm.loss
            case faults.SnapshotLoss():
                network.lose_snapshots = _any_of(self._on(faults.SnapshotLoss))
            case faults.Jitter():
                network.reorder_us = _us(sum(fault.delay_s for fault in self._on(faults.Jitter)))
            case _:
                for number in changed.members:
                    self._derive_member(changed.fault, self.group.members[number])
        network.settle()

    def _derive_member(self, changed: faults.Fault, member: SimulatedMember) -> None:
        number, disk = member.id, member.disk
        match changed:
            case faults.Pause() if not self._on(faults.Pause, number):
                self.group.resume(member)
            case faults.CrashInWrite() if not self._on(faults.CrashInWrite, number):
                member.crash_in_write, member.tears = 0.0, False
            case faults.DiskSlow():
                disk.slow_us = _us(sum(slow.delay_s for slow in self._on(faults.DiskSlow, number)))
            case faults.DiskFailure() | faults.DiskFull() | faults.FsyncFailure():
                latest = reversed(self._on(faults.Fault, number))
                disk.failing = next((f.name for f in latest if isinstance(f, _FAILING)), "")
            case faults.InboxLimit():
                limits = self._on(faults.InboxLimit, number)
                member.narrow = min((limit.capacity for limit in limits), default=None)
            case faults.ClockDrift():
                rate = math.prod(drift.rate for drift in self._on(faults.ClockDrift, number))
                member.rate = min(max(rate, 0.1), 10.0)
            case faults.ClockStop():
                member.clock_stopped = bool(self._on(faults.ClockStop, number))

    # -- what happens once, when a fault begins ------------------------------------------

    def _stop_or_damage(self, fault: faults.Fault, member: SimulatedMember, until_us: int) -> None:
        group, disk = self.group, member.disk
        match fault:
            case faults.Kill() | faults.Destroy():
                group.crash(member, until_us, 0.0)
            case faults.PowerLoss():
                group.crash(member, until_us, fault.kept)
            case faults.Crash():
                group.crash(member, group.events.now_us + _us(RESTART_S), 1.0)
            case faults.CrashInWrite(torn=True) if member.writing:
                group.crash(member, until_us, fault.kept, torn=True)
            case faults.CrashInWrite() if member.raft is not None:
                member.tears = member.tears or fault.torn
                member.crash_in_write, member.down_until_us = fault.kept or 0.01, until_us
            case faults.Pause() if member.raft is not None:
                member.paused = True
                group.note(member, "pause")
            case faults.CorruptLog() if disk.frames and group.budget.spend(member.id, "damaged"):
                disk.rot(fault.position)
            case faults.CorruptWrite() if group.budget.spend(member.id, "damaged"):
                disk.rot_next = True
            case faults.MisdirectedWrite() if group.budget.spend(member.id, "damaged"):
                disk.misdirect_next = max(fault.position, 0.01)
            case faults.CorruptRead():
                disk.rot_on_read = True
            case faults.DiskFailure() | faults.DiskFull() | faults.FsyncFailure():
                member.down_until_us = max(member.down_until_us, until_us)
            case faults.ReplaceMember():
                self._lose_disk(member.id)

    def _operate(self, fault: faults.Fault, member: SimulatedMember) -> None:
        group, raft = self.group, None if member.paused else member.raft
        match fault:
            case faults.Redeliver():
                group.network.replay(member.id, fault.count)
            case faults.TransferLeader():
                group.administrator.transfer(member.id)
            case (
                faults.AddMember()
                | faults.PromoteMember()
                | faults.DemoteMember()
                | faults.RemoveMember()
            ):
                group.administrator.ask(fault, (member.id,))
            case faults.ClockJump():
                for _ in range(fault.ticks):
                    if member.raft is not None and not member.paused:
                        member.raft.tick()
                        group.settle(member)
            case faults.StartElection() if raft is not None:
                raft.campaign()
                group.settle(member)
            case faults.ForgetLeader() if raft is not None:
                raft.forget_leader()
                group.settle(member)
            case faults.ReportUnreachable() if raft is not None:
                leader = group.administrator.leader()
                if leader is not None and leader.raft is not None:
                    leader.raft.report_unreachable(member.id)
                    group.settle(leader)
                group.settle(member)

    def _lose_disk(self, number: int) -> None:
        group = self.group
        member = group.members[number]
        if not member.started or member.gone or not group.budget.spend(number, "wiped"):
            return
        group.crash(member, 0, 0.0)
        member.disk.wipe()
        group.lose(member)

    # -- the end -------------------------------------------------------------------------

    def heal(self) -> None:
        """End all faults at once, then apply those that last through the liveness check."""
        group, network = self.group, self.group.network
        for link in list(network.holds):
            network.release(link)
        network.cuts.clear()
        network.clogs.clear()
        network.loss = network.lose_snapshots = 0.0
        network.duplicate_from = 1.0
        network.reorder_us = 0
        network.delay_span_us = min(network.delay_span_us, 3_000)
        for member in group.members.values():
            member.disk.slow_us = 0
            member.disk.failing = ""
            member.disk.rot_on_read = False
            member.narrow = None
            member.clock_stopped = False
            member.crash_in_write = 0.0
            member.rate = 1.0
            if member.paused:
                group.resume(member)
        self.active = []
        for injection in self._permanent:
            has_begun = bool(injection.members)
            if not (has_begun or self._resolve(injection)):
                continue
            if not self._make_permanent(injection):
                self.evidence.withheld += 1
                continue
            self.active.append(injection)
            if not has_begun:
                self._record(injection, None)
        network.settle()

    def _make_permanent(self, injection: Injection) -> bool:
        """Apply a permanent fault; return False if the budget withheld all of it."""
        group, network = self.group, self.group.network
        match fault := injection.fault:
            case faults.ResidualLatency():
                network.delay_us = network.delay_span_us = _us(fault.delay_s / 2)
                group.final_disk_us = _us(fault.delay_s)
            case faults.ResidualDelay():
                network.clogs.update(dict.fromkeys(injection.links, _us(fault.delay_s)))
            case faults.ResidualCut():
                links = [link for link in injection.links if group.budget.spend(link[1], "deaf")]
                network.cut(links)
                return bool(links)
            case _:
                dead = [n for n in injection.members if group.budget.spend(n, "dead")]
                for number in dead:
                    group.crash(group.members[number], 0, 0.0)
                    group.members[number].gone = True
                return bool(dead)
        return True


def _us(time_s: float) -> int:
    return int(time_s * 1e6)


def _any_of(losses: Iterable[faults.Loss | faults.SnapshotLoss]) -> float:
    """Return the probability that at least one of several independent losses occurs."""
    return 1 - math.prod(1 - loss.probability for loss in losses)
