"""JSON encoding for long-lived values: orjson's output occupies at least 4 KB, however short."""

from typing import Any

import orjson

_ESCAPED = [(char.encode(), b"\\u%04x" % ord(char)) for char in "<>&\u2028\u2029"]


def kept_json(value: Any, option: int = 0) -> bytes:
    """Encode like ``orjson.dumps``, but into bytes without over-allocated memory."""
    return bytes(memoryview(orjson.dumps(value, option=option)))


def go_json(value: Any) -> bytes:
    """Encode byte for byte as Go encodes a map: keys sorted, HTML characters escaped."""
    text = kept_json(value, orjson.OPT_SORT_KEYS)
    for plain, escaped in _ESCAPED:
        text = text.replace(plain, escaped)
    return text
