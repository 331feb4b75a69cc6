"""Run-time values of CEL expressions.

JSON values are used as they are: strings, booleans, numbers, lists, dictionaries and None. Unsigned
integers, nanosecond timestamps and optionals, which Python lacks, are classes here. ``equal`` and
``compare`` implement CEL's equality and ordering: 1 equals 1.0, but no number equals a boolean.
"""

from kube_actors.api.cel.values.comparing import (
    compare,
    equal,
    index_key,
    item_key,
    key_of,
    restored_key,
    scalar_key,
)
from kube_actors.api.cel.values.kinds import (
    INT_MAX,
    INT_MIN,
    NONE,
    UINT_MAX,
    AssociativeList,
    Made,
    Optional,
    SetList,
    TypeValue,
    Uint,
    kind_of,
    size_of,
    weight,
)
from kube_actors.api.cel.values.times import Duration, Timestamp, calendar, duration, timestamp

__all__ = [
    "Made",
    "AssociativeList",
    "Duration",
    "INT_MAX",
    "INT_MIN",
    "NONE",
    "Optional",
    "SetList",
    "Timestamp",
    "TypeValue",
    "UINT_MAX",
    "Uint",
    "calendar",
    "compare",
    "duration",
    "equal",
    "index_key",
    "item_key",
    "key_of",
    "kind_of",
    "restored_key",
    "scalar_key",
    "size_of",
    "timestamp",
    "weight",
]
