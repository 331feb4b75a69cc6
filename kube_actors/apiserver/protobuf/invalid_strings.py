"""Repair of a protobuf message whose strings are not valid UTF-8.

Go accepts any bytes in a string, and shows each invalid one as U+FFFD in JSON. The protobuf library
rejects the whole message, which is then rewritten here and parsed again.
"""

from kube_actors.api.manifest import valid_utf8
from kube_actors.apiserver.protobuf.counting import FIXED_SIZES, field_types, read_varint
from kube_actors.apiserver.protobuf.types import Type

_DEPTH_MAX = 100
"""The protobuf library's nesting limit."""


def with_valid_strings(kind: Type, data: memoryview, depth: int = 0) -> bytes:
    """Return encoded protobuf data with the invalid UTF-8 in its strings replaced by U+FFFD.

    Any other defect in the data is left as it is.
    """
    if kind in (["s"], ["r", ["s"]]):
        return valid_utf8(bytes(data)).encode()
    known = field_types(kind)
    if not known or depth > _DEPTH_MAX:
        return bytes(data)
    result, at, copied = bytearray(), 0, 0
    while at < len(data):
        tag, at = read_varint(data, at)
        if tag & 7 == 0:
            _, at = read_varint(data, at)
        elif tag & 7 == 2:
            size, start = read_varint(data, at)
            if size and tag >> 3 in known and start + size <= len(data):
                value = with_valid_strings(known[tag >> 3], data[start : start + size], depth + 1)
                result += b"".join((data[copied:at], _varint(len(value)), value))
                copied = start + size
            at = start + size
        else:
            at += FIXED_SIZES.get(tag & 7, 0)
    return bytes(result + data[copied:])


def _varint(number: int) -> bytes:
    encoded = bytearray()
    while number >= 0x80:
        encoded.append(number & 0x7F | 0x80)
        number >>= 7
    return bytes((*encoded, number))
