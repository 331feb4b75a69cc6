"""The JSON form of an ``OperatorRecord``. Decoding creates only the classes listed here. Pure."""

from collections.abc import Callable, Mapping
from typing import Any

import attrs

from kube_actors.faults import Traced
from kube_actors.operators.record.events import REMARKS, Change, Key, LogLine, Moment, Remark
from kube_actors.operators.record.incidents import Incident, SecretValue
from kube_actors.operators.record.record import OperatorRecord, Timing

_TAG = "\0type"
_TUPLES = (Key, LogLine, Moment, SecretValue)
_CLASSES = (Change, Incident, OperatorRecord, Remark, *REMARKS, Timing, Traced)
_TYPES: Mapping[str, Callable[..., Any]] = {
    cls.__name__: cls for cls in (*_TUPLES, *_CLASSES, dict, frozenset, set, tuple)
}
_JUDGED_FIELDS = ("violations", "leaks", "hot_loop")
"""The judge's results, for which the records of earlier releases have empty fields."""


def encode(value: Any) -> Any:
    """Return JSON data in which every value that JSON lacks is tagged with its type."""
    content: Any
    if isinstance(value, OperatorRecord):  # Only observations are stored: a record is judged anew.
        observed = {
            field.name: getattr(value, field.name) for field in attrs.fields(OperatorRecord)
        }
        return {_TAG: OperatorRecord.__name__, "content": encode(observed)}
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
    if constructor is OperatorRecord:
        content = {name: item for name, item in content.items() if name not in _JUDGED_FIELDS}
    return constructor(**content) if isinstance(content, dict) else constructor(content)
