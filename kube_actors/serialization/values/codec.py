"""Serialization of Python values to msgpack, preserving their types.

Unlike pickle, decoding imports nothing and calls no constructor. It only fills in instances of
attrs classes, dataclasses, named tuples, enums and exceptions from modules that are already loaded.
"""

import dataclasses
import re
import sys
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Mapping
from enum import Enum
from typing import Any, Final

import attrs
import msgpack

from kube_actors.serialization.values.scalars import SCALARS

_MOVED_TO_CONSENSUS = re.compile(r"^kube_actors\.lab\.(?=(node|data_types|registers|protocols)\b)")
_INTEGER: Final = 0
_INSTANCE: Final = 1
_COLLECTIONS: Final[dict[int, type]] = {2: tuple, 3: set, 4: frozenset}
_MAPPINGS: Final[dict[int, type]] = {5: Counter, 6: OrderedDict}
_CODES: Final = {cls: code for code, cls in (_COLLECTIONS | _MAPPINGS).items()}
_SCALAR_CODES: Final = {scalar.cls: code for code, scalar in SCALARS.items()}
_DEQUE: Final = 15
_DEFAULTDICT: Final = 16
_REFERENCE: Final = 64
_FACTORIES: Final = {bool, int, float, str, bytes, list, dict, deque, *_CODES, *_SCALAR_CODES}
_MALFORMED: Final = (ValueError, TypeError, LookupError, AttributeError, ArithmeticError)
_UNSET: Final = object()
FieldMigration = Callable[[type, dict[str, Any]], dict[str, Any]]


class BadValue(ValueError):
    """Bytes are not an encoded value, or name a class that this process does not have."""


class ValueCodec:
    """Serializes the state, arguments or messages of the user-defined class ``owner``.

    Classes from the same module as ``owner`` are stored without the module's name, so stored data
    can still be read after that file is renamed or run as a script. ``migrate`` converts the stored
    fields of each instance that is decoded. With ``undeclared``, an instance's attributes that are
    not fields are stored too, as far as they are data.
    """

    def __init__(
        self,
        owner: type,
        migrate: FieldMigration = lambda _, fields: fields,
        *,
        undeclared: bool = False,
    ) -> None:
        self._undeclared = undeclared
        self._migrate = migrate
        self._module = owner.__module__
        self._globals = _globals_of(owner)

    def encode(self, value: object) -> bytes:
        """Serialize a value. Raises TypeError, naming the type, if it holds an unsupported one."""
        try:
            packed: bytes = msgpack.packb(value, strict_types=True, default=self._extension)
        except (RecursionError, ValueError) as error:
            raise TypeError(f"cannot serialize the value (is it cyclic?): {error}") from None
        return packed

    def decode(self, data: bytes) -> Any:
        """Deserialize the result of ``encode``. Raises BadValue."""
        try:
            return msgpack.unpackb(data, strict_map_key=False, ext_hook=self._from_extension)
        except BadValue:
            raise
        except (*_MALFORMED, RecursionError) as error:
            raise BadValue(f"not an encoded value: {error!r}") from error

    def reference_to(self, value: object) -> int | None:
        """In a subclass, return a number to encode in place of a value that it keeps elsewhere."""
        return None

    def dereference(self, reference: int) -> object:
        """Return the value for a result of ``reference_to``. Raises BadValue."""
        raise BadValue("not an encoded value: it refers to data that is kept elsewhere")

    def _extension(self, value: Any) -> object:
        """Encode what msgpack cannot, such as a tuple or a huge integer, as an extension type."""
        cls = type(value)
        code = _CODES.get(cls)
        if cls is int:
            size = value.bit_length() // 8 + 1
            return msgpack.ExtType(_INTEGER, value.to_bytes(size, signed=True))
        if code is not None:
            plain = dict(value) if code in _MAPPINGS else list(value)
            return msgpack.ExtType(code, self.encode(plain))
        if cls is deque:
            return msgpack.ExtType(_DEQUE, self.encode([list(value), value.maxlen]))
        if cls is defaultdict:
            factory = self._factory_name(value.default_factory)
            return msgpack.ExtType(_DEFAULTDICT, self.encode([factory, dict(value)]))
        if code := _SCALAR_CODES.get(cls):
            return msgpack.ExtType(code, self.encode(SCALARS[code].split(value)))
        if (reference := self.reference_to(value)) is not None:
            return msgpack.ExtType(_REFERENCE, reference.to_bytes(4))
        contents = _contents(value)
        if self._undeclared and field_names(cls) is not None and isinstance(contents, dict):
            for name, attribute in getattr(value, "__dict__", {}).items():
                if name not in contents and self._is_data(attribute):
                    contents[name] = attribute
        return msgpack.ExtType(_INSTANCE, self.encode([*self.name_of(cls), contents]))

    def _is_data(self, value: object) -> bool:
        try:
            self.encode(value)
        except TypeError:
            return False
        return True

    def _from_extension(self, code: int, data: bytes) -> object:
        """Decode a msgpack extension type that ``_extension`` produced."""
        if code == _INTEGER:
            return int.from_bytes(data, signed=True)
        if code == _REFERENCE:
            return self.dereference(int.from_bytes(data))
        parts = self.decode(data)
        if code == _INSTANCE:
            module, name, contents = parts
            return self._instance(self.find_class(module, name), contents)
        if code == _DEFAULTDICT:
            factory_name = parts[0]
            items = parts[1]
            factory = factory_name and self._find(*factory_name)
            if factory_name and not self._is_factory(factory):
                raise BadValue(f"the factory {factory_name[1]} of a defaultdict is not loaded")
            return defaultdict(factory, items)
        if code == _DEQUE:
            return deque(*parts)
        if code in SCALARS:
            return SCALARS[code].join(*parts)
        container_type = _COLLECTIONS.get(code) or _MAPPINGS[code]
        return container_type(parts)

    def name_of(self, cls: Any) -> list[str]:
        """Return the module and name under which a class is stored. Raises TypeError."""
        name = ["" if cls.__module__ == self._module else cls.__module__, cls.__qualname__]
        if self._find(*name) is not cls:
            raise TypeError(f"cannot serialize {cls.__qualname__}: define it at module level")
        return name

    def find_class(self, module: str, name: str) -> Any:
        """Return the class that ``name_of`` has named. Raises BadValue."""
        cls = self._find(module, name)
        if not isinstance(cls, type):
            raise BadValue(f"the class {name} of {module or self._module} is not loaded")
        return cls

    def fill(self, instance: object, fields: dict[str, Any]) -> None:
        """Set the stored attributes of an instance; new fields get their defaults.

        Raises BadValue if they do not fit its class.
        """
        cls = type(instance)
        fields = self._migrate(cls, fields)
        names = field_names(cls) or ()
        missing = [name for name in names if name not in fields]
        try:
            for name, value in fields.items():
                object.__setattr__(instance, name, value)
            for name in missing:
                if (default := _default(instance, name)) is _UNSET:
                    continue
                if fields.keys() - names:  # It may be one of these, renamed.
                    raise KeyError(name)
                object.__setattr__(instance, name, default)
        except KeyError, AttributeError:
            text = f"{cls.__qualname__} was stored with the fields {sorted(fields)}"
            raise BadValue(text) from None

    def named_tuple(self, cls: Any, items: list[Any]) -> object:
        """Build a named tuple; new fields get their defaults. Raises BadValue."""
        added = cls._fields[len(items) :]
        if len(items) > len(cls._fields) or set(added) - cls._field_defaults.keys():
            raise BadValue(f"{cls.__qualname__} was stored with {len(items)} fields")
        return tuple.__new__(cls, [*items, *(cls._field_defaults[name] for name in added)])

    def _instance(self, cls: Any, contents: Any) -> object:
        """Rebuild an instance of ``cls`` from the data that ``_contents`` returned."""
        if issubclass(cls, Enum):
            return cls(contents)
        if issubclass(cls, Exception):
            return _exception(cls, *contents)
        if issubclass(cls, tuple) and hasattr(cls, "_fields"):
            return self.named_tuple(cls, contents)
        if field_names(cls) is None:
            raise BadValue(f"{cls.__qualname__} is not a dataclass or an attrs class")
        instance = object.__new__(cls)
        self.fill(instance, contents)
        return instance

    def _is_factory(self, factory: Any) -> bool:
        """Check that a defaultdict's factory is a data type or comes from the owner's module.

        Stored data could otherwise name any callable.
        """
        if isinstance(factory, type) and (factory in _FACTORIES or field_names(factory)):
            return True
        name = getattr(factory, "__qualname__", "")
        return getattr(factory, "__module__", "") == self._module and name in self._globals

    def _factory_name(self, factory: Any) -> list[str] | None:
        if factory is not None and not self._is_factory(factory):
            raise TypeError(
                f"cannot serialize a defaultdict of {factory!r}: use a type such as list, or a "
                f"function at the top level of {self._module}"
            )
        return None if factory is None else self.name_of(factory)

    def _find(self, module: str, name: str) -> Any:
        target: Any = sys.modules.get(module) or sys.modules.get(_moved(module))
        for depth, part in enumerate(name.split(".")):
            scope = getattr(target, "__dict__", {}) if module or depth else self._globals
            target = scope.get(part)
        return target


def _moved(module: str) -> str:
    """Return today's name of a module of this package whose classes older logs have stored."""
    return _MOVED_TO_CONSENSUS.sub("kube_actors.consensus.", module)


def _globals_of(cls: type) -> Mapping[str, Any]:
    """Return the namespace that defined a class; a file run by path is not in ``sys.modules``."""
    for member in (member for base in cls.__mro__ for member in vars(base).values()):
        scope: Mapping[str, Any] = getattr(member, "__globals__", {})
        if scope.get("__name__") == cls.__module__ and scope.get(cls.__name__) is cls:
            return scope
    return getattr(sys.modules.get(cls.__module__), "__dict__", {})


def field_names(cls: type) -> list[str] | None:
    """Return the field names of an attrs class or a dataclass, and None for any other class."""
    if attrs.has(cls):
        return [field.name for field in attrs.fields(cls)]
    if dataclasses.is_dataclass(cls):
        return [field.name for field in dataclasses.fields(cls)]
    return None


def _contents(value: Any) -> object:
    """Return the data to store for an instance, from which ``_instance`` rebuilds it."""
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, Exception):
        return [list(value.args), vars(value)]
    if isinstance(value, tuple) and hasattr(value, "_fields"):
        return list(value)
    if (names := field_names(type(value))) is not None:
        return {name: getattr(value, name) for name in names}
    raise TypeError(
        f"cannot serialize {type(value).__qualname__}: use None, numbers, strings, bytes, lists, "
        "tuples, sets, dicts, deques, times, UUIDs, enums, dataclasses or attrs classes"
    )


def _exception(cls: Any, args: list[Any], attributes: dict[str, Any]) -> Exception:
    # Built-in exceptions keep fields outside ``args``, which only their constructor sets.
    error: Exception = cls(*args) if cls.__module__ == "builtins" else cls.__new__(cls)
    error.args = tuple(args)
    vars(error).update(attributes)
    return error


def _default(instance: Any, name: str) -> object:
    """Return the default of a field, or ``_UNSET``. Raises KeyError if it needs a value."""
    cls = instance.__class__
    if attrs.has(cls):
        field: Any = attrs.fields_dict(cls)[name]
        if factory := getattr(field.default, "factory", None):
            return factory(instance) if field.default.takes_self else factory()
    else:
        field = cls.__dataclass_fields__[name]
        if field.default_factory is not dataclasses.MISSING:
            return field.default_factory()
    if field.default is not attrs.NOTHING and field.default is not dataclasses.MISSING:
        return field.default
    if field.init:
        raise KeyError(name)
    return _UNSET
