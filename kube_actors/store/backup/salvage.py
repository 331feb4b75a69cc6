"""Saves a snapshot from the files of stopped members: the way back from a lost majority.

The whole log is applied, not only the part that the member knew to be committed, because a write is
acknowledged before the followers learn that. So the snapshot may include a write whose client got
no answer. The files are only read.
"""

from collections.abc import Iterable, Iterator
from contextlib import ExitStack, suppress
from pathlib import Path

from kube_actors.raft import ConfigState, Entry, EntryType, HardState, SnapshotMetadata
from kube_actors.store.backup.directories import NotAMember, setting_of
from kube_actors.store.backup.snapshot_file import encode_saved
from kube_actors.store.disk import (
    CorruptLog,
    IdentityFile,
    NewerFormat,
    Recovered,
    StateSnapshot,
    lock_directory,
    read_directory,
    read_newest_snapshot,
    reject_newer_directory,
    reject_newer_files,
    unlock_directory,
)
from kube_actors.store.messages import Command, MemberStarted, decode_batch
from kube_actors.store.state import Applied, Lineage, Sessions, State, have_diverged


def salvage_snapshot(directory: Path) -> tuple[Iterator[bytes], list[str]]:
    """Return the blocks of a saved snapshot, and notes on the logs that were used and left out.

    Args:
        directory: A member's directory, a data directory, or a directory of masters' data
            directories. Of several members, the one whose log would win an election is taken.

    Raises:
        DiskError: A member is running, none has a readable log, or the format is newer.
    """
    reject_newer_directory(directory)
    members = _members_in(directory, "", "store/", "[0-9]/", "store/[0-9]/")
    members = members or _members_in(directory, "*/store/", "*/store/[0-9]/", "*/[0-9]/")
    logs: dict[Path, Recovered] = {}
    notes: list[str] = []
    for member in members:
        reject_newer_directory(member)
        reject_newer_files(member)
        if setting_of(member, "protocol"):
            raise NotAMember(f"{member} belongs to a store on a protocol: save it while it runs")
        try:
            logs[member] = _read_locked(member)
        except NewerFormat:
            raise
        except (CorruptLog, OSError) as error:
            notes.append(f"cannot read {member}: {error}")
            with suppress(CorruptLog, OSError):
                logs[member] = Recovered(0, HardState(), read_newest_snapshot(member, None), ())
    best = max(logs, key=lambda member: _last_entry(logs[member]), default=None)
    if best is None or _last_entry(logs[best]) == (0, 0):
        remedy = "give a --data-dir of `up` or `master`, or a damaged-N directory of a rebuild"
        if notes:
            remedy = "use another member's directory, or restore an earlier backup"
        raise NotAMember("; ".join((f"{directory} holds no readable log: {remedy}", *notes)))
    own, lineage = _group_ids(best, logs[best]), _committed_lineage(logs[best])
    for member, log in logs.items():
        if member == best:
            continue
        other = _group_ids(member, log)
        is_unrelated = own and other and own.isdisjoint(other)
        if is_unrelated or have_diverged(lineage, _committed_lineage(log)):
            raise NotAMember(
                f"{member} and {best} may hold different clusters: give the directory of the "
                "member to save"
            )
        if log.boots:
            notes.append(f"left out {member}, which ends at {_position(log)}")
        elif log.snapshot:
            notes.append(f"left out {member}, whose last snapshot ends at {_position(log)}")
        else:
            notes.append(f"left out {member}, which has no readable log or snapshot")
    snapshot = _replayed(logs[best])
    source = "the log" if logs[best].boots else "only the last snapshot"
    notes.append(f"read {source} in {best}, which ends at {_position(logs[best])}")
    return encode_saved(snapshot, may_be_behind=True), notes


def _members_in(directory: Path, *places: str) -> list[Path]:
    patterns = [place + name for place in places for name in ("log-*.seg", "snapshot-*.snap")]
    return sorted({log.parent for pattern in patterns for log in directory.glob(pattern)})


def _position(log: Recovered) -> str:
    term, index = _last_entry(log)
    return f"term {term}, index {index}"


def _read_locked(member: Path) -> Recovered:
    with ExitStack() as stack:
        if (member / "lock").exists():
            with suppress(OSError):  # A copy on a read-only medium.
                stack.callback(unlock_directory, lock_directory(member))
        return read_directory(member)


def _last_entry(log: Recovered) -> tuple[int, int]:
    """Return the term and index by which Raft compares logs."""
    last = log.entries[-1] if log.entries else log.snapshot and log.snapshot.metadata
    return (last.term, last.index) if last else (0, 0)


def _commands(entries: Iterable[Entry]) -> Iterator[Command]:
    for entry in entries:
        if entry.type is EntryType.NORMAL and entry.data:
            yield from decode_batch(entry.data).commands


def _committed_lineage(log: Recovered) -> Lineage:
    sessions = Sessions.restore(log.snapshot.state.sessions if log.snapshot else ())
    committed = (entry for entry in log.entries if entry.index <= log.hard_state.commit)
    for command in _commands(committed):
        sessions.admit(command.member, command.incarnation, command.sequence, command.floor)
    return sessions.lineage


def _group_ids(member: Path, log: Recovered) -> set[int]:
    """Return the random IDs that a member shares with its group: of a restore, and of disks."""
    requests = (command.request for command in _commands(log.entries))
    known = {each.incarnation for each in requests if isinstance(each, MemberStarted)}
    if log.snapshot is not None:
        roster = log.snapshot.state.roster
        known |= {roster.group, *(disk for _, disk in roster.started)}
    with suppress(CorruptLog):
        known.update(IdentityFile(member).load().founders)
    return known - {0}


def _replayed(log: Recovered) -> StateSnapshot:
    """Apply a log, except for its changes of the members, which a restore discards."""
    applied = Applied(ConfigState())
    if log.snapshot is not None:
        applied.replace(State.restore(log.snapshot.state), log.snapshot.metadata)
    state = applied.state
    for command in _commands(log.entries):
        state.apply(command)
    term, index = _last_entry(log)
    return StateSnapshot(SnapshotMetadata(index, term, state.roster.config), state.freeze())
