"""``FileDisk``: one member's WAL and snapshots in a directory, written off the event loop.

Each save is one vectored write and one ``fdatasync`` in a worker thread, while the loop collects
the next group commit. If the disk is fast and the caller allows it, saves run on the loop instead
(``sync_policy.py``). Snapshots are written concurrently by another thread.
"""

from collections.abc import Callable, Sequence
from os import PathLike
from pathlib import Path
from random import Random
from typing import TypeVar

import anyio
import attrs

from kube_actors.actor import Histogram
from kube_actors.actor.loop import run_in_thread_or_inline, running_library, shortage
from kube_actors.raft import Entry, HardState, SnapshotMetadata
from kube_actors.store.disk.damage import flip_bit, wipe
from kube_actors.store.disk.identity import Identity, IdentityFile
from kube_actors.store.disk.owners import foreign_disk_error, owner_of_log
from kube_actors.store.disk.protocol import (
    CorruptLog,
    DiskFailed,
    DiskShort,
    Recovered,
    StateSnapshot,
)
from kube_actors.store.disk.records import Owner, SnapshotMark
from kube_actors.store.disk.recovery import LogContents, entries_after_snapshot, read_log
from kube_actors.store.disk.snapshot_files import read_newest_snapshot, write_snapshot
from kube_actors.store.disk.sync_policy import SyncPolicy
from kube_actors.store.disk.wal import WriteAheadLog, failure
from kube_actors.store.gc_pause import gc_disabled

T = TypeVar("T")

SEGMENT_BYTES = 16 << 20
SYNC_SECONDS = tuple(0.001 * 2**power for power in range(14))


class FileDisk:
    """A ``Disk`` backed by a directory.

    Args:
        path: The directory; created if missing.
        segment_bytes: Preallocated size of a WAL segment.
        loop_s: How long a save may block the event loop. In a process that runs one member, a few
            milliseconds avoid two thread switches per write.
    """

    def __init__(
        self,
        path: "str | PathLike[str]",
        *,
        segment_bytes: int = SEGMENT_BYTES,
        loop_s: float = 0.0,
    ) -> None:
        self._path = Path(path)
        self._sync_policy = SyncPolicy(loop_s)
        self._segment_bytes = segment_bytes
        self._log: WriteAheadLog | None = None
        self._write_lock = anyio.Lock(fast_acquire=True)
        self._bytes = 0
        self._failure: str | None = None
        self.sync_seconds = Histogram(SYNC_SECONDS)
        self._time: Callable[[], float]

    @property
    def identity(self) -> IdentityFile:
        """The identity file that records which member owns this directory."""
        return IdentityFile(self._path)

    @property
    def size_bytes(self) -> int:
        """Bytes of entries in the log since the newest snapshot, without their frames."""
        return self._bytes

    async def open(self) -> Recovered:
        """Read the WAL and the snapshot in a thread, and return what they hold.

        Raises the errors of ``Disk.open``. Also raises ForeignDisk if the files are another
        member's, and DiskFailed (permanently, after a failed sync).
        """
        self._time = running_library().time
        return await self._run_in_thread(self._open)

    async def sign(self, identity: Identity) -> Identity:
        """Write into the WAL which member owns it, so that misplaced files can be detected.

        Then notes in the identity file that this was done, and returns the updated identity. Raises
        DiskFailed.
        """
        log = self._require_log()
        if log.owner is None:
            async with self._write_lock:
                await self._run_in_thread(
                    lambda: log.sign(Owner(identity.place, identity.incarnation))
                )
        if not identity.signed:
            identity = attrs.evolve(identity, signed=True)
            self.identity.keep(identity)
        return identity

    async def save(self, hard_state: HardState | None, entries: Sequence[Entry]) -> None:
        """Write and ``fdatasync`` in a thread; return after that. Raises DiskFailed, DiskShort."""
        log = self._require_log()
        size = sum(len(entry.data) for entry in entries)
        async with self._write_lock:
            began_s = self._time()
            await self._run_in_thread(lambda: log.append(hard_state, entries))
            self.sync_seconds.observe(self._time() - began_s)
        self._bytes += size

    def save_at_once(self, hard_state: HardState | None, entries: Sequence[Entry]) -> bool:
        """Write and ``fdatasync`` on the event loop if the disk is fast and idle.

        Returns whether the data was saved. If not, the caller must use ``save``.
        """
        log = self._require_log()
        size = 0
        for entry in entries:
            size += len(entry.data)
        began_s = self._time()
        if not self._sync_policy.should_run_inline(size, began_s) or self._write_lock.locked():
            return False
        try:
            log.append(hard_state, entries)
        except DiskFailed as error:
            self._record_failure(error)
            raise
        ended_s = self._time()
        self._sync_policy.record_duration(ended_s - began_s, ended_s)
        self.sync_seconds.observe(ended_s - began_s)
        self._bytes += size
        return True

    async def save_snapshot(self, snapshot: StateSnapshot) -> None:
        """Write the snapshot file, then record it in the WAL; both are synced."""
        log = self._require_log()
        covered_bytes = self._bytes
        metadata = snapshot.metadata

        def write() -> None:
            try:
                write_snapshot(self._path, log.log_id, snapshot, log.owner)
            except OSError as error:
                raise failure(self._path, error) from error

        await self._run_in_thread(write)
        async with self._write_lock:
            mark = SnapshotMark(metadata.index, metadata.term)
            await self._run_in_thread(lambda: log.mark_snapshot(mark))
        self._bytes -= covered_bytes

    async def close(self) -> None:
        """Wait for the write in progress, then release the directory lock."""
        log, self._log = self._log, None
        if log is not None:
            async with self._write_lock:
                await self._run_in_thread(log.close)

    def flip_bit(self, random: Random) -> None:
        """Fault injection: invert one stored bit of this closed disk. Blocks."""
        flip_bit(self._path, random)

    def wipe(self) -> None:
        """Fault injection: delete the log, snapshots and identity of this closed disk. Blocks."""
        wipe(self._path)

    def _open(self) -> Recovered:
        """Recover the directory, unless this disk has failed permanently. Blocks.

        An OSError from a resource shortage becomes DiskShort, which allows another attempt.
        """
        if self._failure is not None:
            raise DiskFailed(self._failure)
        try:
            return self._recover()
        except OSError as error:
            if shortage(error):
                raise failure(self._path, error) from error
            raise

    def _recover(self) -> Recovered:
        """Lock the directory, verify its files, and open the WAL for writing.

        Returns the boot count, the hard state, the newest snapshot and the entries after it.
        """
        log = WriteAheadLog(self._path, self._segment_bytes)
        try:
            identity = self.identity.load()
            log.owner = owner_of_log(self._path, identity)
            with gc_disabled():
                contents = log.recover()
            if contents is not None and identity.signed and log.owner is None:
                raise foreign_disk_error(
                    contents.segments[-1].path, "does not record its owner", identity
                )
            recovered, mark = _with_snapshot(self._path, log.log_id, contents)
            boots = log.begin(mark)
        except BaseException:
            log.close()
            raise
        self._log = log
        self._bytes = sum(len(entry.data) for entry in recovered.entries)
        return attrs.evolve(recovered, boots=boots)

    def _require_log(self) -> WriteAheadLog:
        if self._log is None:
            raise DiskFailed(f"{self._path} is not open")
        return self._log

    async def _run_in_thread(self, work: Callable[[], T]) -> T:
        try:
            # A limiter of its own: the log never waits behind image pulls or volumes.
            return await run_in_thread_or_inline(work, anyio.CapacityLimiter(1))
        except DiskFailed as error:
            self._record_failure(error)
            raise

    def _record_failure(self, error: DiskFailed) -> None:
        if not isinstance(error, DiskShort):
            # From now on the page cache may return data that never reached the disk.
            self._failure = str(error)


def read_directory(path: Path) -> Recovered:
    """Read a stopped member's log and snapshot without changing them. Raises CorruptLog."""
    with gc_disabled():
        contents = read_log(path, read_only=True)
    return _with_snapshot(path, contents.log_id if contents else 0, contents)[0]


def _with_snapshot(
    path: Path, log_id: int, contents: LogContents | None
) -> tuple[Recovered, SnapshotMark | None]:
    """Return the newest snapshot with the log's entries after it, and that snapshot's mark."""
    snapshot = read_newest_snapshot(path, log_id)
    _check_snapshot(path, contents, snapshot.metadata if snapshot else None)
    if contents is None:
        return Recovered(0, HardState(), None, ()), None
    entries = list(contents.entries)
    mark = None
    if snapshot is not None:
        mark = SnapshotMark(snapshot.metadata.index, snapshot.metadata.term)
        if contents.mark != mark:
            entries = entries_after_snapshot(entries, mark)
        entries = [entry for entry in entries if entry.index > mark.index]
    return Recovered(contents.boots, contents.hard_state, snapshot, tuple(entries)), mark


def _check_snapshot(
    path: Path, contents: LogContents | None, metadata: SnapshotMetadata | None
) -> None:
    """Raise CorruptLog if the WAL's snapshot is missing, or a snapshot has no WAL."""
    if contents is None:
        if metadata is not None:
            raise CorruptLog(
                str(path), 0, f"snapshot {metadata.index} exists, but its log is missing"
            )
        return
    index = metadata.index if metadata else 0
    if index < contents.mark.index:
        raise CorruptLog(
            str(path), 0, f"the snapshot of entry {contents.mark.index} is missing, found {index}"
        )
