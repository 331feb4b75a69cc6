"""Compresses ("packs") an object's ``managedFields`` for storage, and expands them for serving.

They are as large as a small object and are repeated in each of its revisions. Field sets resemble
each other, so each is compressed with a preset dictionary (``fields.txt``, which must never change,
or stored data becomes unreadable). Recent results are cached, because controllers create many
objects from one template. A stored object with packed entries is still JSON and is marked by a
trailing newline. Large field sets are left uncompressed.
"""

import base64
import string
import zlib
from functools import cache, lru_cache
from pkgutil import get_data
from typing import Any

import orjson

from kube_actors.api.manifest import kept_json

SET_BYTES_MAX = 4096
_OPEN = b'"managedFields":[['
# This cannot occur elsewhere in the metadata: inside a string the quote would be escaped.
_CLOSE = b'."]]'
_KNOWN_MAX = 1024
_USUAL_BYTES = 1024
_ALPHABET = (string.digits + string.ascii_uppercase + string.ascii_lowercase).encode()
_DIGITS = bytes.maketrans(_ALPHABET + b"!#$%&()*+-;<=>?@^_`{|}~", bytes(range(85)))


def packed(managed: list[Any]) -> list[list[str]] | None:
    """Compress an object's ``managedFields`` entries for storage; None if one is too large.

    Entries that are already compressed stay as they are.
    """
    made = []
    for each in managed:
        if type(each) is dict:
            tree = kept_json(each["fieldsV1"])
            if len(tree) > SET_BYTES_MAX:
                return None
            head = (each["manager"], each["operation"], each["apiVersion"])
            each = [*head, each.get("subresource", ""), each.get("time", ""), _compressed(tree)]
        made.append(each)
    return made


def restamped(entry: Any, time: str) -> Any:
    """Return a ``managedFields`` entry, compressed or not, with its timestamp replaced."""
    return {**entry, "time": time} if type(entry) is dict else [*entry[:4], time, *entry[5:]]


def unpacked(value: bytes) -> bytes:
    """Return an object's stored JSON with its ``managedFields`` decompressed, ready to serve."""
    if not value.endswith(b"\n"):
        return value
    start = value.index(_OPEN) + len(_OPEN) - 2
    end = value.index(_CLOSE, start) + len(_CLOSE)
    entries = (_usual_entries if end - start <= _USUAL_BYTES else _entries)(value[start:end])
    return b"%b[%b]%b" % (value[:start], entries, value[end:-1])


def _entries(stored: bytes) -> bytes:
    return b",".join(map(_entry, orjson.loads(stored)))


# Every watcher reads the value that was just written.
_usual_entries = lru_cache(128)(_entries)


def _entry(given: list[str]) -> bytes:
    manager, operation, api_version, subresource, time, fields = given
    before, after = _around_time(manager, operation, api_version, subresource, fields)
    return b'%b"time":"%b",%b' % (before, time.encode(), after) if time else before + after


@lru_cache(_KNOWN_MAX)
def _around_time(
    manager: str, operation: str, api_version: str, subresource: str, fields: str
) -> tuple[bytes, bytes]:
    """Return an entry's JSON up to its time, and what follows it."""
    before = {"manager": manager, "operation": operation, "apiVersion": api_version}
    after: dict[str, Any] = {"fieldsType": "FieldsV1", "fieldsV1": orjson.Fragment(_tree(fields))}
    if subresource:
        after["subresource"] = subresource
    return orjson.dumps(before)[:-1] + b",", orjson.dumps(after)[1:]


# The cache helps for templates. A running pod has a unique set of a kilobyte, because of its IP.
@lru_cache(128)
def _compressed(tree: bytes) -> str:
    making = _primed().copy()
    return base64.b85encode(making.compress(tree) + making.flush()).decode() + "."


@cache
def _primed() -> "zlib._Compress":
    """Return a zlib compressor with the dictionary loaded; copying it is faster than loading."""
    return zlib.compressobj(9, zlib.DEFLATED, -15, zdict=_typical())


def _tree(fields: str) -> bytes:
    reading = zlib.decompressobj(-15, zdict=_typical())
    return reading.decompress(_from_base85(fields[:-1]))


def _from_base85(text: str) -> bytes:
    """Decode like ``base64.b85decode``, but all groups at once, each as 32 bits of one integer.

    The standard function goes digit by digit, and a cache does not help because no two Nodes have
    the same sets.
    """
    missing = -len(text) % 5
    digits = (text + "~" * missing).encode().translate(_DIGITS)
    groups, number = bytearray(len(digits) // 5 * 4), 0
    for place in range(5):
        groups[3::4] = digits[place::5]
        number = number * 85 + int.from_bytes(groups)
    return number.to_bytes(len(groups))[: len(groups) - missing]


@cache
def _typical() -> bytes:
    return get_data(__package__, "fields.txt") or b""
