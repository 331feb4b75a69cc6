"""A write-ahead log with snapshots, as in ZooKeeper. ``log-N`` continues ``snapshot-N``."""

import os

import disk

SNAPSHOT_AFTER = 2000


class Store:
    def __init__(self, bug: str) -> None:
        self.bug = bug
        self.number = max(disk.numbers("snapshot"), default=0)
        self.values = disk.load(f"snapshot-{self.number}") if self.number else []
        self.in_snapshot = len(self.values)
        for number in disk.numbers("log"):
            if number == self.number or bug == "old-log-replayed":
                self.replay(f"log-{number}")
        self.log = disk.open_log(f"log-{self.number}")
        self.remove_old_files()

    def replay(self, path: str) -> None:
        data = disk.read(path)
        payloads, end = disk.records(data, allow_empty=self.bug == "zeros-are-a-record")
        self.values += map(disk.value_of, payloads)
        if self.bug == "torn-tail-is-fatal" and end < len(data):
            raise SystemExit(f"{path} is corrupt at byte {end}")
        if self.bug == "recovery-truncates-log":
            disk.write(path, data[:end])
        elif self.bug != "torn-tail-is-kept":
            disk.repair_log(path, data[:end])

    def add(self, value: bytes) -> None:
        if self.bug == "sync-before-write":  # As when a buffer is flushed after the fsync.
            os.fdatasync(self.log)
            disk.write_all(self.log, disk.entry(value))
        else:
            disk.write_all(self.log, disk.entry(value))
            os.fdatasync(self.log)
        self.values.append(value)
        if len(self.values) - self.in_snapshot >= SNAPSHOT_AFTER:
            self.take_snapshot()

    def take_snapshot(self) -> None:
        path, data = f"snapshot-{self.number + 1}", disk.record(b" ".join(self.values))
        os.close(self.log)
        if self.bug == "snapshot-under-final-name":
            disk.write(path, data)
        else:
            disk.write("snapshot.tmp", data, sync=self.bug != "snapshot-not-synced")
            if self.bug == "log-removed-before-rename":
                os.unlink(f"log-{self.number}")
            os.rename("snapshot.tmp", path)
        disk.sync()
        self.number, self.in_snapshot = self.number + 1, len(self.values)
        self.log = disk.open_log(f"log-{self.number}")
        self.remove_old_files()

    def remove_old_files(self) -> None:
        for prefix in ("log", "snapshot"):
            for number in disk.numbers(prefix):
                if number < self.number:
                    os.unlink(f"{prefix}-{number}")
