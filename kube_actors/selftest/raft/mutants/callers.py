"""Mutants of the code that drives ``Raft``: each neglects one duty, such as persisting a vote."""

from collections.abc import Callable, Sequence
from typing import TypeVar

from attrs import evolve

from kube_actors.raft import Entry, HardState, Ready, Snapshot
from kube_actors.selftest.mutant import Patch
from kube_actors.selftest.raft.group import SimulatedGroup
from kube_actors.selftest.raft.member import SimulatedMember
from kube_actors.selftest.raft.mutants.scenarios import mutant
from kube_actors.selftest.raft.registers import Operation, Registers
from kube_actors.selftest.raft.simulator import RaftSimulation
from kube_actors.selftest.raft.wal import Frame, WriteAheadLog, replay_frames
from kube_actors.simulation.protocol import Disk, Host

_Member = TypeVar("_Member", bound=SimulatedMember)


def drives(member_type: type[SimulatedMember]) -> Callable[[Patch], None]:
    """Return a mutant's patch that makes ``member_type`` the simulations' default member class."""

    def apply(patch: Patch) -> None:
        patch.setattr(RaftSimulation, "member_type", member_type)
        overridden = [name for name in vars(member_type) if name in vars(SimulatedMember)]
        patch.changed = [
            f"selftest.raft.member.SimulatedMember.{name}"
            for name in overridden
            if not name.startswith("__")
        ]

    apply.__doc__ = member_type.__doc__
    return apply


def _driver(*arguments: object) -> Callable[[type[_Member]], type[_Member]]:
    """Like ``mutant``, for a faulty subclass of ``SimulatedMember``."""

    def add(member_type: type[_Member]) -> type[_Member]:
        mutant(*arguments)(drives(member_type))
        return member_type

    return add


@_driver("forgets its vote", "paper, figure 2: votedFor is persistent", "raft-5", 60)
class ForgetsItsVote(SimulatedMember):
    """The vote is written, and lost at a restart."""

    def recover(self, frames: Sequence[Frame]) -> tuple[HardState, Snapshot, list[Entry]]:
        """Recover from the disk, but drop the vote."""
        hard_state, snapshot, entries = super().recover(frames)
        return HardState(hard_state.term, 0, hard_state.commit), snapshot, entries


@_driver("never writes its vote", "paper, figure 2: votedFor is persistent", "raft-5", 60)
class NeverWritesItsVote(SimulatedMember):
    """The vote is never persisted, so the disk says that the member has not voted."""

    def frame(self, ready: Ready) -> Frame | None:
        """Write everything but the vote."""
        hard_state = ready.hard_state
        if hard_state is not None:
            ready = evolve(ready, hard_state=HardState(hard_state.term, 0, hard_state.commit))
        return super().frame(ready)


@_driver(
    "acknowledges before the fsync",
    "paper, figure 2: updated on stable storage before responding",
    "raft-5",
    60,
)
class AnswersBeforeTheDisk(SimulatedMember):
    """Acknowledgements leave before the fsync."""

    def send_ready(self, ready: Ready) -> None:
        """Also send the messages that should wait until the Ready is durable."""
        super().send_ready(ready)
        self.send_all(ready.messages_after_persist)


@_driver("loses its last entry", "paper, figure 2: the log is persistent", "raft-5", 60)
class LosesItsLastEntry(SimulatedMember):
    """A restart takes back the last entry that was written."""

    def recover(self, frames: Sequence[Frame]) -> tuple[HardState, Snapshot, list[Entry]]:
        """Recover from the disk, but drop the last log entry."""
        hard_state, snapshot, entries = super().recover(frames)
        return hard_state, snapshot, entries[:-1] if entries else entries


@mutant(
    "truncates its log at a corrupt record",
    "Alagappan et al., Protocol-Aware Recovery, FAST 2018",
    "raft-storage",
    120,
)
def truncates_at_damage(patch: Patch) -> None:
    """Recovery treats a corrupt frame as a torn tail, and drops acknowledged entries after it."""

    def recover(log: WriteAheadLog) -> tuple[Frame, ...]:
        if log.damage:
            del log.records[min(log.damage) :]
            log.damage.clear()
            log.view = replay_frames(log.records)
        return Disk.recover(log)

    patch.setattr(WriteAheadLog, "recover", recover)


@mutant(
    "recovers an entry from a torn write",
    "Alagappan et al., Protocol-Aware Recovery, FAST 2018",
    "raft-storage",
    120,
)
def keeps_a_torn_tail(patch: Patch) -> None:
    """Recovery accepts the incomplete entry of a torn write."""

    def recover(log: WriteAheadLog) -> tuple[Frame, ...]:
        torn_entries = log.torn[1] if log.torn else ()
        next_index = log.view.last_index + 1
        entries = [evolve(entry, data=b"") for entry in torn_entries if entry.index == next_index]
        return (*Disk.recover(log), (None, entries, None))

    patch.setattr(WriteAheadLog, "recover", recover)


@mutant(
    "tries a failed flush again",
    "Rebello et al., Can Applications Recover from fsync Failures?, ATC 2020",
    "raft-storage",
    120,
)
def retries_a_failed_fsync(patch: Patch) -> None:
    """A failed fsync is retried and reports success, although its data is lost."""
    fail_sync = SimulatedGroup.fail_sync

    def retry(group: SimulatedGroup, host: Host) -> None:
        if host.state.disk_error == "fsync-failure":
            host.disk.pending[0] = (None, None)
            host.state.disk_error = ""
            group.finish_sync(host, 1)
        else:
            fail_sync(group, host)

    patch.setattr(SimulatedGroup, "fail_sync", retry)


class AppliesTwice(Registers):
    """A repeated request has its effect again."""

    def apply(self, operation: Operation, index: int) -> tuple[bool, int]:
        """Apply a request even if it was applied before."""
        last_request = self.last.get(operation.client)
        if last_request is not None and last_request[0] >= operation.number:
            self.last.pop(operation.client)
        return super().apply(operation, index)


@_driver("applies a request twice", "paper §8, thesis 6.3", "raft-5", 60)
class WithoutSessions(SimulatedMember):
    """A request that is in the log twice has its effect twice."""

    registers_type = AppliesTwice


@_driver("reads before applying", "thesis 6.4, step 4", "raft-reads", 120)
class ReadsTooEarly(SimulatedMember):
    """A read is answered as soon as its index is known, before that is applied."""

    def answer_reads(self) -> None:
        """Answer the waiting reads without waiting for their read index to be applied."""
        self.waiting_reads = [(0, operation) for _, operation in self.waiting_reads]
        super().answer_reads()


@_driver("reads without ReadIndex", "paper §8, thesis 6.4", "raft-5", 60)
class ReadsWithoutReadIndex(SimulatedMember):
    """A read is served from the member's local state, without a read index."""

    def pump(self) -> bool:
        """Answer every read as of what is applied here."""
        applied = self.state.log.applied
        for context, (operation, _) in list(self.reads.items()):
            del self.reads[context]
            self.waiting_reads.append((applied, operation))
        self.answer_reads()
        return super().pump()


@_driver("forgets sessions in snapshots", "thesis 6.3", "raft-membership", 120)
class ForgetsSessionsInSnapshots(SimulatedMember):
    """A snapshot holds the registers, and not which requests were applied."""

    def restore(self, snapshot: Snapshot) -> None:
        """Restore the registers alone."""
        super().restore(snapshot)
        self.registers.last.clear()


@mutant(
    "restarts empty under its old ID", "paper, figure 2: the log is persistent", "raft-stories", 120
)
def restarts_empty_with_old_id(patch: Patch) -> None:
    """A member that lost its disk restarts with an empty log and its old ID."""
    retire = SimulatedGroup.retire

    def restart(group: SimulatedGroup, host: Host) -> None:
        if host.disk.wiped:
            group.after(0.001, group.start, host)
        else:
            retire(group, host)

    patch.setattr(SimulatedGroup, "retire", restart)
