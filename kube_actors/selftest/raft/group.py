"""A Raft group in the protocol simulator, with its checker, clients and fault budget."""

from collections.abc import Callable
from random import Random

from kube_actors._base.links import LinkQuality
from kube_actors.selftest.raft.admin import Administrator
from kube_actors.selftest.raft.budget import Budget
from kube_actors.selftest.raft.checkers import Ledger
from kube_actors.selftest.raft.clients import Clients
from kube_actors.selftest.raft.member import SimulatedMember
from kube_actors.selftest.raft.recorder import Recorder
from kube_actors.selftest.raft.registers import ALL_SESSIONS, Operation, Registers
from kube_actors.selftest.raft.swarm import SwarmConfig
from kube_actors.selftest.raft.wal import WriteAheadLog
from kube_actors.simulation.protocol import CorruptDisk, Effects, Host, Runner


def uniform_latency(low_us: int, high_us: int) -> Callable[..., float]:
    """Return a function that draws the latency of a link or a disk, in seconds."""
    low_s = low_us / 1e6
    span_s = (high_us - low_us) / 1e6
    return lambda random, source, target=0: low_s + span_s * random.random()


class SimulatedGroup(Runner):
    """The members and clients of a group, with the checker's ledger and the fault budget."""

    def __init__(
        self,
        random: Random,
        swarm: SwarmConfig,
        member_type: type[SimulatedMember],
        recorder: Recorder | None,
    ) -> None:
        logs = {
            member_id: WriteAheadLog(swarm.segment_frames, swarm.atomic_frames)
            for member_id in swarm.every_id
        }
        link_s = uniform_latency(*swarm.delay_us)
        disk_s = uniform_latency(*swarm.disk_us)
        super().__init__(logs, random, link_s, disk_s)
        if swarm.loss or swarm.duplicate:
            self.network.baseline = LinkQuality(swarm.loss, duplicate=swarm.duplicate)
        self.end_s = swarm.faults_s
        self.swarm = swarm
        self.recorder = recorder
        self.healed = False
        operations: dict[bytes, Operation] = {}
        snapshots: dict[tuple[int, int], Registers] = {}
        sessions_max = swarm.sessions_max if swarm.sessions else ALL_SESSIONS
        self.ledger = Ledger(operations, logs, swarm.ids, sessions_max, swarm.quorum)
        self.coverage = self.ledger.coverage
        self.members = {
            member_id: member_type(member_id, swarm, self.ledger, log, snapshots, recorder)
            for member_id, log in logs.items()
        }
        for host in self.hosts.values():
            host.enabled = host.id in swarm.ids
            host.backlog_max = swarm.inbox_max
        self.budget = Budget(self.members, self.ledger, lambda: self.now_s)
        self.administrator = Administrator(self, self.members, self.budget)
        self.clients = Clients(self, swarm, self.ledger, operations, self.members)
        if recorder is not None:
            recorder.attach(self)

    def create_node(self, host: Host) -> SimulatedMember:
        """Return the host's member, whose ``on_start`` resets its volatile state."""
        return self.members[host.id]

    def leader(self) -> int:
        """Return the leader of the highest term that is running and not paused, or 0."""
        member = self.administrator.leader()
        return member.id if member else 0

    def answer(self, host: Host, out: Effects) -> None:
        """Pass a member's responses to the clients."""
        for request_number, result in out.replies:
            self.clients.on_reply(self.members[host.id], request_number, result)
        for request_number in out.rejections:
            self.clients.on_rejection(request_number)

    def fail_sync(self, host: Host) -> None:
        """Count a failed sync, which stops the member."""
        self.coverage["disk failed"] += 1
        super().fail_sync(host)

    def on_crash(self, host: Host, kept: int, lost: int) -> None:
        """Drop the member's Raft, and count the crash."""
        member = self.members[host.id]
        member.raft = member.state = None
        self.coverage["crash"] += 1
        if kept and lost:
            self.coverage["crash in a write"] += 1
        if host.disk.torn is not None:
            self.coverage["crash with a torn tail"] += 1
        super().on_crash(host, kept, lost)

    def refuse_start(self, host: Host, error: CorruptDisk) -> None:
        """Retire a member whose disk is damaged."""
        self.coverage["disk refused"] += 1
        if self.recorder is not None:
            self.recorder.note(host.id, "note", f"refuses to start: {error}")
        super().refuse_start(host, error)
        if host.disk.damage:
            self.retire(host)

    def retire(self, host: Host) -> None:
        """Give up a member whose disk cannot be used any more, and replace it if so configured."""
        self.budget.lost.setdefault(host.id, "damaged")
        host.enabled = False
        self.members[host.id].retired = True
        if self.swarm.rebuild:
            self.coverage["member replaced"] += 1
            self.administrator.replace(host.id)

    def resume(self, host: Host) -> None:
        """Resume a member. With ``keeps_time``, it first gets the ticks that it missed."""
        if host.node is not None:
            due_s = host.timers["tick"][0]
            period_s = self.members[host.id].period_s
            while due_s <= self.now_s:
                due_s += period_s / host.state.rate
                if self.swarm.keeps_time:
                    self.handle(host, host.node.on_timer, "tick", "tick")
            self.set_timer(host, "tick", due_s - self.now_s)
        super().resume(host)
