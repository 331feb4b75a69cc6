"""Protobuf message classes for the Kubernetes types, built at run time from the field table.

The classes are built, and Google's library is imported, on the first protobuf request or response.
Types with custom Go marshalling get dedicated messages: times, quantities, raw JSON, named list
types, and unions.
"""

from functools import cache
from typing import Any

from google.protobuf.descriptor_pb2 import (
    DescriptorProto,
    Edition,
    FieldDescriptorProto,
    FileDescriptorProto,
)
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from kube_actors.apiserver.protobuf.types import Type, fields

_FILE = "kubernetes"
_SCALARS = {
    "b": FieldDescriptorProto.TYPE_BOOL,
    "d": FieldDescriptorProto.TYPE_DOUBLE,
    "f": FieldDescriptorProto.TYPE_FLOAT,
    "i": FieldDescriptorProto.TYPE_INT64,
    "s": FieldDescriptorProto.TYPE_STRING,
    "y": FieldDescriptorProto.TYPE_BYTES,
}
_OWN: dict[str, tuple[str, ...]] = {
    "T": ("i", "i"),
    "M": ("i", "i"),
    "Q": ("s",),
    "I": ("i", "i", "s"),
    "J": ("y",),
}
"""Scalar field types (numbered from 1) of Time, MicroTime, Quantity, IntOrString and raw JSON."""


@cache
def message_class(name: str) -> type[Message]:
    """Return the protobuf message class for a type name such as ``api/core/v1.Pod``.

    Its fields are named after their numbers: f1, f2, ...
    """
    return GetMessageClass(_pool().FindMessageTypeByName(f"{_FILE}.{_plain(name)}"))


@cache
def _pool() -> DescriptorPool:
    # Edition 2023 tracks field presence, so zero values are written, and requires UTF-8 strings.
    file = FileDescriptorProto(name=_FILE, package=_FILE, syntax="editions")
    file.edition = Edition.EDITION_2023
    for code, scalars in _OWN.items():
        own = file.message_type.add(name=f"own_{code}")
        for number, scalar in enumerate(scalars, 1):
            _add(own, number, [scalar])
    for name, rows in fields().items():
        message = file.message_type.add(name=_plain(name))
        for number, (_, _, kind) in rows.items():
            _add(message, number, kind)
    pool = DescriptorPool()
    pool.AddSerializedFile(file.SerializeToString())
    return pool


def _plain(name: str) -> str:
    return "".join(char if char.isalnum() else "_" for char in name)


def _add(message: DescriptorProto, number: int, kind: Type, within: str = "") -> None:
    """Add a field to a message descriptor, with a nested message type if the field needs one."""
    code, repeated = kind[0], kind[0] in ("k", "r")
    if code == "r":
        kind = kind[1]
        code = kind[0]
    field = FieldDescriptorProto(name=f"f{number}", number=number)
    field.label = field.LABEL_REPEATED if repeated else field.LABEL_OPTIONAL
    if code in _SCALARS:
        field.type = _SCALARS[code]
    else:
        here = f"{within}{message.name}."
        field.type = field.TYPE_MESSAGE
        field.type_name = f".{_FILE}." + (
            f"own_{code}"
            if code in _OWN
            else _plain(kind[1])
            if code == "m"
            else here + _nested(message, number, kind, here)
        )
    message.field.append(field)


def _nested(message: DescriptorProto, number: int, kind: Type, here: str) -> str:
    """Add the nested message type for a map, wrapped list or union field; return its name."""
    if kind[0] == "k":
        own = message.nested_type.add(name=f"F{number}Entry")
        own.options.map_entry = True
        for at, each in enumerate(kind[1:], 1):
            _add(own, at, each, here)
        own.field[0].name, own.field[1].name = "key", "value"
        return own.name
    own = message.nested_type.add(name=f"F{number}")
    rows: list[Any] = [[1, ["r", kind[1]]]] if kind[0] == "w" else kind[1:]
    for at, each in rows:
        _add(own, at, each, here)
    return own.name
