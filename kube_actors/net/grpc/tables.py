"""Builds protobuf message classes at run time from a text table, instead of generated code.

A line is ``package NAME``, ``enum NAME VALUE…`` (numbered from 0), ``message NAME``, or a field of
the message above it: ``name number type [repeated | oneof's name]``.
"""

from typing import Any

from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass

_TYPES = {
    "bytes": FieldDescriptorProto.TYPE_BYTES,
    "string": FieldDescriptorProto.TYPE_STRING,
    "int32": FieldDescriptorProto.TYPE_INT32,
    "int64": FieldDescriptorProto.TYPE_INT64,
    "uint64": FieldDescriptorProto.TYPE_UINT64,
    "uint32": FieldDescriptorProto.TYPE_UINT32,
    "bool": FieldDescriptorProto.TYPE_BOOL,
}


def _files(table: str) -> list[FileDescriptorProto]:
    files: list[FileDescriptorProto] = []
    message: Any = None
    for line in table.splitlines():
        words = line.split()
        if not words:
            continue
        if words[0] == "package":
            files.append(_file(words[1], files))
        elif words[0] == "enum":
            enum = files[-1].enum_type.add(name=words[1])
            # Enum values share their package's namespace, so prefix each with its enum's name.
            for number, value in enumerate(words[2:]):
                enum.value.add(name=f"{words[1]}_{value}", number=number)
        elif words[0] == "message":
            message = files[-1].message_type.add(name=words[1])
        else:
            _add_field(files[-1].package, message, words)
    return files


def _file(package: str, before: list[FileDescriptorProto]) -> FileDescriptorProto:
    return FileDescriptorProto(
        name=f"{package}.proto",
        package=package,
        syntax="proto3",
        dependency=[file.name for file in before],
    )


def _add_field(package: str, message: Any, words: list[str]) -> None:
    """Add the field of one table line: ``name number type [repeated | oneof's name]``."""
    name, number, kind, *rest = words
    field = message.field.add(name=name, number=int(number))
    field.label = FieldDescriptorProto.LABEL_OPTIONAL
    if kind in _TYPES:
        field.type = _TYPES[kind]
    else:
        is_enum = kind.endswith(":enum")
        kind = kind.removesuffix(":enum")
        field.type = (
            FieldDescriptorProto.TYPE_ENUM if is_enum else FieldDescriptorProto.TYPE_MESSAGE
        )
        field.type_name = f".{kind}" if "." in kind else f".{package}.{kind}"
    if rest == ["repeated"]:
        field.label = FieldDescriptorProto.LABEL_REPEATED
    elif rest:
        names = [oneof.name for oneof in message.oneof_decl]
        if rest[0] not in names:
            message.oneof_decl.add(name=rest[0])
            names.append(rest[0])
        field.oneof_index = names.index(rest[0])


def _build(table: str) -> dict[str, Any]:
    pool = DescriptorPool()
    built: dict[str, Any] = {}
    files = _files(table)
    for file in files:
        pool.Add(file)
    for file in files:
        for message in file.message_type:
            descriptor = pool.FindMessageTypeByName(f"{file.package}.{message.name}")
            built[message.name] = GetMessageClass(descriptor)
    return built


class _Messages:
    """A namespace with one attribute per protobuf message class, such as ``pb.RangeRequest``."""

    def __init__(self, built: dict[str, Any]) -> None:
        self.__dict__.update(built)

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(f"the table has no message {name}")


def messages_of(table: str) -> Any:
    """Build protobuf message classes from a text table in the format that this module defines.

    Returns an object that has the classes as attributes. They use a private descriptor pool, so
    they cannot collide with another library's.
    """
    return _Messages(_build(table))
