"""Encode the JSON trees of built-in kinds as protobuf. Pure.

Every field in the tree is written, including zero values, so that Go decodes the same object.
Fields without a protobuf number, such as ``kind`` within an object, are omitted. Field converters
are cached per message type.
"""

import base64
from collections.abc import Callable
from datetime import datetime
from functools import cache, lru_cache, partial
from typing import Any

from kube_actors.api.manifest import go_json
from kube_actors.apiserver.protobuf import openapi
from kube_actors.apiserver.protobuf.types import (
    ENVELOPE,
    EVENT,
    MAGIC,
    MalformedProtobuf,
    Type,
    fields,
    type_name,
)

Write = Callable[[Any], Any]
_RAW_TAG = 2 << 3 | 2
"""The wire tag of the envelope's ``raw`` field (2); its length follows as a varint."""


def encode(obj: dict[str, Any]) -> bytes:
    """Encode an object or list in a Kubernetes protobuf envelope; raises ``MalformedProtobuf``."""
    # APIVersions is the only kind whose JSON has no apiVersion.
    obj = {"apiVersion": "v1", **obj}
    return envelope(obj["apiVersion"], obj["kind"], message(obj))


def envelope(api_version: str, kind: str, raw: bytes) -> bytes:
    """Wrap the encoded message ``raw`` in an envelope that names its apiVersion and kind."""
    return envelope_head(api_version, kind, len(raw)) + raw


def envelope_head(api_version: str, kind: str, size: int) -> bytes:
    """Return the envelope bytes that precede a message of ``size`` bytes."""
    head = bytearray(MAGIC + _serialize(ENVELOPE, {"f1": {"f1": api_version, "f2": kind}}))
    head.append(_RAW_TAG)
    while size > 0x7F:
        head.append(size & 0x7F | 0x80)
        size >>= 7
    return bytes((*head, size))


def message(obj: dict[str, Any]) -> bytes:
    """Encode an object as a protobuf message, without the envelope.

    Concatenated messages of one type decode as a single message with their lists joined. Raises
    ``MalformedProtobuf`` for a kind without protobuf support.
    """
    name = type_name(obj["apiVersion"], obj["kind"])
    if name is None:
        text = f"{obj['kind']} of {obj['apiVersion']} has no protobuf encoding"
        raise MalformedProtobuf(text)
    return _serialize(name, _values(name, obj))


def encode_openapi(document: dict[str, Any]) -> bytes:
    """Encode an OpenAPI v2 document as protobuf for Go clients, without an envelope."""
    return _serialize(openapi.DOCUMENT, _values(openapi.DOCUMENT, openapi.shaped(document)))


def watch_frame(event: str, body: bytes) -> bytes:
    """Encode a ``WatchEvent`` for an enveloped object, prefixed with its 4-byte length."""
    serialized = _serialize(EVENT, {"f1": event, "f2": {"f1": body}})
    return len(serialized).to_bytes(4, "big") + serialized


def _serialize(name: str, values: dict[str, Any]) -> bytes:
    # Import lazily: the library is slow to load, and many clusters never use protobuf.
    from kube_actors.apiserver.protobuf.messages import message_class

    return message_class(name)(**values).SerializeToString(deterministic=True)


def _values(name: str, tree: dict[str, Any]) -> dict[str, Any]:
    """Convert a JSON tree to the keyword arguments (f1, f2, ...) of its message class."""
    writers, inlined = _writers(name)
    found: dict[str, Any] = {}
    for key, value in tree.items():
        known = writers.get(key)
        if known is not None and value is not None:
            field, write = known
            found[field] = value if write is None else write(value)
    for field, names, inner in inlined:
        if not names.isdisjoint(tree):
            found[field] = _values(inner, tree)
    return found


@cache
def _writers(
    name: str,
) -> tuple[dict[str, tuple[str, Write | None]], list[tuple[str, frozenset[str], str]]]:
    """Return a type's field converters by JSON name, and the types inlined in it."""
    rows = fields()[name].items()
    writers = {key: (f"f{number}", _writer(kind)) for number, (key, _, kind) in rows if key}
    inlined = [
        (f"f{number}", _names(kind[1]), kind[1]) for number, (key, _, kind) in rows if not key
    ]
    return writers, inlined


def _names(name: str) -> frozenset[str]:
    """Return the fields of a type, with those of the types inlined in it."""
    found: set[str] = set()
    for field, _, kind in fields()[name].values():
        found |= {field} if field else _names(kind[1])
    return frozenset(found)


def _writer(kind: Type) -> Write | None:
    """Return the function that converts a JSON value to this type, or None if none is needed."""
    code = kind[0]
    if code == "m":
        return partial(_values, kind[1])
    if code == "r":
        return _repeated(_writer(kind[1]))
    if code == "k":
        return _map(_writer(kind[2]))
    if code == "w":
        each = _repeated(_writer(kind[1]))
        return lambda value: {"f1": value if each is None else each(value)}
    if code == "u":
        return _union(kind[1:])
    return _SPECIAL.get(code)


def _repeated(write: Write | None) -> Write | None:
    return write and (lambda value: [write(item) for item in value])


def _map(write: Write | None) -> Write | None:
    return write and (lambda value: {key: write(item) for key, item in value.items()})


def _union(choices: list[Any]) -> Write:
    """Return the writer for a union of boolean, schema or list, chosen by the JSON value's type."""
    kinds = {"b": bool, "m": dict, "r": list}
    writers = {kinds[kind[0]]: (f"f{number}", _writer(kind)) for number, kind in choices}

    def write(value: Any) -> dict[str, Any]:
        field, one = writers[type(value)]
        found = {field: value if one is None else one(value)}
        if bool in writers and isinstance(value, dict):
            # In a schema-or-boolean union, a schema also sets the boolean ("allowed") to true.
            found[writers[bool][0]] = True
        return found

    return write


@lru_cache(maxsize=512)
def _time(text: str) -> dict[str, int]:
    moment = datetime.fromisoformat(text)
    seconds, nanos = int(moment.replace(microsecond=0).timestamp()), moment.microsecond * 1000
    return {"f1": seconds, "f2": nanos} if nanos else {"f1": seconds}


def _int_or_string(value: int | str) -> dict[str, Any]:
    return {"f2": value} if isinstance(value, int) else {"f1": 1, "f3": value}


_SPECIAL: dict[str, Write] = {
    "I": _int_or_string,
    "J": lambda value: {"f1": go_json(value)},
    "M": _time,
    "Q": lambda value: {"f1": str(value)},
    "T": _time,
    "y": base64.b64decode,
}
