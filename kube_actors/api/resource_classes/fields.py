"""One description of the fields of attrs classes, dataclasses and pydantic models."""

import dataclasses
import sys
import types
from collections import abc
from collections.abc import Callable, Iterator, Mapping
from enum import Enum
from functools import lru_cache, reduce
from operator import or_
from typing import (
    Annotated,
    Any,
    ClassVar,
    Literal,
    NotRequired,
    Protocol,
    Required,
    Union,
    get_args,
    get_origin,
    get_type_hints,
)

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.serialization import camel_case

_ARRAYS: Mapping[Any, type] = {
    list: list,
    tuple: tuple,
    abc.Sequence: tuple,
    set: set,
    frozenset: frozenset,
    abc.Set: frozenset,
}


class _Dataclass(Protocol):
    __dataclass_fields__: ClassVar[dict[str, Any]]


class _PydanticModel(Protocol):
    __pydantic_fields_set__: set[str]


class _OfficialModel(Protocol):
    @property
    def attribute_map(self) -> Mapping[str, str]: ...


Model = attrs.AttrsInstance | _Dataclass | _PydanticModel | _OfficialModel
"""An instance of an attrs class or a dataclass, or a model of pydantic or the official client."""


@frozen
class Field:
    """One field of a class.

    Attributes:
        name: The attribute's name.
        key: Its name in the API object.
        parameter: Its name in the constructor; "" if the class computes it.
        hint: Its type.
        default: Returns its default; None if the field is required.
        schema: OpenAPI keywords that the user added.
        has_factory: ``default`` is the user's function, whose result may vary.
    """

    name: str
    key: str
    parameter: str
    hint: Any
    default: Callable[[], Any] | None
    schema: Mapping[str, Any]
    has_factory: bool = False

    @property
    def stores_null(self) -> bool:
        """True if None is a value of the field, and differs from leaving the field out."""
        core, optional, _ = unwrap(self.hint)
        is_default = self.default and not self.has_factory and self.default() is None
        return (optional or core is Any) and not is_default


def is_pydantic(hint: Any) -> bool:
    """Check whether a type is a pydantic model or a pydantic dataclass."""
    return isinstance(hint, type) and hasattr(hint, "__pydantic_validator__")


def is_model(hint: Any) -> bool:
    """Check whether ``fields_of`` can describe a type."""
    if not isinstance(hint, type) or getattr(hint, "__pydantic_root_model__", False):
        return False
    return attrs.has(hint) or dataclasses.is_dataclass(hint) or is_pydantic(hint)


def is_record(hint: Any) -> bool:
    """Check whether a type has named fields: a model or a TypedDict."""
    return is_model(hint) or hasattr(hint, "__required_keys__")


def unwrap(hint: Any) -> tuple[Any, bool, tuple[Any, ...]]:
    """Split a type into its core, whether it allows None, and the extras of ``Annotated``."""
    origin, arguments = get_origin(hint), get_args(hint)
    if origin in (Annotated, Required, NotRequired):
        core, optional, extras = unwrap(arguments[0])
        return core, optional, (*extras, *arguments[1:])
    if origin in (Union, types.UnionType) and type(None) in arguments:
        core, _, extras = unwrap(
            reduce(or_, (each for each in arguments if each is not type(None)))
        )
        return core, True, extras
    if origin is Literal and None in arguments and len(arguments) > 1:
        return Literal[tuple(each for each in arguments if each is not None)], True, ()
    if origin is Union and all(get_origin(each) is Literal for each in arguments):
        return unwrap(Literal[tuple(word for each in arguments for word in get_args(each))])
    if getattr(hint, "__name__", "") == "JsonValue":  # pydantic's recursive alias.
        return Any, False, ()
    if type(hint).__name__ in ("NewType", "TypeAliasType"):
        return unwrap(getattr(hint, "__supertype__", None) or hint.__value__)
    return hint, False, ()


def members_of(hint: Any) -> tuple[Any, ...]:
    """Return the members of a union, also of nested unions; nothing for another type."""
    if get_origin(hint) not in (Union, types.UnionType):
        return ()
    cores = [unwrap(each)[0] for each in get_args(hint)]
    return tuple(member for core in cores for member in members_of(core) or (core,))


def array_of(hint: Any) -> tuple[type, tuple[Any, ...], bool] | None:
    """Return a collection's class, its item types, and whether each position has its own type."""
    origin, arguments = get_origin(hint) or hint, get_args(hint)
    if not isinstance(origin, type) or origin not in _ARRAYS:
        return None
    is_fixed = origin is tuple and bool(arguments) and ... not in arguments
    return _ARRAYS[origin], arguments if is_fixed else arguments[:1] or (Any,), is_fixed


def mapping_of(hint: Any) -> tuple[Any, ...]:
    """Return the key type and the value type of a dict or Mapping; nothing for another type."""
    return get_args(hint) or (str, Any) if (get_origin(hint) or hint) in (dict, Mapping) else ()


def choices_of(hint: Any) -> dict[Any, Any]:
    """Map the JSON values of a Literal or an Enum to its members; empty for another type."""
    is_enum = isinstance(hint, type) and issubclass(hint, Enum)
    members = hint if is_enum else get_args(hint) if get_origin(hint) is Literal else ()
    return {each.value if isinstance(each, Enum) else each: each for each in members}


def tag_of(records: list[Any]) -> tuple[str, dict[Any, Any]] | None:
    """Find the Literal field that tells classes apart; return its key, and each value's class."""
    for key in (field.key for field in fields_of(records[0])):
        pairs = [
            (value, record)
            for record in records
            for field in fields_of(record)
            if field.key == key and not unwrap(field.hint)[1]
            for value in choices_of(unwrap(field.hint)[0])
        ]
        if len(dict(pairs)) == len(pairs) and {record for _, record in pairs} == set(records):
            return key, dict(pairs)
    return None


def fields_of(cls: Any) -> tuple[Field, ...]:
    """Describe a class's fields. Raises NameError if an annotation names an unknown type."""
    return _fields_of(cls)


@lru_cache(maxsize=1024)
def _fields_of(cls: Any) -> tuple[Field, ...]:
    if is_pydantic(cls):
        return tuple(_pydantic_fields(cls))
    if not is_model(cls):
        return tuple(
            Field(key, key, key, hint, None if key in cls.__required_keys__ else _unknown, {}, True)
            for key, hint in get_type_hints(cls, include_extras=True).items()
        )
    fields = tuple(_attrs_fields(cls) if attrs.has(cls) else _dataclass_fields(cls))
    given = {field.key for field in fields if field.parameter}
    return tuple(field for field in fields if field.parameter or field.key not in given)


def keeps_extras(cls: Any) -> bool:
    """Check for a pydantic model with ``extra="allow"``."""
    return bool(getattr(cls, "model_config", {}).get("extra") == "allow")


def _unknown() -> None:
    """Stand for a default that depends on other fields, or for a key that may be absent."""


def _constant(value: Any) -> Callable[[], Any]:
    return lambda: value


def _attrs_fields(cls: Any) -> Iterator[Field]:
    for field in attrs.fields(attrs.resolve_types(cls)):
        default = None if field.default is attrs.NOTHING else _constant(field.default)
        if has_factory := isinstance(field.default, attrs.Factory):  # type: ignore[arg-type]
            default = _unknown if field.default.takes_self else field.default.factory
        parameter, schema = field.alias if field.init else "", field.metadata.get("schema", {})
        key = camel_case(field.name)
        yield Field(field.name, key, parameter, field.type, default, schema, has_factory)


def _dataclass_fields(cls: Any) -> Iterator[Field]:
    hints = get_type_hints(cls, include_extras=True)
    for field in dataclasses.fields(cls):
        name, schema = field.name, field.metadata.get("schema", {})
        default = None if field.default is dataclasses.MISSING else _constant(field.default)
        if field.default_factory is not dataclasses.MISSING:
            default = field.default_factory
        parameter, has_factory = name if field.init else "", default is field.default_factory
        key = camel_case(name)
        yield Field(name, key, parameter, hints[name], default, schema, has_factory)


def _pydantic_fields(cls: Any) -> Iterator[Field]:
    version = sys.modules["pydantic"].VERSION
    if tuple(map(int, version.split(".")[:2])) < (2, 11):
        raise TypeError(f"{cls.__name__} needs pydantic 2.11 or later, not {version}: upgrade it")
    if hasattr(cls, "model_rebuild"):
        cls.model_rebuild()  # Resolves the names of classes that were defined after this one.
    for name, field in cls.__pydantic_fields__.items():
        default = None if field.is_required() else field.default_factory or _constant(field.default)
        if field.default_factory_takes_validated_data:
            default = _unknown
        alias = field.validation_alias if isinstance(field.validation_alias, str) else field.alias
        schema = {"description": field.description} if field.description else {}
        if isinstance(field.json_schema_extra, dict):
            schema |= field.json_schema_extra
        key = field.serialization_alias or alias or camel_case(name)
        hint = Annotated[field.annotation, field]  # type: ignore[name-defined]
        yield Field(name, key, alias or name, hint, default, schema, bool(field.default_factory))
