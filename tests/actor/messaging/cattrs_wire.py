"""A second implementation of the wire format, with cattrs, as an oracle for the codec.

A message is the tuple ``(tag, field, …)``, nested ones likewise, in the order of declaration;
nothing is coerced, but a whole number is a float to its sender; a ``Blob`` leaves its length and
crosses beside the tuple. cattrs writes the functions over fields (``make_hetero_tuple_…_fn``),
hooks say what a value of each annotation is. It shares no line with ``codec``, and has the same
two methods, so that either can stand in ``wire``; docs/internals/design.md has its cost there.
"""

import enum
import threading
import types
import typing
from collections.abc import Callable, Iterator
from operator import attrgetter
from typing import Any

import attrs
from cattrs import Converter
from cattrs.cols import mapping_structure_factory, mapping_unstructure_factory
from cattrs.gen import make_hetero_tuple_structure_fn, make_hetero_tuple_unstructure_fn

from kube_actors.actor import Blob
from kube_actors.actor.message import class_of, tag_of

Hook = Callable[..., Any]
EXACT: tuple[type, ...] = (int, bool, bytes, type(None))


class WrongType(ValueError):
    """A value does not match its annotation."""


def exactly(kind: type) -> Hook:
    """Let a value through unchanged if its type is ``kind``, and not a subclass of it."""

    def check_type(value: Any, _: Any = None) -> Any:
        if type(value) is not kind:
            raise WrongType(f"{value!r:.60} is no {kind.__name__}")
        return value

    return check_type


def text_out(value: Any) -> str:
    """Let subclasses of str (enumerations) leave as the text they are."""
    if type(value) is not str:
        if not isinstance(value, str):
            raise WrongType(f"{value!r:.60} is no text")
        return str(value)
    return value


def float_out(value: Any) -> float:
    """Let a whole number leave as a float, but no bool."""
    if type(value) is int:
        return float(value)
    if type(value) is not float:
        raise WrongType(f"{value!r:.60} is no float")
    return value


class CattrsWire:
    """A converter with the two functions that ``wire`` asks its codec for."""

    def __init__(self) -> None:
        self._context = threading.local()
        self._building: dict[tuple[str, type], list[Hook]] = {}
        self._enumerations: set[type] = set()
        self.encoders: dict[type, Hook] = {}
        self.decoders: dict[str, Hook] = {}
        self.converter = Converter(detailed_validation=False, forbid_extra_keys=True)
        self._register_scalars()
        for predicate, unstructure, structure in (
            (_is_sequence, self._sequence_out, self._sequence_in),
            (_is_mapping, self._mapping_out, self._mapping_in),
            (_is_union, self._union_out, self._union_in),
            (_is_renamed, self._renamed_out, self._renamed_in),
            (_is_message, self._message_out, self._message_in),
        ):
            self.converter.register_unstructure_hook_factory(predicate, unstructure)
            self.converter.register_structure_hook_factory(predicate, structure)
        self.converter.register_unstructure_hook_func(_is_blob, self._blob_out)
        self.converter.register_structure_hook_func(_is_blob, self._blob_in)

    def _register_scalars(self) -> None:
        for kind in EXACT:
            self._register(kind, exactly(kind), exactly(kind))
        self._register(str, text_out, exactly(str))
        self._register(float, float_out, exactly(float))

    def _register(self, kind: Any, unstructure: Hook, structure: Hook) -> None:
        self.converter.register_unstructure_hook(kind, unstructure)
        self.converter.register_structure_hook(kind, structure)

    def encoder(self, cls: type) -> Hook:
        """Make the function from (message, list that receives its blobs) to a tuple."""
        hook = self.converter.get_unstructure_hook(cls)
        context = self._context

        def encode(message: Any, blobs: list[bytes]) -> Any:
            context.blobs = blobs
            return hook(message)

        self.encoders[cls] = encode
        return encode

    def decoder(self, tag: object) -> Hook:
        """Make the function from (tuple, function giving the next blob) to a message."""
        cls = class_of(tag) if type(tag) is str else None
        if cls is None:
            raise WrongType(f"unknown tag {tag!r:.60}")
        hook = self.converter.get_structure_hook(cls)
        context = self._context

        def decode(value: Any, take: Callable[[], bytes]) -> Any:
            context.take = take
            return hook(value, cls)

        self.decoders[typing.cast(str, tag)] = decode
        return decode

    # -- what a value of each annotation is ----------------------------------------------

    def _blob_out(self, value: Any) -> int:
        if type(value) is not bytes:
            raise WrongType(f"{value!r:.60} is no blob")
        self._context.blobs.append(value)
        return len(value)

    def _blob_in(self, value: Any, _: Any) -> bytes:
        blob = self._context.take()
        if type(value) is not int or type(blob) is not bytes or len(blob) != value:
            raise WrongType(f"no blob of {value!r:.60} bytes came")
        return blob

    def _register_enumeration(self, kind: type[enum.Enum]) -> None:
        """Register by class, as int and str are: a hook of theirs is also their subclasses'."""
        values = {member: member.value for member in kind}
        members = {member.value: member for member in kind}
        (wire,) = {type(value) for value in members}

        def unstructure(value: Any) -> Any:
            if type(value) is not kind:
                raise WrongType(f"{value!r:.60} is no {kind.__name__}")
            return values[value]

        def structure(value: Any, _: Any) -> Any:
            if type(value) is not wire or value not in members:
                raise WrongType(f"{value!r:.60} is no {kind.__name__}")
            return members[value]

        self._register(kind, unstructure, structure)
        self._enumerations.add(kind)

    def _sequence_out(self, hint: Any) -> Hook:
        arguments = typing.get_args(hint)
        if arguments[-1] is not ...:
            return _counted(
                len(arguments), make_hetero_tuple_unstructure_fn(hint, self.converter, tuple)
            )
        item_hook = self.converter.get_unstructure_hook(arguments[0])

        def unstructure(value: Any) -> tuple[Any, ...]:
            if type(value) is not tuple:
                raise WrongType(f"{value!r:.60} is no tuple")
            return tuple([item_hook(item) for item in value]) if value else value

        return unstructure

    def _sequence_in(self, hint: Any) -> Hook:
        arguments = typing.get_args(hint)
        if arguments[-1] is not ...:
            return _counted(len(arguments), make_hetero_tuple_structure_fn(hint, self.converter))
        kind = arguments[0]
        item_hook = self.converter.get_structure_hook(arguments[0])

        def structure(value: Any, _: Any) -> tuple[Any, ...]:
            if type(value) is not tuple:
                raise WrongType(f"{value!r:.60} is no tuple")
            return tuple([item_hook(item, kind) for item in value]) if value else value

        return structure

    def _mapping_out(self, hint: Any) -> Hook:
        return _after(exactly(dict), mapping_unstructure_factory(hint, self.converter))

    def _mapping_in(self, hint: Any) -> Hook:
        return _after(exactly(dict), mapping_structure_factory(hint, self.converter))

    def _union_out(self, hint: Any) -> Hook:
        kinds: dict[type, Hook] = {}
        for member in typing.get_args(hint):
            runtime_type = _plain(member)
            runtime_type = typing.get_origin(runtime_type) or runtime_type
            kinds[runtime_type] = self.converter.get_unstructure_hook(member)

        def unstructure(value: Any) -> Any:
            hook = kinds.get(type(value))
            if hook is None:
                raise WrongType(f"{value!r:.60} is none of {hint}")
            return hook(value)

        return unstructure

    def _union_in(self, hint: Any) -> Hook:
        kinds: dict[type, Hook] = {}
        tags: dict[str, Hook] = {}
        for member in typing.get_args(hint):
            hook = self.converter.get_structure_hook(member)
            tag = tag_of(member)
            if tag is not None:
                tags[tag] = hook
            else:
                kinds[_on_the_wire(member)] = hook

        def structure(value: Any, _: Any) -> Any:
            kind = type(value)
            hook = tags.get(value[0]) if kind is tuple and tags and value else kinds.get(kind)
            if hook is None:
                raise WrongType(f"{value!r:.60} is none of {hint}")
            return hook(value, None)

        return structure

    def _renamed_out(self, hint: Any) -> Hook:
        return self.converter.get_unstructure_hook(_plain(hint))

    def _renamed_in(self, hint: Any) -> Hook:
        return self.converter.get_structure_hook(_plain(hint))

    def _message_out(self, cls: type) -> Hook:
        return self._once("out", cls, self._write_out)

    def _message_in(self, cls: type) -> Hook:
        return self._once("in", cls, self._write_in)

    def _once(self, verb: str, cls: type, write: Callable[[type], Hook]) -> Hook:
        """Write a hook; inside itself (a Txn in a Txn) it is found when it is called."""
        building = self._building.get((verb, cls))
        if building is not None:

            def deferred_hook(*arguments: Any) -> Any:
                return building[0](*arguments)

            return deferred_hook
        self._building[verb, cls] = cell = []
        try:
            cell.append(write(cls))
        finally:
            del self._building[verb, cls]
        return cell[0]

    def _write_out(self, cls: type) -> Hook:
        tag = tag_of(cls)
        names = _names(cls)
        hints = self._hints(cls)
        convert = make_hetero_tuple_unstructure_fn(None, self.converter, tuple, hints)
        get = _getter(names)

        def unstructure(message: Any) -> tuple[Any, ...]:
            if type(message) is not cls:
                raise WrongType(f"{message!r:.60} is no {cls.__name__}")
            return (tag, *convert(get(message)))

        return unstructure

    def _write_in(self, cls: type) -> Hook:
        tag = tag_of(cls)
        hints = self._hints(cls)
        count, shape = len(hints) + 1, tuple[hints or ((),)]  # type: ignore[valid-type]
        convert = make_hetero_tuple_structure_fn(shape, self.converter) if hints else _nothing

        def structure(value: Any, _: Any) -> Any:
            if type(value) is not tuple or len(value) != count or value[0] != tag:
                raise WrongType(f"{value!r:.60} is no {cls.__name__}")
            return cls(*convert(value[1:], None))

        return structure

    def _hints(self, cls: type) -> tuple[Any, ...]:
        hints = typing.get_type_hints(cls)
        for kind in {inner for hint in hints.values() for inner in _inside(hint)}:
            if _is_enumeration(kind) and kind not in self._enumerations:
                self._register_enumeration(kind)
        return tuple(hints[name] for name in _names(cls))


def _nothing(*_: object) -> tuple[()]:
    return ()


def _getter(names: tuple[str, ...]) -> Callable[[Any], tuple[Any, ...]]:
    if len(names) > 1:
        return attrgetter(*names)
    return lambda message: tuple([getattr(message, name) for name in names])


def _counted(count: int, hook: Hook) -> Hook:
    def check(value: Any, *_: Any) -> Any:
        if type(value) is not tuple or len(value) != count:
            raise WrongType(f"{value!r:.60} is no tuple of {count}")
        return hook(value)

    return check


def _after(check: Hook, hook: Hook) -> Hook:
    return lambda value, *_: hook(check(value))


def _names(cls: type) -> tuple[str, ...]:
    return tuple(field.name for field in attrs.fields(cls))


def _inside(hint: Any) -> Iterator[Any]:
    yield _plain(hint)
    for inner in typing.get_args(hint):
        yield from _inside(inner)


def _plain(hint: Any) -> Any:
    while isinstance(hint, typing.NewType):
        hint = hint.__supertype__
    return hint


def _on_the_wire(hint: Any) -> type:
    if hint is Blob:
        return int
    hint = _plain(hint)
    if _is_enumeration(hint):
        return type(next(iter(hint)).value)
    return typing.cast(type, typing.get_origin(hint) or hint)


def _is_blob(hint: Any) -> bool:
    return hint is Blob


def _is_message(hint: Any) -> bool:
    return isinstance(hint, type) and tag_of(hint) is not None


def _is_enumeration(hint: Any) -> bool:
    return isinstance(hint, type) and issubclass(hint, enum.Enum)


def _is_sequence(hint: Any) -> bool:
    return typing.get_origin(hint) is tuple


def _is_mapping(hint: Any) -> bool:
    return typing.get_origin(hint) is dict


def _is_union(hint: Any) -> bool:
    return typing.get_origin(hint) in (typing.Union, types.UnionType)


def _is_renamed(hint: Any) -> bool:
    return isinstance(hint, typing.NewType) and hint is not Blob
