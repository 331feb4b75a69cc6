"""A log-structured store with compaction, as in LevelDB.

``CURRENT`` names the manifest, whose last record lists the log and the tables that are in use.
"""

import os

import disk

FLUSH_AFTER = 500
COMPACT_AFTER = 3000


class Store:
    def __init__(self, bug: str) -> None:
        self.bug = bug
        if not os.path.exists("CURRENT"):
            disk.write("MANIFEST-1", disk.record(b"log-2"))
            disk.sync()
            create = disk.write if bug == "first-current-in-place" else disk.replace
            create("CURRENT", disk.record(b"MANIFEST-1"))
            disk.sync()
        self.manifest = disk.load("CURRENT")[0].decode()
        data = disk.read(self.manifest)
        edits, end = disk.records(data)
        if not edits:
            raise SystemExit(f"{self.manifest} is corrupt")
        disk.repair_log(self.manifest, data[:end])
        self.log_name, *self.tables = edits[-1].decode().split()
        self.number = max(int(name.split("-")[1]) for name in self.live_files())
        if bug != "leftover-table-is-kept":
            self.remove_unused_files()
        self.values = [value for table in self.tables for value in disk.load(table)]
        self.flushed = len(self.values)
        self.log = disk.open_log(self.log_name)
        self.values += map(disk.value_of, disk.records(disk.read(self.log_name))[0])
        if bug == "recovery-removes-log-first":
            os.unlink(self.log_name)
        self.flush()

    def add(self, value: bytes) -> None:
        disk.write_all(self.log, disk.entry(value))
        os.fdatasync(self.log)
        self.values.append(value)
        if len(self.values) % FLUSH_AFTER == 0:
            self.flush(sync=self.bug != "table-not-synced")
        if len(self.values) % COMPACT_AFTER == 0:
            self.compact()
            self.start_manifest()

    def flush(self, *, sync: bool = True) -> None:
        """Move the log's values to a table, and start a new log."""
        if recent := self.values[self.flushed :]:
            self.tables.append(self.write_table(recent, sync=sync))
        os.close(self.log)
        self.flushed, self.log_name = len(self.values), self.new_name("log")
        self.log = disk.open_log(self.log_name)
        self.append_edit()
        self.remove_unused_files()

    def compact(self) -> None:
        merged = self.write_table(self.values, sync=self.bug != "compaction-not-synced")
        disk.sync()
        if self.bug == "compaction-in-two-edits":
            self.tables = []
            self.append_edit()
        self.tables = [merged]
        self.append_edit(sync=self.bug != "inputs-removed-before-sync")
        self.remove_unused_files()

    def start_manifest(self) -> None:
        self.manifest = self.new_name("MANIFEST")
        self.append_edit(sync=self.bug != "new-manifest-not-synced")
        disk.sync()
        disk.replace("CURRENT", disk.record(self.manifest.encode()))
        self.remove_unused_files()

    def write_table(self, values: list[bytes], *, sync: bool) -> str:
        name = self.new_name("table")
        disk.write(name, disk.record(b" ".join(values)), sync=sync, flags=os.O_EXCL)
        return name

    def append_edit(self, *, sync: bool = True) -> None:
        edit = disk.record(" ".join([self.log_name, *self.tables]).encode())
        disk.write(self.manifest, edit, sync=sync, flags=os.O_APPEND)

    def new_name(self, prefix: str) -> str:
        self.number += 1
        return f"{prefix}-{self.number}"

    def live_files(self) -> list[str]:
        return [self.manifest, self.log_name, *self.tables]

    def remove_unused_files(self) -> None:
        for prefix in ("log", "table", "MANIFEST"):
            for number in disk.numbers(prefix):
                if f"{prefix}-{number}" not in self.live_files():
                    os.unlink(f"{prefix}-{number}")
