"""Decides whether a value fits an annotation, and words what the annotation takes. Pure."""

import inspect
import os
from collections.abc import Callable, Iterable, Mapping
from enum import Enum
from numbers import Integral, Number
from pathlib import Path
from types import NoneType, UnionType
from typing import Any, Final, Literal, TypeVar, Union, Unpack, get_args, get_origin

from kube_actors._base.callbacks import takes
from kube_actors._base.near_miss import did_you_mean

_FUNCTION: Final[object] = Callable
_ASYNC: Final = ": write it with `def`, not `async def`"
_WORDS: Final[Mapping[object, str]] = {
    str: "a string",
    bytes: "bytes",
    bool: "True or False",
    int: "an integer",
    float: "a number",
    NoneType: "None",
    Path: "a path",
    os.PathLike: "a path",
    type: "a class",
}
_ALSO: Final[Mapping[object, Any]] = {
    bytes: bytes | bytearray | memoryview,
    int: Integral,
    float: Number,
    Path: os.PathLike,
    dict: Mapping,
}
"""The classes that serve as well as the annotated one."""


class Unresolved:
    """Stands for a name that a module imports only for type checkers. Every value fits it."""


def alternatives(annotation: Any) -> tuple[Any, ...]:
    """Return the members of a union, or else the annotation alone."""
    if get_origin(annotation) in (Union, UnionType):
        return tuple(each for member in get_args(annotation) for each in alternatives(member))
    return (NoneType if annotation is None else getattr(annotation, "__supertype__", annotation),)


def fits(value: object, annotation: Any) -> bool:
    """Check a value against an annotation. A coroutine object fits nothing: it lacks ``await``."""
    if inspect.iscoroutine(value):
        return False
    return any(_fits(value, each) for each in alternatives(annotation))


def _fits(value: Any, annotation: Any) -> bool:
    origin, parameters = get_origin(annotation) or annotation, get_args(annotation)
    if origin is Literal:
        return value in parameters
    if origin in (Any, object, Unresolved) or not isinstance(origin, type):
        return True
    if origin is bool:
        return isinstance(value, Integral) and int(value) in (0, 1)
    if origin in (int, float):
        is_number = isinstance(value, _ALSO[origin]) and not isinstance(value, bool)
        return is_number and value == value  # NaN differs from itself.
    if origin is _FUNCTION:
        return callable(value) and not _function_problem(value, annotation)
    if issubclass(origin, Mapping) and parameters:
        return isinstance(value, Mapping) and _items_fit(value.values(), parameters[1])
    if _is_collection(annotation):
        if isinstance(value, list | tuple | set):
            return _items_fit(value, parameters[0])
        return isinstance(value, Iterable) and not isinstance(value, str | bytes)
    return _is_like(value, origin)


def _is_collection(annotation: Any) -> bool:
    origin = get_origin(annotation)
    is_record = origin is tuple and ... not in get_args(annotation)
    return isinstance(origin, type) and issubclass(origin, Iterable) and not is_record


def _items_fit(items: Iterable[object], annotation: Any) -> bool:
    if annotation is Any:
        return True
    if str in alternatives(annotation):  # These are words of a command line, or of a header.
        annotation = Union[annotation, float, Path]  # noqa: UP007
    return all(fits(item, annotation) for item in items)


def _is_like(value: object, kind: type) -> bool:
    """Check for an instance, or for a user's own class that imitates ``kind``."""
    if kind in type(value).__mro__:
        return True
    if kind in _WORDS or kind.__module__ == "builtins" or issubclass(kind, Enum):
        return isinstance(value, _ALSO.get(kind, kind))
    if getattr(kind, "_is_protocol", False) and callable(value) and "__call__" in vars(kind):
        return True
    if type(value).__module__ == "builtins" and not inspect.ismodule(value):
        return False
    names = [name for name in (*dir(kind), *inspect.get_annotations(kind)) if name[0] != "_"]
    return not names or any(hasattr(value, name) for name in names)


def _function_problem(function: Any, annotation: Any) -> str:
    parameters, result = get_args(annotation) or (..., Any)
    may_await = any(
        each in (Any, Unresolved) or hasattr(get_origin(each) or each, "__await__")
        for each in alternatives(result)
    )
    if inspect.iscoroutinefunction(function) and not may_await:
        return _ASYNC
    is_counted = isinstance(parameters, list) and all(
        isinstance(each, type | TypeVar | UnionType) or get_args(each) for each in parameters
    )
    if is_counted and not any(map(_is_variadic, parameters)):
        count = len(parameters)
        return (
            "" if takes(function, count) else f": it must take {count} argument{'s'[count == 1 :]}"
        )
    return ""


def _is_variadic(parameter: Any) -> bool:
    """Check for ``*Ts`` or ``*tuple[…]``, which stand for any number of parameters."""
    return get_origin(parameter) is Unpack or getattr(parameter, "__unpacked__", False)


def words(annotation: Any) -> str:
    """Describe the values that fit, as in "a string or None"."""
    *others, last = dict.fromkeys(
        word for each in alternatives(annotation) for word in _words(each)
    )
    return f"{', '.join(others)} or {last}" if others else last


def _words(annotation: Any) -> list[str]:
    origin = get_origin(annotation) or annotation
    if origin is Literal:
        return list(map(repr, get_args(annotation)))
    if origin in _WORDS:
        return [_WORDS[origin]]
    if origin in (Any, object, Unresolved) or not isinstance(origin, type):
        return ["a value"]
    if origin is _FUNCTION:
        return ["a function"]
    if issubclass(origin, Mapping):
        item = words(get_args(annotation)[1]) if get_args(annotation) else "a value"
        return ["a dict" if item == "a value" else f"a dict (each value {item})"]
    if _is_collection(annotation):
        item = words(get_args(annotation)[0])
        return ["a list" if item == "a value" else f"a list (each {item})"]
    name = origin.__name__.lstrip("_")
    return [f"{'an' if name[0] in 'AEIOU' else 'a'} {name}"]


def remedy(value: object, annotation: Any) -> str:
    """Return the end of an error message, if the mistake is a common one; else ""."""
    if inspect.iscoroutine(value):
        is_function = any(get_origin(each) is _FUNCTION for each in alternatives(annotation))
        return ": pass the function, do not call it" if is_function else ": it lacks an `await`"
    for each in alternatives(annotation):
        origin = get_origin(each)
        if origin is Literal and isinstance(value, str):
            return did_you_mean(value, map(str, get_args(each)))
        if origin is _FUNCTION and callable(value):
            return _function_problem(value, each)
        if _is_collection(each) and get_args(each)[1:] in ((), (...,)):
            if isinstance(value, list | tuple):
                misfits = (item for item in value if not _items_fit([item], get_args(each)[0]))
                return remedy(next(misfits, None), get_args(each)[0])
            if value is not None and fits(value, get_args(each)[0]):
                return f": write {value.split() if isinstance(value, str) else [value]!r}"
        if isinstance(value, type) and each in value.__mro__:
            return f": write {value.__name__}(…)"
    return ""
