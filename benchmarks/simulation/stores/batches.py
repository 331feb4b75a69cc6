"""A file for each batch of one value, and packs of many batches, as in Git.

A file's number is the count of all values up to its last one.
"""

import os

import disk

PACK_AFTER = 200


class Store:
    def __init__(self, bug: str) -> None:
        self.bug = bug
        if not os.path.exists("objects"):
            if bug == "directory-before-format":
                os.mkdir("objects")
            disk.replace("FORMAT", disk.record(b"1"))
            os.makedirs("objects", exist_ok=True)
            disk.sync()
        disk.load("FORMAT")
        os.chdir("objects")
        disk.sync()
        self.values = [v for number in disk.numbers("pack") for v in disk.load(f"pack-{number}")]
        self.packed = len(self.values)
        self.remove_batches(self.packed)
        for number in disk.numbers("batch"):
            self.values += disk.load(f"batch-{number}")
        if bug == "temporary-file-is-read" and os.path.exists("batch.tmp"):
            self.add(disk.load("batch.tmp")[0])

    def add(self, value: bytes) -> None:
        self.values.append(value)
        path = f"batch-{len(self.values)}"
        disk.write("batch.tmp", disk.record(value), sync=self.bug != "rename-before-sync")
        os.rename("batch.tmp", path)
        if self.bug == "rename-before-sync":
            disk.sync(path)
        if self.bug != "rename-not-synced":
            disk.sync()
        if len(self.values) - self.packed >= PACK_AFTER:
            self.pack()

    def pack(self) -> None:
        count = len(self.values)
        if self.bug == "batches-removed-before-pack":
            self.remove_batches(count)
        disk.replace(f"pack-{count}", disk.record(b" ".join(self.values[self.packed :])))
        self.packed = count
        self.remove_batches(count)

    def remove_batches(self, last: int) -> None:
        for number in disk.numbers("batch"):
            if number <= last:
                os.unlink(f"batch-{number}")
