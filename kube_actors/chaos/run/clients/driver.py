"""Runs one copy of a user's client file, in the user's Python: ``driver.py FILE INTERFACE``.

It imports nothing of this project. Each line of standard input is a call, ``[function, arguments,
reload, address]``, and gets one line of JSON in reply. What the file prints goes to standard error.
At SIGUSR1, it replies with the stack of a call that hangs. If it fails itself, it exits with
``EX_SOFTWARE``.
"""

from __future__ import annotations

import sys

if __name__ == "__main__":
    del sys.path[0]  # This directory's modules must not hide the standard library's or the user's.

import asyncio
import gc
import inspect
import json
import os
import signal
import traceback
from collections.abc import AsyncIterable, Iterable
from decimal import Decimal
from itertools import dropwhile
from numbers import Integral
from types import FrameType, ModuleType
from typing import Any

_BUGS = (NameError, ImportError, SyntaxError)
"""Exceptions that mean a bug in the client file itself, because no fault can cause them."""
_COUNTS = ("no argument", "one argument", "two arguments", "three arguments")


class Misuse(Exception):
    """The client file lacks a function, or a function has the wrong signature or result."""


class Copy:
    """The loaded ``--client`` file and its event loop, both discarded after a failed call."""

    def __init__(
        self, path: str, settings: dict[str, object], signatures: list[str], is_set: bool
    ) -> None:
        self._path, self._settings = path, settings
        self._signatures, self._is_set = signatures, is_set
        self._address = ""
        self._module: ModuleType | None = None
        self._loop = asyncio.new_event_loop()
        self._waiting_loop: asyncio.AbstractEventLoop | None = None

    def wait_readable(self, descriptor: int) -> None:
        """Run the event loop until ``descriptor`` is readable, which signals the next call.

        An async client library can thus answer its server's pings between calls.
        """
        asyncio.set_event_loop(self._loop)
        if self._waiting_loop is not self._loop:
            # The reader can stay, since the next call is sent only after the reply to this one.
            self._loop.add_reader(descriptor, self._loop.stop)
            self._waiting_loop = self._loop
        self._loop.run_forever()

    def answer(self, name: str, arguments: list[Any], reload: bool, address: str) -> dict[str, Any]:
        """Call the function ``name`` of the ``--client`` file, and return the reply for the caller.

        ``address`` is the member of the data store that the file must be connected to.
        """
        try:
            if reload or address != self._address:
                self._drop()
            self._address = address
            module = self._module or self._load()
            if not hasattr(module, name):
                return {"missing": True}
            if name == "transact":
                arguments = [list(map(tuple, arguments[0]))]
            result = self._call(module, name, *arguments)
            if not self._is_set:
                return _reply_with(result)
            return {"values": self._values(name, result)} if name.startswith("read") else {}
        except BaseException as error:
            reply = self._describe(error)
        self._drop()
        return reply

    def _load(self) -> ModuleType:
        asyncio.set_event_loop(self._loop)
        module = self._module = sys.modules["__client__"] = ModuleType("__client__")
        module.__file__ = self._path
        with open(self._path, "rb") as file:
            exec(compile(file.read(), self._path, "exec"), vars(module))
        for signature in self._signatures:
            if not callable(getattr(module, signature.partition("(")[0], None)):
                others = (
                    ", or else the functions of another workload, such as a lock or a queue"
                    if self._is_set
                    else ""
                )
                raise Misuse(f"the file must define the function {signature}{others}")
        for name, value in self._settings.items():
            if getattr(module, name, None) != value:
                raise Misuse(f'assign {name} only once, as a top-level constant: {name} = "30s"')
        self._call(module, "connect", *[self._address] if self._address else [])
        return module

    def _is_own(self, name: str | None) -> bool:
        """Check whether a module is the client file, or one of the user's modules beside it."""
        top = (name or "").partition(".")[0]
        module, beside = sys.modules.get(top), os.path.join(os.path.dirname(self._path), top)
        places = (getattr(module, "__file__", None), *getattr(module, "__path__", ()))
        return top == "__client__" or beside in places or f"{beside}.py" in places

    def _call(self, module: ModuleType, name: str, *arguments: Any) -> Any:
        function: Any = getattr(module, name, None)
        # Ignore an optional function that was imported from a library, such as its ``connect``.
        if name in ("connect", "setup") and not self._is_own(getattr(function, "__module__", "")):
            return None
        try:
            result = function(*arguments)
        except TypeError:
            if inspect.isfunction(function) and not _accepts(function, arguments):
                raise Misuse(f"{name}() must take {_COUNTS[len(arguments)]}") from None
            raise
        while inspect.isawaitable(result):
            result = self._loop.run_until_complete(result)
        is_lazy = inspect.isgenerator(result) or inspect.isasyncgen(result)
        if inspect.isgenerator(result) and name == "transact":
            return list(result)
        if is_lazy and not (self._is_set and name.startswith("read")):
            raise Misuse(f"{name}() is a generator, so calling it does nothing: remove its yield")
        return result

    def _values(self, name: str, result: Any) -> list[str]:
        async def collect(values: AsyncIterable[Any]) -> list[Any]:
            return [value async for value in values]

        if isinstance(result, AsyncIterable):
            result = self._loop.run_until_complete(collect(result))
        if isinstance(result, (str, bytes, bytearray)):
            result = [result]
        if not isinstance(result, Iterable):
            raise Misuse(f"{name}() returned {result!r:.80}; return every value, as in a list")
        values = list(result)
        for value in values:
            if not isinstance(value, (str, bytes, bytearray, memoryview)):
                raise Misuse(f"{name}() returned the item {value!r:.80}; return strings or bytes")
        return [each if isinstance(each, str) else str(each, "latin-1") for each in values]

    def _describe(self, error: BaseException) -> dict[str, Any]:
        if isinstance(error, Misuse):
            return {"broken": str(error)}
        *_, (last, _line) = traceback.walk_tb(error.__traceback__)
        is_in_own = last.f_globals is globals() or self._is_own(last.f_globals.get("__name__"))
        own = error.__traceback__
        while own and not self._is_own(own.tb_frame.f_globals.get("__name__")):
            own = own.tb_next
        text = "".join(traceback.format_exception(type(error), error, own)).rstrip()
        if isinstance(error, _BUGS) and is_in_own:
            return {"broken": text, "module": isinstance(error, ModuleNotFoundError)}
        return {"error": type(error).__name__, "message": str(error), "traceback": text}

    def stack(self, frame: FrameType | None) -> str:
        """Return the stack of the running call, starting at the client file's outermost frame."""
        frames = list(traceback.extract_stack(frame))
        for task in asyncio.all_tasks(self._loop):
            frames += (traceback.extract_stack(each, 1)[0] for each in task.get_stack())
        own = dropwhile(lambda each: each.filename != self._path, frames)
        return "".join(traceback.format_list(list(own))).rstrip()

    def _drop(self) -> None:
        if self._module is None:
            return
        if tasks := asyncio.all_tasks(self._loop):
            for task in tasks:
                task.cancel()
            self._loop.run_until_complete(asyncio.wait(tasks, timeout=1))
        self._loop.close()
        self._module, self._loop = None, asyncio.new_event_loop()
        for name in [name for name in sys.modules if self._is_own(name)]:
            del sys.modules[name]
        gc.collect()


def _accepts(function: Any, arguments: tuple[Any, ...]) -> bool:
    try:
        inspect.signature(function).bind(*arguments)
    except TypeError:
        return False
    return True


def _plain(value: Any) -> Any:
    """Convert a client function's result to JSON data.

    Raises TypeError for an object without its own ``__str__`` and ``__eq__``, since its value
    cannot be compared with other results.
    """
    if value is None or isinstance(value, (bool, float, str)):
        return value
    if isinstance(value, Integral) or (isinstance(value, Decimal) and value == int(value)):
        return int(value)
    if isinstance(value, (bytes, bytearray, memoryview)):
        return str(value, "latin-1")
    if isinstance(value, dict):
        return {str(_plain(key)): _plain(item) for key, item in value.items()}
    if isinstance(value, (list, tuple, set, frozenset)):
        return list(map(_plain, value))
    # UUIDs and times are compared by their text. A cursor or a response is no value.
    kind: Any = type(value)
    if kind.__str__ is object.__str__ or kind.__eq__ is object.__eq__:
        raise TypeError
    return str(value)


def _reply_with(result: Any) -> dict[str, Any]:
    try:
        return {"result": _plain(result)}
    except (TypeError, ValueError, ArithmeticError, RecursionError):
        return {"opaque": f"{result!r:.200}"}


def main(path: str, interface: str) -> None:
    """Serve calls of the client file's functions, read from standard input until it ends."""
    calls, replies = open(os.dup(0), "rb"), open(os.dup(1), "wb")  # noqa: SIM115
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)
    sys.stdout = sys.stderr = open(2, "w", 1, "utf-8", "backslashreplace")  # noqa: SIM115
    sys.argv = [path]
    sys.path.insert(0, os.path.dirname(path))
    copy = Copy(path, *json.loads(interface))

    def reply(message: dict[str, Any]) -> None:
        replies.write(json.dumps(message).encode() + b"\n")
        replies.flush()

    signal.signal(signal.SIGUSR1, lambda _, frame: reply({"stack": copy.stack(frame)}))
    while True:
        copy.wait_readable(calls.fileno())
        if not (line := calls.readline()):
            os._exit(0)  # The file's threads must not keep it alive.
        reply(copy.answer(*json.loads(line)))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except Exception:
        traceback.print_exc()
        os._exit(os.EX_SOFTWARE)
