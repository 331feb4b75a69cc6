"""Detects two mistakes in a protocol: handlers that never return, and state shared by nodes.

Each check wraps a whole run or search, and costs nothing per step.
"""

import linecache
import re
import signal
import threading
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from copy import deepcopy
from enum import Enum
from logging import Logger
from types import FrameType, FunctionType, ModuleType
from typing import Any, Final, NamedTuple

from kube_actors.consensus import LabError, Node, locate

HANDLER_LIMIT_S = 5.0
"""The CPU time after which a handler counts as endless."""
_SAMPLES: Final = 5
_DEPTH_MAX: Final = 6
_COPIED_CHARS_MAX: Final = 500
_ADVICE: Final = (
    "all nodes share it and it survives a crash, so create it in on_start as an attribute of self"
)


class _Unset(Enum):
    """The placeholder for the value of a variable that does not exist.

    An enum is used because copying an enum member preserves its identity.
    """

    VALUE = 0


_UNSET: Final = _Unset.VALUE


class _Interrupt(BaseException):
    """Raised inside a stuck protocol handler to end it; ``except Exception`` does not catch it."""


@contextmanager
def handler_watchdog(node: type[Node]) -> Iterator[None]:
    """Within the block, raise LabError if a protocol's method or invariant never returns.

    It needs a CPU timer, so it does nothing on Windows or outside the main thread.
    """
    is_main = threading.current_thread() is threading.main_thread()
    if not (is_main and hasattr(signal, "setitimer")) or signal.getitimer(signal.ITIMER_VIRTUAL)[1]:
        yield
        return
    samples: deque[FrameType | None] = deque(maxlen=_SAMPLES)

    def sample(number: int, frame: FrameType | None) -> None:
        """Handle a CPU timer signal, and interrupt a protocol handler that seems stuck.

        It seems stuck if the last ``_SAMPLES`` signals all arrived during the same call.
        """
        codes = {
            getattr(function, "__code__", None) for function in (*_methods(node), *node.invariants)
        }
        stack = []
        while frame is not None:
            if frame.f_code in codes:
                stack.append(frame)
            frame = frame.f_back
        samples.append(stack[-1] if stack else None)
        if stack and samples.count(stack[-1]) == _SAMPLES:
            code = stack[0].f_code
            raise _Interrupt(
                f"{code.co_filename}:{stack[0].f_lineno or code.co_firstlineno}: "
                f"{stack[-1].f_code.co_qualname} did not return within {HANDLER_LIMIT_S:g} s of "
                "CPU time; a handler cannot wait, so set a timer and return"
            )

    previous = signal.signal(signal.SIGVTALRM, sample)
    signal.setitimer(signal.ITIMER_VIRTUAL, HANDLER_LIMIT_S / _SAMPLES, HANDLER_LIMIT_S / _SAMPLES)
    try:
        yield
    except _Interrupt as interrupt:
        raise LabError(str(interrupt)) from None
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, previous)


class _Variable(NamedTuple):
    """A global variable, a class attribute, or the default arguments of a method."""

    owner: Any
    """The class that holds the variable or, for a global variable, a function of its module."""
    name: str

    def get(self) -> object:
        if not isinstance(self.owner, type):
            return self.owner.__globals__.get(self.name, _UNSET)
        value = vars(self.owner).get(self.name, _UNSET)
        if isinstance(value, FunctionType):
            return value.__defaults__, value.__kwdefaults__
        return value

    def set(self, value: Any) -> None:
        if not isinstance(self.owner, type):
            self.owner.__globals__[self.name] = value
            if value is _UNSET:
                del self.owner.__globals__[self.name]
        elif isinstance(method := vars(self.owner).get(self.name), FunctionType):
            method.__defaults__, method.__kwdefaults__ = value
        else:
            setattr(self.owner, self.name, value)
            if value is _UNSET:
                delattr(self.owner, self.name)

    def describe(self, node: type[Node]) -> str:
        """Return text for an error: where the variable is defined, and that handlers change it."""
        owner, name = self
        if not isinstance(owner, type):
            location = _locate_assignment(owner.__globals__.get("__file__", "?"), name)
            return f"{location}: handlers keep state in the global variable {name}"
        if isinstance(method := vars(owner).get(name), FunctionType):
            return f"{locate(method)} changed one of its default arguments"
        methods = [*_methods(owner), *_methods(node)]
        nearest = min(methods, key=lambda method: method.__module__ != owner.__module__)
        path = nearest.__code__.co_filename
        location = _locate_assignment(path, name, rf"\s*class {owner.__name__}\b")
        return f"{location}: a handler changed the class attribute {owner.__name__}.{name}"


class SharedState:
    """The initial values of a protocol's globals, class attributes and default arguments.

    A cache or a counter in such a variable is harmless. State that the nodes share through it is a
    bug. To tell the two apart, repeat the run with a ``reset`` after each handler, and compare the
    handlers' effects in the two runs.
    """

    def __init__(self, node: type[Node]) -> None:
        self._node = node
        self._first = {variable: _snapshot(variable.get()) for variable in _variables(node)}
        self._copies = _copy_values(self._first)
        self._resets: dict[_Variable, object] = {}

    def changed(self) -> list[_Variable]:
        """Return the protocol's global and class variables whose values have changed."""
        return [
            variable
            for variable in dict.fromkeys([*self._first, *_variables(self._node)])
            if _snapshot(variable.get()) != self._first.get(variable)
        ]

    @contextmanager
    def isolated(self, *, from_start: bool = False) -> Iterator[str]:
        """Within the block, reset the global and class variables that handlers have changed.

        Yields an error message that names these variables, or "" if there are none. With
        ``from_start``, each variable is reset to its initial value. Otherwise a small value is
        reset to what it is now, which preserves a constant that ``on_start`` has computed. A large
        value, such as a log, is too slow to copy, and is reset to its initial value.
        """
        current = {variable: variable.get() for variable in self.changed()}
        self._resets = _copy_values(current) if not from_start else {}
        for variable, value in current.items():
            is_large = len(repr(_snapshot(value))) > _COPIED_CHARS_MAX
            if (from_start or is_large) and variable in self._copies:
                self._resets[variable] = self._copies[variable]
        suspects = ", or ".join(variable.describe(self._node) for variable in self._resets)
        self.reset()
        try:
            yield suspects and f"{suspects}; {_ADVICE}"
        finally:
            for variable, value in current.items():
                variable.set(value)

    def reset(self) -> None:
        """Undo the handlers' changes to shared variables, inside an ``isolated`` block."""
        for variable, value in self._resets.items():
            variable.set(deepcopy(value))


def _copy_values(variables: Iterable[_Variable]) -> dict[_Variable, object]:
    copies = {}
    for variable in variables:
        with suppress(Exception):  # An open file, for example, cannot be copied.
            copies[variable] = deepcopy(variable.get())
    return copies


def _methods(owner: type) -> Iterator[FunctionType]:
    for base in owner.__mro__:
        yield from (member for member in vars(base).values() if isinstance(member, FunctionType))


def _variables(node: type[Node]) -> Iterator[_Variable]:
    """Yield the global and class variables through which a protocol's nodes could share state.

    They come from the protocol's modules, the classes in those modules, and its base classes.
    """
    owners = list(node.__mro__[:-1])
    modules = {id(method.__globals__): method for method in _methods(node)}
    for method in modules.values():
        scope = method.__globals__
        if scope.get("__name__", "").startswith("kube_actors."):
            continue
        for name, value in scope.items():
            if isinstance(value, type) and value.__module__ == scope.get("__name__"):
                owners.append(value)
            elif not name.startswith("__") and _is_data(value):
                yield _Variable(method, name)
    for owner in owners:
        if issubclass(owner, Enum):
            continue
        for name, value in vars(owner).items():
            is_special = name == "workload" or (name.startswith("__") and name != "__init__")
            if not is_special and (isinstance(value, FunctionType) or _is_data(value)):
                yield _Variable(owner, name)


def _is_data(value: object) -> bool:
    return not (callable(value) or isinstance(value, ModuleType | Logger | Enum))


def _snapshot(value: Any, depth: int = _DEPTH_MAX) -> object:
    """Return a value that compares equal to a later snapshot unless ``value`` was changed."""
    if not depth or not _is_data(value):
        return None
    if isinstance(value, Mapping):
        return [(key, _snapshot(item, depth - 1)) for key, item in value.items()]
    if isinstance(value, list | tuple | deque):
        return [_snapshot(item, depth - 1) for item in value]
    if isinstance(value, set):
        return frozenset(value)
    return _snapshot(vars(value), depth - 1) if hasattr(value, "__dict__") else repr(value)


def _locate_assignment(path: str, name: str, after: str = "") -> str:
    """Locate the first assignment to a name, starting at the line that matches ``after``."""
    lines = list(enumerate(linecache.getlines(path), 1))
    first = next((number for number, line in lines if re.match(after, line)), 1)
    for number, line in lines[first - 1 :]:
        if re.search(rf"\b{re.escape(name)}\s*[:=,]", line):
            return f"{path}:{number}"
    return f"{path}:{first}"
