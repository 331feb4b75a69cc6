"""Padding that ``etcdctl snapshot save`` requires: whole 512-byte pages, then their SHA-256.

etcdctl rejects a file unless its size modulo 512 is 32. The padding's last two bytes hold its
length, so that it can be removed again.
"""

import hashlib

PAGE_BYTES = 512
_LENGTH_BYTES = 2
_DIGEST_BYTES = 32


def padding_of(size: int) -> bytes:
    """Return the padding, never empty, that extends ``size`` bytes to whole pages."""
    length = PAGE_BYTES - (size + _LENGTH_BYTES) % PAGE_BYTES + _LENGTH_BYTES
    return bytes(length - _LENGTH_BYTES) + length.to_bytes(_LENGTH_BYTES)


def without_padding(data: bytes) -> bytes:
    """Strip the padding and SHA-256 trailer from a snapshot file that was saved by etcdctl.

    Any other data is returned unchanged.
    """
    if len(data) % PAGE_BYTES != _DIGEST_BYTES or len(data) < PAGE_BYTES:
        return data
    padded = memoryview(data)[:-_DIGEST_BYTES]
    if hashlib.sha256(padded).digest() != data[-_DIGEST_BYTES:]:
        return data
    length = int.from_bytes(padded[-_LENGTH_BYTES:])
    if not _LENGTH_BYTES <= length <= min(len(padded), PAGE_BYTES + _LENGTH_BYTES):
        return data
    if bytes(padded[-length:]) != padding_of(len(padded) - length):
        return data
    return bytes(padded[:-length])
