"""The JSON form of a ``Record``. Decoding creates only the classes that are listed here. Pure."""

from collections.abc import Callable, Mapping
from typing import Any

import attrs

from kube_actors.faults import Traced
from kube_actors.operators.record import (
    REMARKS,
    Change,
    Incident,
    Key,
    LogLine,
    Moment,
    Record,
    Remark,
    SecretValue,
    Timing,
)

_TAG = "\0type"
_TUPLES = (Key, LogLine, Moment, SecretValue)
_CLASSES = (Change, Incident, Record, Remark, *REMARKS, Timing, Traced)
_TYPES: Mapping[str, Callable[..., Any]] = {
    cls.__name__: cls for cls in (*_TUPLES, *_CLASSES, dict, frozenset, set, tuple)
}


def encode(value: Any) -> Any:
    """Return JSON data in which every value that JSON lacks is tagged with its type."""
    content: Any
    if isinstance(value, Record):  # A record that is read is judged anew.
        value = attrs.evolve(value, violations={}, leaks=frozenset(), hot_loop=False)
    if isinstance(value, list):
        return list(map(encode, value))
    if isinstance(value, dict):
        if all(isinstance(name, str) and name != _TAG for name in value):
            return {name: encode(item) for name, item in value.items()}
        content = list(value.items())
    elif isinstance(value, _TUPLES):
        content = value._asdict()
    elif isinstance(value, tuple | set | frozenset):
        content = list(value)
    elif type(value) in _CLASSES:
        content = attrs.asdict(value, recurse=False, filter=lambda field, _: field.init)
    else:
        return value
    return {_TAG: type(value).__name__, "content": encode(content)}


def decode(data: dict[str, Any]) -> Any:
    """Undo ``encode`` as the ``object_hook`` of ``json.loads``. Raises KeyError or TypeError."""
    if _TAG not in data:
        return data
    constructor = _TYPES[data[_TAG]]
    content = data["content"]
    return constructor(**content) if isinstance(content, dict) else constructor(content)
