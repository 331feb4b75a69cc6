"""The durable state of one member: what its disk holds after a power cut."""

from collections.abc import Iterable

from attrs import Factory, define

from kube_actors.raft import Entry, HardState, Snapshot


@define
class Durable:
    hard_state: HardState = Factory(HardState)
    snapshot: Snapshot = Factory(Snapshot)
    entries: list[Entry] = Factory(list)

    def write_entries(self, entries: Iterable[Entry]) -> None:
        """Write entries, overwriting the log from the first one's index on."""
        for entry in entries:
            position = entry.index - self.snapshot.metadata.index - 1
            if position >= 0:
                del self.entries[position:]
                self.entries.append(entry)

    def write_snapshot(self, snapshot: Snapshot) -> None:
        """Replace the whole log by a snapshot that came from the leader."""
        self.snapshot = snapshot
        self.entries = []

    def compact(self, snapshot: Snapshot) -> None:
        """Replace the log up to a snapshot of this member's own."""
        drop = snapshot.metadata.index - self.snapshot.metadata.index
        if drop > 0:
            self.entries = self.entries[drop:]
            self.snapshot = snapshot
