"""The safety checker of a Raft group, run after every step.

A ``Ledger`` knows every disk and remembers each term's leader and votes, each entry seen or
committed, and each request's result. It raises ``InvariantViolation``. Checks are incremental: a
step that changed nothing costs a few comparisons.
"""

from bisect import bisect_left
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final
from zlib import crc32

from attrs import define

from kube_actors.raft import (
    MAJORITY,
    Append,
    AppendReply,
    ConfigState,
    Entry,
    EntryType,
    Heartbeat,
    HeartbeatReply,
    InstallSnapshot,
    Message,
    PreVoteReply,
    QuorumSystem,
    Raft,
    ReadIndex,
    Ready,
    Role,
    SnapshotMetadata,
    TimeoutNow,
    Vote,
    VoteReply,
)
from kube_actors.selftest.coverage import Coverage
from kube_actors.selftest.raft.checkers.configurations import Configurations
from kube_actors.selftest.raft.checkers.leadership import Leadership
from kube_actors.selftest.raft.checkers.properties import agree, violated
from kube_actors.selftest.raft.checkers.sessions import SessionModel
from kube_actors.selftest.raft.coverage_points import COVERAGE_POINTS
from kube_actors.selftest.raft.registers import CAS, WRITE, Operation
from kube_actors.selftest.raft.wal import Durable, WriteAheadLog

if TYPE_CHECKING:
    from kube_actors.raft import RaftState

_NEEDS_DURABLE_TERM: Final = frozenset(
    (Append, AppendReply, Heartbeat, HeartbeatReply, InstallSnapshot, Vote, VoteReply)
)
_LEADER: Final = Role.LEADER


@define
class ObservedState:
    """The last observed state of one incarnation of one member."""

    term: int = 0
    vote: int = 0
    commit: int = 0
    leader_term: int = 0
    leader_last_index: int = 0
    config: tuple[int, ConfigState] | None = None


class Ledger:
    """The history of a run, as far as needed to detect a violation."""

    def __init__(
        self,
        operations: Mapping[bytes, Operation],
        disks: Mapping[int, WriteAheadLog],
        founders: Sequence[int],
        sessions_max: int,
        system: QuorumSystem = MAJORITY,
    ) -> None:
        """``sessions_max``: how many clients are remembered at once."""
        self.operations = operations
        self.disks = disks
        self.system = system
        self.coverage = coverage = Coverage(COVERAGE_POINTS)
        self.configurations = Configurations(founders, coverage)
        self.leadership = Leadership(coverage, system)
        self.sessions = SessionModel(sessions_max, coverage)
        self.leaders: dict[int, int] = {}
        self.votes: dict[tuple[int, int], set[int]] = {}
        self.entries: dict[tuple[int, int], tuple[int, bytes]] = {}
        self.chosen: list[int] = [0]  # per index: its term
        self.chosen_in: list[int] = [0]  # per index: the term that committed it
        self.digests: list[int] = [0]  # per index: digest of everything applied up to it
        self.results: list[int] = [0]  # per index: the outcome of its request
        self.executed: dict[int, tuple[int, int]] = {}  # request: (index, result)
        self.values: dict[int, int] = {}
        self.history: dict[int, list[tuple[int, int]]] = {}  # key: (index, value) …
        self._observed: dict[int, ObservedState] = {}

    @property
    def last_chosen(self) -> int:
        """The largest index that is known to be committed; 0 when nothing is."""
        return len(self.chosen) - 1

    def restarted(self, raft: Raft, durable: Durable) -> None:
        """Forget a member's volatile state, and check that it recovered its durable state."""
        observed = self._observed.get(raft.id) or ObservedState()
        hard_state = durable.hard_state
        self.configurations.forget(raft.id)
        self._observed[raft.id] = ObservedState(
            hard_state.term, hard_state.vote, 0, observed.leader_term
        )
        log = raft.log
        recovered = (raft.vote if raft.term == hard_state.term else hard_state.vote, log.last_index)
        if recovered != (hard_state.vote, durable.last_index) or log.entries != durable.entries:
            raise violated(
                "restart from the disk",
                f"{raft.id} has vote and last entry {recovered}, "
                f"its disk {hard_state.vote} and {durable.last_index}",
            )

    # -- after every step ----------------------------------------------------------------

    def observe(self, state: "RaftState") -> None:
        """Check one member after one step."""
        observed = self._observed[state.id]
        log = state.log
        commit = log.committed
        if state.term != observed.term or state.vote != observed.vote:
            self._check_vote(state, observed)
        if commit != observed.commit:
            self._check_commit(state, observed, commit)
        configs = state.configs
        if configs[-1] is not observed.config:
            observed.config = configs[-1]
            self.configurations.check_newest(state)
        last_index = log.last_index
        if not log.applied <= commit <= last_index:
            raise violated(
                "applied ≤ commit ≤ last",
                f"member {state.id} has applied index {log.applied}, commit index {commit} "
                f"and last index {last_index}",
            )
        if state.role is _LEADER:
            if observed.leader_term != state.term:
                self._check_new_leader(state, observed)
            elif last_index < observed.leader_last_index:
                raise violated(
                    "leader append-only",
                    f"the log of leader {state.id} shrank from index {observed.leader_last_index} "
                    f"to {last_index}",
                )
            observed.leader_last_index = last_index
            # A new leader may not know yet that the previous configuration was committed.
            if len(configs) > 2 and configs[-2][0] > commit and configs[-2][0] >= len(self.chosen):
                raise violated(
                    "one change at a time",
                    f"leader {state.id} has several uncommitted configurations: {configs}",
                )

    def _check_vote(self, state: "RaftState", observed: ObservedState) -> None:
        if state.term < observed.term:
            raise violated(
                "monotone term",
                f"the term of member {state.id} went from {observed.term} to {state.term}",
            )
        if state.term == observed.term and observed.vote:
            raise violated(
                "one vote per term",
                f"member {state.id} changed its vote from {observed.vote} to {state.vote}",
            )
        observed.term = state.term
        observed.vote = state.vote

    def _check_commit(self, state: "RaftState", observed: ObservedState, commit: int) -> None:
        """Check a member's new commit index against ``chosen``, the terms of all committed entries.

        The first member to commit an index extends ``chosen``; if it leads, a quorum of disks must
        hold the entry. Later members must have the same term at that index.
        """
        log = state.log
        if commit < observed.commit:
            raise violated(
                "monotone commit",
                f"the commit index of member {state.id} fell from {observed.commit} to {commit}",
            )
        chosen = self.chosen
        last = len(chosen) - 1
        if commit > last:
            first = last + 1
            while len(chosen) <= commit:
                index = len(chosen)
                chosen.append(log.term(index))
                self.chosen_in.append(max(state.term, self.chosen_in[-1]))
                self.configurations.chose(state, index)
            if state.role is _LEADER:
                self._check_durable(state, first, commit, chosen[commit])
        elif commit >= log.offset and log.term(commit) != chosen[commit]:
            raise violated(
                "a chosen entry stays",
                f"member {state.id} commits entry {commit} of term {log.term(commit)}, but one of "
                f"term {chosen[commit]} was committed there",
            )
        if len(self.configurations.chosen) > 1:
            self.configurations.check_commit(state, commit)
        observed.commit = commit

    def _check_durable(self, state: "RaftState", first: int, index: int, term: int) -> None:
        """Require that a quorum of disks holds the entry that a leader commits."""
        # A disk that was wiped since may have held the entry. The fault budget accounts for that.
        holders = [
            member
            for member, disk in self.disks.items()
            if disk.wiped or disk.view.holds(index, term)
        ]
        if agree(state.config_state, holders, self.system):
            return
        # A configuration that was committed a moment ago may have been followed by the next one
        # in the same step: the one before it must have agreed.
        for config_index, membership in reversed(state.configs[:-1]):
            if config_index <= index and agree(membership, holders, self.system):
                return
        raise violated(
            "durable on a quorum",
            f"{state.id} commits {first}..{index}@{term} in {state.config_state}, "
            f"held by {holders}",
        )

    def _check_new_leader(self, state: "RaftState", observed: ObservedState) -> None:
        """Check election safety, the quorum of votes and leader completeness."""
        term = state.term
        observed.leader_term = term
        self.coverage["leader elected"] += 1
        if self.leaders.setdefault(term, state.id) != state.id:
            raise violated(
                "election safety", f"{self.leaders[term]} and {state.id} led term {term}"
            )
        votes = {*self.votes.get((term, state.id), ())}
        if self.disks[state.id].view.hard_state.vote == state.id:
            votes.add(state.id)
        if not agree(state.config_state, votes, self.system, election=True):
            raise violated(
                "elected by a quorum",
                f"member {state.id} leads term {term} with only the votes of {sorted(votes)}",
            )
        index = bisect_left(self.chosen_in, term) - 1
        if index > 0 and index >= state.log.offset:
            chosen = self.chosen[index]
            if not state.log.matches(index, chosen):
                raise violated(
                    "leader completeness",
                    f"member {state.id} leads term {term} without the committed entry {index} "
                    f"of term {chosen}",
                )

    def check_limits(self, state: "RaftState") -> None:
        """Check a leader's in-flight limits; called once per tick."""
        config = state.config
        for member, progress in state.progress.items():
            if len(progress.inflight) > config.inflight_messages_max:
                raise violated(
                    "in-flight limits",
                    f"leader {state.id} has too many appends in flight to member {member}: "
                    f"{len(progress.inflight)}",
                )

    # -- what members do -----------------------------------------------------------------

    def handed_out(self, member: int, ready: Ready, writing: Collection[Ready]) -> None:
        """Check the entries that a member is given to write and to apply.

        ``writing`` are the earlier writes that are still in flight.
        """
        view = self.disks[member].view
        if ready.committed_entries:
            last = ready.committed_entries[-1]
            if not view.holds(last.index, last.term):
                raise violated(
                    "applied at home",
                    f"{member} is to apply {last.index}@{last.term}, its disk holds "
                    f"{view.last_index} and another write is under way",
                )
        if ready.entries:
            first = ready.entries[0].index
            if first <= view.last_index:
                self.coverage["entries replaced"] += 1
            elif any(pending.entries and pending.entries[-1].index >= first for pending in writing):
                self.coverage["entries replaced in flight"] += 1

    def written(self, member: int, entries: Iterable[Entry], previous_term: int) -> None:
        """Check log matching: one entry per (index, term), with one predecessor."""
        known_entries = self.entries
        for entry in entries:
            term = entry.term
            content = (previous_term, entry.data)
            if known_entries.setdefault((entry.index, term), content) != content:
                raise violated(
                    "log matching",
                    f"entry {entry.index} of term {term} on member {member} differs from an "
                    "earlier copy",
                )
            previous_term = term

    def applied(self, member: int, entry: Entry, digest: int, result: int) -> int:
        """Check an applied entry and its result; return the new digest of all applied entries."""
        index = entry.index
        digest = crc32(entry.data, (digest * 31 + entry.term) & 0xFFFFFFFF)
        if index == len(self.digests):
            if index >= len(self.chosen) or self.chosen[index] != entry.term:
                raise violated(
                    "state machine safety",
                    f"member {member} applies entry {index}, which is not committed",
                )
            self.digests.append(digest)
            self.results.append(self._apply_to_model(entry))
        elif self.digests[index] != digest:
            raise violated(
                "state machine safety",
                f"member {member} applies a different entry at index {index} than was committed",
            )
        if self.results[index] != result:
            raise violated(
                "session applied once",
                f"{member} answers {result} at {index}, the model {self.results[index]}",
            )
        return digest

    def _apply_to_model(self, entry: Entry) -> int:
        """Apply an entry to the reference model, and return the outcome that members must report.

        That is -1 for an entry without a request. The result of a request is 1 if it wrote and 0
        if not; 2 is added for its first execution.
        """
        if entry.type is not EntryType.NORMAL or not entry.data:
            return -1
        operation = self.operations[entry.data]
        duplicate_of = self.sessions.take(operation)
        if duplicate_of is not None:
            return self.executed[duplicate_of][1] if duplicate_of > 0 else duplicate_of
        key = operation.key
        result = 1
        if operation.kind == WRITE or (
            operation.kind == CAS and self.values.get(key, 0) == operation.expected
        ):
            self.values[key] = operation.value
        else:
            result = 0
        if result:
            self.history.setdefault(key, [(0, 0)]).append((entry.index, operation.value))
        self.executed[operation.number] = (entry.index, result)
        return 2 + result

    def restored(self, member: int, metadata: SnapshotMetadata, digest: int) -> None:
        """Check that a restored snapshot equals the state from applying the log up to its index."""
        index = metadata.index
        if index >= len(self.digests):
            raise violated(
                "snapshot is committed",
                f"member {member} restores a snapshot at index {index}, which is not committed",
            )
        self.coverage["snapshot installed"] += 1
        self.configurations.check_snapshot(member, metadata)
        if self.digests[index] != digest or self.chosen[index] != metadata.term:
            raise violated(
                "snapshot equals replay",
                f"member {member} restores a snapshot at index {index} that differs from the "
                "replayed log",
            )

    def snapshotted(self, state: "RaftState", metadata: SnapshotMetadata) -> None:
        """Check a snapshot that a member is about to take of its own."""
        self.coverage["snapshot taken"] += 1
        if state.configs[-1][0] > metadata.index:
            self.coverage["snapshot before a newer configuration"] += 1
        self.configurations.check_snapshot(state.id, metadata)

    def sent(self, message: Message, durable: Durable) -> None:
        """Check that a message promises only what its sender has on disk."""
        kind = type(message)
        if kind not in _NEEDS_DURABLE_TERM:
            self._check_unsynced_send(message)
            return
        hard_state = durable.hard_state
        term = message.term
        if term > hard_state.term:
            raise violated(
                "persist before send", f"term of {message!r} but {hard_state!r} is durable"
            )
        if kind is AppendReply:
            # An acknowledgement of an older term may have been overwritten in a newer one. That is
            # no different from a message that was delayed for long.
            reply: Any = message
            if reply.rejected:
                self.coverage["append refused"] += 1
            if term == hard_state.term and not reply.rejected and reply.index > durable.last_index:
                raise violated(
                    "persist before send", f"{message!r}, durable to {durable.last_index}"
                )
        elif kind is Vote and message.force:  # type: ignore[union-attr]
            self.leadership.check_forced(message)  # type: ignore[arg-type]
        elif kind is InstallSnapshot:
            self.coverage["snapshot sent"] += 1
        elif isinstance(message, VoteReply):
            if not message.granted:
                self.coverage["vote refused"] += 1
                return
            if term == hard_state.term and hard_state.vote != message.target:
                raise violated("persist before send", f"{message!r} but {hard_state!r} is durable")
            self.votes.setdefault((term, message.target), set()).add(message.source)

    def _check_unsynced_send(self, message: Message) -> None:
        """Count a message that guarantees nothing about the disk."""
        if isinstance(message, TimeoutNow):
            self.leadership.transfer_requested(message)
        elif isinstance(message, PreVoteReply) and not message.granted:
            self.coverage["pre-vote refused"] += 1
        elif isinstance(message, ReadIndex):
            self.coverage["read forwarded"] += 1

    def read(self, member: int, index: int, floor: int) -> None:
        """Check that a read at ``index`` includes ``floor``, the commit index when it began."""
        self.coverage["read answered"] += 1
        if index < floor:
            raise violated(
                "linearizable read",
                f"member {member} answers as of {index}, {floor} was chosen before it was asked",
            )
