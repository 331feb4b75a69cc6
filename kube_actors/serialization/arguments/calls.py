"""The decorators that check each call's arguments."""

import inspect
import math
import os
import reprlib
import sys
from collections import ChainMap, defaultdict
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import timedelta
from enum import Enum
from functools import cached_property, partial, reduce, wraps
from operator import or_
from typing import Any, Final, ForwardRef, NamedTuple, TypeVar, cast, get_args

from kube_actors._base.near_miss import did_you_mean
from kube_actors.serialization.arguments.fitting import (
    Unresolved,
    alternatives,
    fits,
    remedy,
    words,
)
from kube_actors.serialization.units import seconds_of, unit_of

F = TypeVar("F", bound=Callable[..., Any])
_SIGNED: Final = ("seed", "skew_s", "offset_s")
_SECONDS: Final = "seconds, or a duration such as '5m'"
_SHORT: Final = reprlib.Repr()
_SHORT.maxstring = _SHORT.maxother = 80


class BadArgument(TypeError, ValueError):
    """An argument has a wrong type or an impossible value; the message names it."""


class _Problem(NamedTuple):
    name: str
    text: str


def checked[F: Callable[..., Any]](function: F) -> F:
    """Check the arguments of a function, or of a class's constructor. It raises BadArgument."""
    return checked_as(BadArgument)(function)


def checked_as(error: Callable[[str], Exception]) -> Callable[[F], F]:
    """Return a decorator like ``checked``, which raises ``error``."""

    def decorate(target: F) -> F:
        if isinstance(target, type):
            init = _function(cast("Any", target).__init__, error, is_constructor=True)
            type.__setattr__(target, "__init__", init)
            return target
        is_async = inspect.iscoroutinefunction(target)
        return cast("F", (_coroutine if is_async else _function)(target, error))

    return decorate


def _function(
    function: Callable[..., Any], error: Callable[[str], Exception], *, is_constructor: bool = False
) -> Any:
    """A constructor changes nothing, so it runs even with a bad argument: its own error for that
    argument is the more specific one.
    """
    signature = _Signature(function)

    @wraps(function)
    def call(*args: Any, **keywords: Any) -> Any:
        if signature.is_plain(args, keywords):
            return function(*args, **keywords)
        args, problems = signature.read(args, keywords)
        if not problems:
            return function(*args, **keywords)
        try:
            if is_constructor:
                function(*args, **keywords)
        except Exception as failure:
            is_own = isinstance(failure, ValueError | TypeError)
            if is_own and any(each.name in str(failure) for each in problems):
                raise
        raise error(problems[0].text)

    return call


def _coroutine(function: Callable[..., Any], error: Callable[[str], Exception]) -> Any:
    signature = _Signature(function)

    @wraps(function)
    async def call(*args: Any, **keywords: Any) -> Any:
        if not signature.is_plain(args, keywords):
            args, problems = signature.read(args, keywords)
            if problems:
                raise error(problems[0].text)
        return await function(*args, **keywords)

    return call


class _Parameter:
    def __init__(self, parameter: inspect.Parameter, annotation: Any, deletes: bool) -> None:
        self.name, self.default = parameter.name, parameter.default
        # None stands for an empty default, but must not widen a deletion to all objects.
        self._takes_none = self.default in ("", 0, ()) and not deletes
        if timedelta in (kinds := alternatives(annotation)):  # Both become numbers.
            annotation = reduce(or_, (each for each in kinds if each not in (str, timedelta)))
        self.annotation = annotation
        self.is_self = self.name == "self"
        self._kinds = kinds = alternatives(annotation)
        is_number = int in kinds or float in kinds
        self._is_seconds = is_number and (unit_of(self.name) == "s" or self.name == "seconds")
        self._takes_words = Sequence[str] in kinds or tuple[str, ...] in kinds
        self._is_unsigned = is_number and not self.name.endswith(_SIGNED)
        self.plain = {each for each in kinds if isinstance(each, type)} - {int, float}
        """The classes whose instances need no check: nearly all calls have only such arguments."""
        if Any in kinds or any(get_args(each) == (str, Any) for each in kinds):
            self.plain.add(dict)

    def read(self, given: Any, problems: list[_Problem]) -> Any:
        """Return the value to pass on, and add to ``problems`` if it has one."""
        kind = type(given)
        if kind in self.plain or given is self.default or self.is_self:
            return given
        if (kind is int or kind is float) and kind in self._kinds and given >= 0:
            return given
        if kind is tuple and self._takes_words and all(type(each) is str for each in given):
            return given
        value = self._converted(given)
        if fits(value, self.annotation):
            if self._is_unsigned and isinstance(value, int | float) and value < 0:
                problems.append(_Problem(self.name, f"{self.name} takes 0 or more, not {given!r}"))
            return value
        if value is None and self._takes_none:
            return self.default
        wanted = _SECONDS if self._is_seconds else words(self.annotation)
        text = f"{self.name} takes {wanted}, not {_SHORT.repr(given)}"
        problems.append(_Problem(self.name, text + remedy(value, self.annotation)))
        if inspect.iscoroutine(value):
            value.close()  # Its "never awaited" would repeat this error.
        return value

    def _converted(self, value: Any) -> Any:
        if self._is_seconds and isinstance(value, str | timedelta):
            with suppress(ValueError):
                value = seconds_of(value)
        if self._is_seconds and float not in self._kinds and isinstance(value, float):
            return math.ceil(value) if math.isfinite(value) else value
        if isinstance(value, Enum) and isinstance(value, str) and str in self._kinds:
            return value.value  # In a format string it would be its class and name.
        if str in self._kinds and not fits(value, self.annotation):
            if isinstance(value, os.PathLike):
                return os.fspath(value)
            if self.name.endswith("_version") and type(value) is int and value:
                return str(value)
        return value


class _Signature:
    """A function's parameters. They are read at the first call, since most are never called."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self._function = function

    @cached_property
    def _parameters(self) -> tuple[list[_Parameter], dict[str, _Parameter], list[_Parameter], bool]:
        """The positional ones, those by name, that of ``*args``, and whether it has ``**``."""
        found = inspect.signature(self._function).parameters.values()
        module = vars(sys.modules[inspect.unwrap(self._function).__module__])
        deletes = self._function.__name__.startswith("delete")
        read = [
            (each, _Parameter(each, _resolved(each.annotation, module), deletes)) for each in found
        ]
        by_name = (inspect.Parameter.POSITIONAL_OR_KEYWORD, inspect.Parameter.KEYWORD_ONLY)
        return (
            [own for each, own in read if each.kind <= each.POSITIONAL_OR_KEYWORD],
            {each.name: own for each, own in read if each.kind in by_name},
            [own for each, own in read if each.kind is each.VAR_POSITIONAL],
            any(each.kind is each.VAR_KEYWORD for each in found),
        )

    def is_plain(self, args: tuple[Any, ...], keywords: dict[str, Any]) -> bool:
        """Check quickly for a call in which every argument is of exactly an annotated class."""
        positional, named, _, _ = self._parameters
        for value, parameter in zip(args, positional, strict=False):
            if type(value) not in parameter.plain and not parameter.is_self:
                return False
        for name, value in keywords.items():
            if name not in named or type(value) not in named[name].plain:
                return False
        return len(args) <= len(positional)

    def read(
        self, args: tuple[Any, ...], keywords: dict[str, Any]
    ) -> tuple[tuple[Any, ...], list[_Problem]]:
        """Return the arguments to pass on, and their problems. ``keywords`` change in place."""
        positional, named, rest, takes_any = self._parameters
        problems: list[_Problem] = []
        owner = self._function.__qualname__.removesuffix(".__init__")
        if len(args) > len(positional) and not rest and len(named) > len(positional):
            raise TypeError(f"{owner}() got too many positional arguments: write {self._form()}")
        for name, value in keywords.items():
            if name in named:
                keywords[name] = named[name].read(value, problems)
            elif not takes_any:
                hint = did_you_mean(name, named.keys() - {"self"})
                raise TypeError(f"{owner}() got an unexpected keyword argument {name!r}{hint}")
        pairs = zip(args, positional + rest * len(args), strict=False)
        had_problems = bool(problems)
        read = tuple(parameter.read(value, problems) for value, parameter in pairs)
        if problems and not had_problems and "namespace" in named and len(args) > 3:
            # Among three names or more, a wrong type usually comes from a wrong order.
            name, text = problems[0]
            problems[0] = _Problem(name, f"{text}; the order of the arguments is {self._form()}")
        return read + args[len(read) :], problems

    def _form(self) -> str:
        """Return the form of a call, as in ``evict(name, namespace=…)``."""
        positional, named, _, _ = self._parameters
        form = [each.name for each in positional if not each.is_self]
        form += [f"{name}=…" for name, each in named.items() if each not in positional]
        name = self._function.__qualname__.removesuffix(".__init__").rpartition(".")[2]
        return f"{name}({', '.join(form)})"


def _resolved(annotation: Any, module: dict[str, Any]) -> Any:
    """Evaluate an annotation that is written as a string."""
    if annotation is inspect.Parameter.empty:
        return Any
    text = annotation.__forward_arg__ if isinstance(annotation, ForwardRef) else annotation
    if not isinstance(text, str):
        return annotation
    unknown: dict[str, Any] = defaultdict(partial(cast, type, Unresolved))
    return eval(text, {}, ChainMap(module, vars(sys.modules["builtins"]), unknown))
