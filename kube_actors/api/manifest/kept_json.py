"""JSON for who keeps it: orjson leaves the shortest text in a buffer of four kilobytes or more."""

from typing import Any

import orjson


def kept_json(value: Any, option: int = 0) -> bytes:
    """Encode as ``orjson.dumps`` does, into bytes that take no more than their length."""
    return bytes(memoryview(orjson.dumps(value, option=option)))
