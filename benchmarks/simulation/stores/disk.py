"""Checksummed records, and the ways in which the stores write files."""

import os
import struct
import zlib

HEADER = struct.Struct("<II")


def record(payload: bytes) -> bytes:
    return HEADER.pack(len(payload), zlib.crc32(payload)) + payload


def records(data: bytes, *, allow_empty: bool = False) -> tuple[list[bytes], int]:
    """Return the payloads before the first invalid record, and the offset at which they end."""
    payloads, end = [], 0
    while end + HEADER.size <= len(data):
        length, checksum = HEADER.unpack_from(data, end)
        payload = data[end + HEADER.size : end + HEADER.size + length]
        # The checksum of an empty payload is 0, so zeros look like a valid record.
        if len(payload) < length or zlib.crc32(payload) != checksum or not (length or allow_empty):
            break
        payloads.append(payload)
        end += HEADER.size + length
    return payloads, end


def entry(value: bytes) -> bytes:
    """Return the log record of a value, with a body of the size of a small document."""
    return record(value + b" " + b"x" * 300)


def value_of(payload: bytes) -> bytes:
    return payload.split()[0]


def read(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read()


def load(path: str) -> list[bytes]:
    """Return the words in a file of one record. Exit if the file is damaged."""
    payloads, _ = records(read(path))
    if not payloads:
        raise SystemExit(f"{path} is corrupt")
    return payloads[0].split()


def write_all(descriptor: int, data: bytes) -> None:
    while data:
        data = data[os.write(descriptor, data) :]


def write(path: str, data: bytes, *, sync: bool = True, flags: int = os.O_TRUNC) -> None:
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | flags)
    write_all(descriptor, data)
    if sync:
        os.fsync(descriptor)
    os.close(descriptor)


def sync(path: str = ".") -> None:
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def replace(path: str, data: bytes) -> None:
    """Create or replace a file, atomically and durably."""
    write(f"{path}.tmp", data)
    os.rename(f"{path}.tmp", path)
    sync()


def open_log(path: str) -> int:
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    sync()
    return descriptor


def repair_log(path: str, valid: bytes) -> None:
    """Cut a log down to its valid records, and make them durable.

    They are written again because a failed fsync may have left them only in the page cache.
    """
    os.truncate(path, len(valid))
    write(path, valid, flags=0)


def numbers(prefix: str) -> list[int]:
    """Return the numbers of the files that are named PREFIX-NUMBER, in order."""
    parts = (name.partition("-") for name in os.listdir())
    return sorted(int(end) for start, _, end in parts if start == prefix and end.isdigit())
