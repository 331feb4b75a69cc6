"""Guards against protocols that escape a driver: endless handlers, and state that nodes share.

Each guard surrounds a whole run or search, and costs nothing per step.
"""

import linecache
import re
import signal
import threading
from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from copy import deepcopy
from enum import Enum
from logging import Logger
from types import FrameType, FunctionType, ModuleType
from typing import Any, Final

from kube_actors.lab.loader import locate
from kube_actors.lab.node import LabError, Node

HANDLER_LIMIT_S = 5.0
"""The CPU time after which a handler counts as endless."""
_SAMPLES: Final = 5
_DEPTH_MAX: Final = 6
_ADVICE: Final = (
    "all nodes share it and it survives a crash, so create it in on_start as an attribute of self"
)


class _Interrupt(BaseException):
    """Ends a handler, even one that catches ``Exception`` in its loop."""


@contextmanager
def handler_watchdog(node: type[Node]) -> Iterator[None]:
    """Raise LabError if a method or an invariant of a protocol does not return inside the block.

    It needs a CPU timer, so it does nothing on Windows or outside the main thread.
    """
    is_main = threading.current_thread() is threading.main_thread()
    if not (is_main and hasattr(signal, "setitimer")) or signal.getitimer(signal.ITIMER_VIRTUAL)[1]:
        yield
        return
    samples: deque[FrameType | None] = deque(maxlen=_SAMPLES)

    def sample(number: int, frame: FrameType | None) -> None:
        """Interrupt the protocol if the last ``_SAMPLES`` timer signals all hit the same call."""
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


@contextmanager
def no_shared_state(node: type[Node]) -> Iterator[None]:
    """Raise LabError if the block changes a class attribute or a default argument of a protocol."""
    before = _class_state(node)
    yield
    for (owner, name), value in _class_state(node).items():
        if value == before.get((owner, name), ...):
            continue
        member = vars(owner)[name]
        if isinstance(member, FunctionType):
            raise LabError(f"{locate(member)} changed one of its default arguments; {_ADVICE}")
        method = next(_methods(owner), None) or next(_methods(node))
        location = _locate_assignment(
            method.__code__.co_filename, name, rf"\s*class {owner.__name__}\b"
        )
        raise LabError(
            f"{location}: a handler changed the class attribute {owner.__name__}.{name}; {_ADVICE}"
        )


class ModuleState:
    """A snapshot of the global variables in the modules that define a protocol.

    A cache or a counter there is harmless. To tell it from shared state, repeat the run with a
    ``reset`` after each handler, and compare the effects.
    """

    def __init__(self, node: type[Node]) -> None:
        self._saved: list[tuple[dict[str, Any], str, object, object]] = []
        scopes = {id(method.__globals__): method.__globals__ for method in _methods(node)}
        for scope in scopes.values():
            if scope.get("__name__", "").startswith("kube_actors."):
                continue
            for name, value in scope.items():
                if not name.startswith("__") and _is_data(value):
                    with suppress(Exception):  # An open file, for example, cannot be copied.
                        self._saved.append((scope, name, deepcopy(value), _snapshot(value)))

    @contextmanager
    def isolated(self) -> Iterator[str]:
        """Reset the changed variables for the block; yield an error text, or "" if none changed."""
        self._saved = [
            (scope, name, value, snapshot)
            for scope, name, value, snapshot in self._saved
            if _snapshot(scope.get(name)) != snapshot
        ]
        current = [(scope, name, scope.get(name)) for scope, name, _, _ in self._saved]
        problem = ""
        if current:
            scope, name, _ = current[0]
            location = _locate_assignment(scope.get("__file__", "?"), name)
            names = " or ".join(name for _, name, _ in current)
            problem = f"{location}: handlers keep state in the global variable {names}; {_ADVICE}"
        self.reset()
        try:
            yield problem
        finally:
            for scope, name, value in current:
                scope[name] = value

    def reset(self) -> None:
        """Bind each variable to a copy of its value in the snapshot."""
        for scope, name, value, _ in self._saved:
            scope[name] = deepcopy(value)


def _methods(owner: type) -> Iterator[FunctionType]:
    for base in owner.__mro__:
        yield from (member for member in vars(base).values() if isinstance(member, FunctionType))


def _class_state(node: type[Node]) -> dict[tuple[type, str], object]:
    """Snapshot the attributes of a protocol's class, its bases and the classes beside it."""
    owners = list(node.__mro__[:-1])
    scope = next(_methods(node)).__globals__
    classes = (value for value in scope.values() if isinstance(value, type))
    owners += [owner for owner in classes if owner.__module__ == scope.get("__name__")]
    state = {}
    for owner in owners:
        if issubclass(owner, Enum):
            continue
        for name, value in vars(owner).items():
            if name == "workload" or (name.startswith("__") and name != "__init__"):
                continue
            if isinstance(value, FunctionType):
                value = (value.__defaults__, value.__kwdefaults__)
            state[owner, name] = _snapshot(value)
    return state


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
    """Locate the first assignment to a name, from the line that matches ``after``."""
    lines = list(enumerate(linecache.getlines(path), 1))
    first = next((number for number, line in lines if re.match(after, line)), 1)
    for number, line in lines[first - 1 :]:
        if re.search(rf"\b{re.escape(name)}\s*[:=,]", line):
            return f"{path}:{number}"
    return f"{path}:{first}"
