"""Decides whether a default factory's result may become the constant default of a CRD.

Calling a factory twice is not enough: the clock and the environment give the same result twice.
So its code must also refer only to data, and to classes and functions that do the same.
"""

import builtins
import dis
import inspect
import re
from collections.abc import Iterator
from contextlib import suppress
from copy import copy, deepcopy
from decimal import Decimal
from functools import partial
from types import BuiltinMethodType, CodeType, FunctionType, MethodType, ModuleType
from typing import Any, get_origin

from kube_actors.api.resource_classes.fields import Field, fields_of, is_model, is_record
from kube_actors.api.resource_classes.scalars import json_type
from kube_actors.api.resource_classes.writing import encode
from kube_actors.serialization import Malformed

_PURE = (copy, deepcopy, sorted, range, zip, enumerate, len, min, max, sum, None)
_IMPURE_NAMES = {"now", "utcnow", "today", "cwd", "home", "read_text", "read_bytes"}
_TIME = re.compile(r"\d{4}-\d\d-\d\d(T[\d:.]+)?")
_NUMBER = re.compile(r"\d+(?:\.\d+)?")
_SAMPLES = 36
"""A factory that tosses a coin gives this many ordered results once in two billion declarations."""


def has_constant_default(field: Field) -> bool:
    """Check whether a field with a default has the same default in every instance and process."""
    return not field.has_factory or (_is_pure(field.default, set()) and not is_generated(field))


def is_generated(field: Field) -> bool:
    """Check whether a field's factory gives different values, other than numbers that only rise."""
    assert field.default is not None
    with suppress(Malformed):
        samples = [_TIME.sub("", repr(encode(field.default(), ""))) for _ in range(_SAMPLES)]
        numbers = [[Decimal(each) for each in _NUMBER.findall(sample)] for sample in samples]
        return len({_NUMBER.sub("", each) for each in samples}) > 1 or numbers != sorted(numbers)
    return False


def _is_pure(thing: Any, seen: set[int]) -> bool:
    if id(thing) in seen or any(thing is each for each in _PURE):
        return True
    seen = seen | {id(thing)}
    parts: list[Any]
    if isinstance(thing, partial):
        parts = [thing.func, *thing.args, *thing.keywords.values()]
    elif isinstance(thing, MethodType) and isinstance(thing.__self__, type):
        parts = [thing.__self__, thing.__func__]  # Such as date.today under virtual time.
    elif isinstance(thing, MethodType | BuiltinMethodType):
        return thing.__name__ not in _IMPURE_NAMES and _is_pure(thing.__self__, seen)
    elif isinstance(thing, FunctionType):
        parts = [*(thing.__defaults__ or ()), *_references(thing, thing.__code__)]
    elif is_model(thing):
        parts = [field.default for field in fields_of(thing) if field.has_factory]
    else:
        cls = get_origin(thing) or (thing if isinstance(thing, type) else type(thing))
        return is_record(cls) or bool(json_type(cls))
    return all(_is_pure(part, seen) for part in parts)


def _references(function: FunctionType, code: CodeType) -> Iterator[Any]:
    """Yield what a function's code refers to, and an opaque object for anything unknown."""
    known = vars(builtins) | function.__globals__
    with suppress(ValueError):  # A variable of the enclosing function has no value yet.
        known |= inspect.getclosurevars(function).nonlocals
    for step in dis.get_instructions(code):
        if isinstance(step.argval, CodeType):
            yield from _references(function, step.argval)
        elif step.opname == "IMPORT_NAME" or _IMPURE_NAMES.intersection(code.co_names):
            yield object()
        elif step.opname == "LOAD_GLOBAL" or (
            step.opname == "LOAD_DEREF" and step.argval in function.__code__.co_freevars
        ):
            found = known.get(step.argval, object())
            names = [name for name in code.co_names if name != step.argval]
            used = [
                vars(found)[n] for n in names if isinstance(found, ModuleType) and n in vars(found)
            ]
            yield from used or [found]
