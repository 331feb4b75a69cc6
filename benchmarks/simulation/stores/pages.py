"""A paged file with an undo journal, as in SQLite. Page 0 holds the number of values.

A write saves the header and one page in the journal, and then overwrites both. Removing the
journal commits the write.
"""

import os

import disk

PAGE_BYTES = 4096
PAGE_VALUES = 240
NUMBER_BYTES = 4


def page(payload: bytes) -> bytes:
    return disk.record(payload.ljust(PAGE_BYTES - disk.HEADER.size))


class Store:
    def __init__(self, bug: str) -> None:
        self.bug = bug
        if not os.path.exists("pages"):
            disk.replace("pages", page(b"0"))
        self.file = os.open("pages", os.O_RDWR)
        if os.path.exists("journal"):
            self.roll_back()
        count = int(self.load(0)[0])
        self.values: list[bytes] = []
        for first in range(0, count, PAGE_VALUES):
            self.values += self.load(1 + first // PAGE_VALUES)
        if len(self.values) != count:
            raise SystemExit(f"the header counts {count} values, but there are {len(self.values)}")

    def roll_back(self) -> None:
        data = disk.read("journal")
        saved = disk.records(data)[0]
        if self.bug == "journal-without-checksum" and data:
            saved = [data[disk.HEADER.size :]]
        for payload in saved:
            number, pages = int.from_bytes(payload[:NUMBER_BYTES], "big"), payload[NUMBER_BYTES:]
            self.write_page(0, pages[:PAGE_BYTES])
            self.write_page(number, pages[PAGE_BYTES:])
        if self.bug != "rollback-not-synced":
            os.fdatasync(self.file)
        os.unlink("journal")
        disk.sync()

    def add(self, value: bytes) -> None:
        full_pages, in_page = divmod(len(self.values), PAGE_VALUES)
        number = full_pages + 1
        # A new page overwrites no values, which makes the journal look needless.
        is_append = self.bug == "header-with-new-page" and full_pages and not in_page
        has_journal = self.bug != "no-journal" and not is_append
        if has_journal:
            self.write_journal(number)
        self.values.append(value)
        self.write_page(0, page(b"%d" % len(self.values)))
        self.write_page(number, page(b" ".join(self.values[full_pages * PAGE_VALUES :])))
        if self.bug == "journal-removed-before-sync":
            os.unlink("journal")
            os.fdatasync(self.file)
        else:
            os.fdatasync(self.file)
            if has_journal:
                os.unlink("journal")
        if has_journal and self.bug != "commit-not-synced":
            disk.sync()

    def write_journal(self, number: int) -> None:
        pages = self.read_page(0) + self.read_page(number)
        data = disk.record(number.to_bytes(NUMBER_BYTES, "big") + pages)
        journal = os.open("journal", os.O_WRONLY | os.O_CREAT | os.O_EXCL)
        os.ftruncate(journal, len(data))
        disk.write_all(journal, data)
        if self.bug != "journal-not-synced":
            os.fsync(journal)
        os.close(journal)
        disk.sync()

    def read_page(self, number: int) -> bytes:
        return os.pread(self.file, PAGE_BYTES, number * PAGE_BYTES)

    def write_page(self, number: int, data: bytes) -> None:
        os.lseek(self.file, number * PAGE_BYTES, os.SEEK_SET)
        disk.write_all(self.file, data)

    def load(self, number: int) -> list[bytes]:
        payloads, _ = disk.records(self.read_page(number))
        if not payloads:
            raise SystemExit(f"page {number} is corrupt")
        return payloads[0].split()
