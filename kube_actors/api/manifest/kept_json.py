"""Memory-efficient JSON encoding for bytes that are kept for a long time.

The bytes that orjson returns occupy at least 4 KB, however short they are.
"""

from typing import Any

import orjson

_ESCAPED = [(char.encode(), b"\\u%04x" % ord(char)) for char in "<>&\u2028\u2029"]


def kept_json(value: Any, option: int = 0) -> bytes:
    """Encode a value as JSON, in a bytes object that occupies no more memory than it needs."""
    return bytes(memoryview(orjson.dumps(value, option=option)))


def go_json(value: Any) -> bytes:
    """Encode a value as JSON exactly as Go does, with sorted keys and HTML characters escaped."""
    text = kept_json(value, orjson.OPT_SORT_KEYS)
    for plain, escaped in _ESCAPED:
        text = text.replace(plain, escaped)
    return text
