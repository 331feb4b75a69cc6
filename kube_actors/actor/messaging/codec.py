"""Code generator for message encoders and decoders, which convert to and from plain tuples.

A message becomes ``(tag, field, …)`` in declaration order, and so do nested messages. Validation is
strict: no coercion, no missing or extra fields. The functions are generated as source once per
class, because this is the hottest code in the project and a generic walk costs ten times as much.
A value of type ``Any`` crosses as JSON text. Unsupported types and ambiguous unions raise TypeError
when the class is first used.
"""

import threading
import types
import typing
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from typing import Any

import attrs
import orjson

from kube_actors._base.frozen import mutable_subclass
from kube_actors.actor.errors import MalformedMessage
from kube_actors.actor.message import Blob, class_of, tag_of
from kube_actors.actor.messaging.hints import (
    check_distinct,
    has_plain_init,
    is_enumeration,
    underlying,
    wire_type,
)

Encoder = Callable[[Any, list[bytes]], tuple[Any, ...]]
"""(message, list that receives its blobs) to a tuple of plain values."""
Decoder = Callable[[Any, Callable[[], bytes]], Any]
"""(plain value, function giving the next blob) to a message."""

SCALARS: tuple[type, ...] = (int, str, bytes, bool, float)
_NO_CONVERSIONS = orjson.OPT_PASSTHROUGH_DATACLASS | orjson.OPT_PASSTHROUGH_DATETIME
_SUPPORTED = (
    "int, float, bool, str, bytes, an Enum, a Literal, another @message class, list[X], "
    "tuple[X, ...], dict[str, X], X | None, or Any for JSON data"
)


def refuse(where: str, expected: str, value: object) -> typing.NoReturn:
    """Raise MalformedMessage for a value of the wrong type; ``where`` is ``Class.field``."""
    raise MalformedMessage(f"{where}: expected {expected}, got {type(value).__name__}")


def as_text(where: str, value: object) -> str:
    """Convert a subclass of str, such as a string enum, to a plain str."""
    if isinstance(value, str):
        return str(value)
    refuse(where, "str", value)


def as_float(where: str, value: object) -> float:
    """Convert an int that was given for a float field; raise MalformedMessage for other types."""
    if type(value) is int:
        return float(value)
    refuse(where, "float", value)


def to_json(where: str, value: object) -> bytes:
    """Serialize the value of an ``Any`` field; raise MalformedMessage unless it is JSON data."""
    try:
        return orjson.dumps(value, option=_NO_CONVERSIONS)
    except TypeError as error:
        raise MalformedMessage(f"{where}: expected JSON data: {error}") from None


def from_json(where: str, value: object) -> Any:
    """Parse the value of an ``Any`` field; raises MalformedMessage."""
    if type(value) is bytes:
        with suppress(ValueError):
            return orjson.loads(value)
    refuse(where, "JSON text", value)


class Codec:
    """Cache of generated encoders and decoders, filled as classes are first used."""

    def __init__(self) -> None:
        self.encoders: dict[type, Encoder] = {}
        self.decoders: dict[str, Decoder] = {}
        self._class_indexes: dict[type, int] = {}
        self._namespace: dict[str, Any] = {
            "new": object.__new__,
            "refuse": refuse,
            "as_text": as_text,
            "as_float": as_float,
            "to_json": to_json,
            "from_json": from_json,
        }
        self._unions: dict[type, list[dict[str, Decoder]]] = {}
        # Disks are read in threads: two of them may meet a class for the first time at once.
        self._compile_lock = threading.Lock()

    def encoder(self, cls: type) -> Encoder:
        """Return the function that serializes the message class ``cls``; generate it on first use.

        Raises MalformedMessage if ``cls`` is not a message class.
        """
        if cls not in self.encoders:
            if tag_of(cls) is None:
                raise MalformedMessage(f"{cls.__name__} is not a message")
            with self._compile_lock:
                self._compile(cls)
        return self.encoders[cls]

    def decoder(self, tag: object) -> Decoder:
        """Find or compile the decoder for a tag; raises MalformedMessage if the tag is unknown."""
        cls = class_of(tag) if type(tag) is str else None
        if cls is None:
            raise MalformedMessage(f"unknown message tag {tag!r:.60}")
        self.encoder(cls)
        return self.decoders[typing.cast(str, tag)]

    def _compile(self, cls: type) -> None:
        """Generate a class's encoder and decoder to replace their stubs. Needs the compile lock."""
        if cls in self.encoders:
            return
        exec(_SourceBuilder(self, cls).text(), self._namespace)
        tag = str(tag_of(cls))
        decode = self._function("decode", cls)
        for table in self._unions.pop(cls, ()):
            table[tag] = decode
        # Publish them last, because other threads read these tables without the lock.
        self.decoders[tag] = decode
        self.encoders[cls] = self._function("encode", cls)

    def _function(self, direction: str, cls: type) -> Any:
        return self._namespace[f"{direction}_{self._class_indexes[cls]}"]

    def _compile_and_call(self, direction: str, cls: type, *arguments: Any) -> Any:
        self.encoder(cls)
        return self._function(direction, cls)(*arguments)

    def index(self, cls: type) -> int:
        """Return the number that identifies a message class in the generated code.

        A new class gets stubs for its encoder and decoder, which generate the real ones when first
        called.
        """
        if cls not in self._class_indexes:
            number = self._class_indexes[cls] = len(self._class_indexes) + 1
            self._namespace[f"class_{number}"] = cls
            for direction in ("encode", "decode"):
                self._namespace[f"{direction}_{number}"] = partial(
                    self._compile_and_call, direction, cls
                )
        return self._class_indexes[cls]

    def constant(self, value: object) -> str:
        """Bind a value in the generated code's namespace and return its name."""
        name = f"constant_{len(self._namespace)}"
        self._namespace[name] = value
        return name

    def union(self, members: tuple[type, ...]) -> str:
        """Create the table in which generated code looks up a union member's decoder by its tag.

        Returns the table's variable name in the generated code.
        """
        table: dict[str, Decoder] = {}
        for member in members:
            self.index(member)
            table[str(tag_of(member))] = self._function("decode", member)
            if member not in self.encoders:
                self._unions.setdefault(member, []).append(table)
        return self.constant(table)


class _SourceBuilder:
    """Generates the source of one class's encoder and decoder."""

    def __init__(self, codec: Codec, cls: type) -> None:
        self._codec = codec
        self._cls = cls
        self._lines: list[str] = []
        self._depth = 1
        self._temporaries = 0
        self._field_path = ""

    def text(self) -> str:
        """Return the source of ``encode_N`` and ``decode_N``, where N is the class's index."""
        index = self._codec.index(self._cls)
        fields = attrs.fields(self._cls)
        hints = typing.get_type_hints(self._cls)
        tag = tag_of(self._cls)
        self._lines = [f"def encode_{index}(message, blobs):"]
        values = []
        for number, field in enumerate(fields):
            self._field_path = f"{self._cls.__name__}.{field.name}"
            self._emit(f"f{number} = message.{field.name}")
            values.append(self._encode(hints[field.name], f"f{number}"))
        self._emit(f"return ({', '.join([repr(tag), *values])},)")
        names = "".join(f", f{number}" for number in range(len(fields)))
        self._lines.append(f"def decode_{index}(value, take):")
        self._emit(f"if type(value) is not tuple or len(value) != {len(fields) + 1}:")
        self._emit(f"    refuse({self._cls.__name__!r}, '{len(fields)} fields', value)")
        self._emit(f"tag{names}, = value")
        self._emit(f"if tag != {tag!r}: refuse({self._cls.__name__!r}, {tag!r}, tag)")
        values = []
        for number, field in enumerate(fields):
            self._field_path = f"{self._cls.__name__}.{field.name}"
            values.append(self._decode(hints[field.name], f"f{number}"))
        self._emit_construction(index, fields, values)
        return "\n".join(self._lines) + "\n"

    def _emit_construction(
        self, index: int, fields: tuple["attrs.Attribute[Any]", ...], values: list[str]
    ) -> None:
        """Generate the code that builds an instance, bypassing a constructor that only assigns.

        The fields are assigned on a non-frozen subclass, which halves the cost.
        """
        if has_plain_init(self._cls, fields):
            self._emit(f"message = new({self._codec.constant(mutable_subclass(self._cls))})")
            for field, value in zip(fields, values, strict=True):
                self._emit(f"message.{field.name} = {value}")
            self._emit(f"message.__class__ = class_{index}")
            self._emit("return message")
            return
        arguments = [f"{field.alias}={value}" for field, value in zip(fields, values, strict=True)]
        self._emit(f"return class_{index}({', '.join(arguments)})")

    def _emit(self, line: str) -> None:
        self._lines.append("    " * self._depth + line)

    def _new_variable(self) -> str:
        self._temporaries += 1
        return f"t{self._temporaries}"

    def _emit_check(self, condition: str, expected: str, value: str) -> None:
        self._emit(f"if {condition}: refuse({self._field_path!r}, {expected!r}, {value})")

    def _encode(self, hint: Any, value: str) -> str:
        """Generate the check and conversion of one value; return the result's variable name."""
        result = self._new_variable()
        if hint is Blob:
            self._emit_check(f"type({value}) is not bytes", "bytes", value)
            self._emit(f"blobs.append({value})")
            self._emit(f"{result} = len({value})")
            return result
        hint = underlying(hint)
        if hint is str or hint is float:
            convert = "as_text" if hint is str else "as_float"
            self._emit(f"{result} = {value}")
            self._emit(f"if type({value}) is not {hint.__name__}:")
            self._emit(f"    {result} = {convert}({self._field_path!r}, {value})")
            return result
        if hint in SCALARS:
            self._emit_check(f"type({value}) is not {hint.__name__}", hint.__name__, value)
            return value
        if is_enumeration(hint):
            kind = self._codec.constant(hint)
            self._emit_check(f"type({value}) is not {kind}", hint.__name__, value)
            # ``value`` is a property in Python: two calls for what is an attribute.
            self._emit(f"{result} = {value}._value_")
            return result
        if tag_of(hint) is not None:
            index = self._codec.index(hint)
            self._emit_check(f"type({value}) is not class_{index}", hint.__name__, value)
            self._emit(f"{result} = encode_{index}({value}, blobs)")
            return result
        return self._emit_compound(hint, value, result, self._encode)

    def _decode(self, hint: Any, value: str) -> str:
        """Generate the check and decoding of one value; return the result's variable name."""
        result = self._new_variable()
        if hint is Blob:
            self._emit(f"{result} = take()")
            self._emit_check(
                f"type({value}) is not int or type({result}) is not bytes"
                f" or len({result}) != {value}",
                "a blob",
                value,
            )
            return result
        hint = underlying(hint)
        if hint in SCALARS:
            self._emit_check(f"type({value}) is not {hint.__name__}", hint.__name__, value)
            return value
        if is_enumeration(hint):
            members = self._codec.constant({member.value: member for member in hint})
            wire = self._codec.constant(type(next(iter(hint)).value))
            self._emit(f"{result} = {members}.get({value}) if type({value}) is {wire} else None")
            self._emit_check(f"{result} is None", hint.__name__, value)
            return result
        if tag_of(hint) is not None:
            self._emit(f"{result} = decode_{self._codec.index(hint)}({value}, take)")
            return result
        return self._emit_compound(hint, value, result, self._decode)

    def _emit_compound(
        self, hint: Any, value: str, result: str, convert: Callable[[Any, str], str]
    ) -> str:
        """Generate the conversion of a union, a container, a ``Literal`` or ``Any``.

        ``convert`` is ``_encode`` or ``_decode``, and so sets the direction. ``value`` and
        ``result`` are names in the generated code; the one that holds the converted value is
        returned.
        """
        origin = typing.get_origin(hint)
        arguments = typing.get_args(hint)
        if origin in (typing.Union, types.UnionType):
            self._emit_union(arguments, value, result, convert)
        elif origin is tuple and len(arguments) == 2 and arguments[1] is ...:
            self._emit_check(f"type({value}) is not tuple", "tuple", value)
            self._emit_sequence(arguments[0], value, result, convert)
        elif origin is list and len(arguments) == 1:
            # msgpack decodes arrays as tuples.
            encoding = convert == self._encode
            self._emit_check(
                f"type({value}) is not {'list' if encoding else 'tuple'}", "list", value
            )
            self._emit_sequence(arguments[0], value, result, convert)
            self._emit(f"{result} = list({result})")
        elif origin is typing.Literal and all(type(argument) in SCALARS for argument in arguments):
            choices = self._codec.constant([(type(argument), argument) for argument in arguments])
            expected = " or ".join(map(repr, arguments))
            self._emit_check(f"(type({value}), {value}) not in {choices}", expected, value)
            return value
        elif hint is Any:
            function = "to_json" if convert == self._encode else "from_json"
            self._emit(f"{result} = {function}({self._field_path!r}, {value})")
        elif origin is tuple:
            arguments = () if arguments == ((),) else arguments
            condition = f"type({value}) is not tuple or len({value}) != {len(arguments)}"
            self._emit_check(condition, f"tuple of {len(arguments)}", value)
            parts = [
                convert(part, f"{value}[{position}]") for position, part in enumerate(arguments)
            ]
            self._emit(f"{result} = ({' '.join(part + ',' for part in parts)})")
        elif origin is dict:
            self._emit_check(f"type({value}) is not dict", "dict", value)
            self._emit_mapping(arguments, value, result, convert)
        else:
            raise TypeError(f"{self._field_path}: {hint!r} cannot be serialized: use {_SUPPORTED}")
        return result

    def _emit_sequence(
        self, element_hint: Any, value: str, result: str, convert: Callable[[Any, str], str]
    ) -> None:
        """Generate a loop that converts the elements into a tuple; an empty input is reused."""
        element, items = self._new_variable(), self._new_variable()
        self._emit(f"{result} = {value}")
        self._emit(f"if {value}:")
        self._depth += 1
        self._emit(f"{items} = []")
        self._emit(f"for {element} in {value}:")
        self._depth += 1
        self._emit(f"{items}.append({convert(element_hint, element)})")
        self._depth -= 1
        self._emit(f"{result} = tuple({items})")
        self._depth -= 1

    def _emit_mapping(
        self, hints: tuple[Any, ...], value: str, result: str, convert: Callable[[Any, str], str]
    ) -> None:
        """Generate a loop that converts a dict. Raises TypeError unless keys are str or bytes."""
        if underlying(hints[0]) not in (str, bytes):
            raise TypeError(f"{self._field_path}: the keys of a dict must be str or bytes")
        key, item = self._new_variable(), self._new_variable()
        self._emit(f"{result} = {{}}")
        self._emit(f"for {key}, {item} in {value}.items():")
        self._depth += 1
        self._emit(f"{result}[{convert(hints[0], key)}] = {convert(hints[1], item)}")
        self._depth -= 1

    def _emit_union(
        self,
        members: tuple[Any, ...],
        value: str,
        result: str,
        convert: Callable[[Any, str], str],
    ) -> None:
        """Generate branches that select a union's member by type, or a wire message by its tag."""
        encoding = convert == self._encode
        messages = tuple(member for member in members if tag_of(member) is not None)
        others = [member for member in members if tag_of(member) is None]
        check_distinct(self._field_path, others, bool(messages))
        keyword = "if"
        for member in others:
            self._emit(f"{keyword} {self._type_test(member, value, encoding)}:")
            self._depth += 1
            converted = "None" if member is type(None) else convert(member, value)
            self._emit(f"{result} = {converted}")
            self._depth -= 1
            keyword = "elif"
        if messages and encoding:
            for member in messages:
                index = self._codec.index(member)
                self._emit(f"{keyword} type({value}) is class_{index}:")
                self._emit(f"    {result} = encode_{index}({value}, blobs)")
                keyword = "elif"
        elif messages:
            table = self._codec.union(messages)
            decoder = self._new_variable()
            self._emit(f"{keyword} type({value}) is tuple and {value}:")
            self._emit(f"    {decoder} = {table}.get({value}[0])")
            self._emit(
                f"    if {decoder} is None: refuse({self._field_path!r}, 'a known tag', {value}[0])"
            )
            self._emit(f"    {result} = {decoder}({value}, take)")
        self._emit("else:")
        self._emit(f"    refuse({self._field_path!r}, 'one of a union', {value})")

    def _type_test(self, member: Any, value: str, encoding: bool) -> str:
        """Return the source of a condition that ``value`` has the union's type ``member``."""
        if member is type(None):
            return f"{value} is None"
        if encoding and is_enumeration(underlying(member)):
            return f"type({value}) is {self._codec.constant(underlying(member))}"
        if encoding and member is Blob:
            return f"type({value}) is bytes"
        if encoding and typing.get_origin(underlying(member)) is list:
            return f"type({value}) is list"
        return f"type({value}) is {wire_type(member).__name__}"


def blob_reader(blobs: Iterable[bytes]) -> tuple[Callable[[], bytes], Iterator[bytes]]:
    """Return a function that hands a decoder the message's binary payloads one at a time.

    The underlying iterator is returned too, so that the caller can check for unused ones.
    """
    remaining = iter(blobs)
    return remaining.__next__, remaining
