"""Time and randomness that follow from the host's clock and seed."""

from __future__ import annotations

import datetime
import os
import random
import sys
import threading
import time
import uuid
from typing import Any

from .builtin_types import replace_methods
from .kernel import kernel, never
from .origins import importing_library

UPTIME_S = 4096.0
"""The monotonic clock at the start of a run: programs take 0 to be long ago."""

_entropy, _import_entropy = random.Random(0), random.Random(0)


def seed(value: str) -> None:
    """Seed ``random``, ``secrets``, ``uuid`` and ``os.urandom``."""
    random.seed(value + "/module")
    _entropy.seed(value + "/entropy")


def _urandom(size: int) -> bytes:
    # A library may or may not be preloaded, and the guest's own draws must not depend on that.
    source = _import_entropy if importing_library() else _entropy
    return source.getrandbits(8 * size).to_bytes(size, "big") if size else b""


def _wall() -> float:
    return kernel.epoch_s + kernel.clock()


def _monotonic() -> float:
    return UPTIME_S + kernel.clock()


def _times() -> os.times_result:
    now_s = kernel.clock()
    return os.times_result((now_s, 0.0, 0.0, 0.0, UPTIME_S + now_s))


def _sleep(seconds: float) -> None:
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    kernel.wait(never, seconds and max(seconds, 1e-6))


class Builtin:
    """A function that, like a built-in one, is not bound when it is a class attribute."""

    def __init__(self, function: Any, name: str) -> None:
        self._function, self.__name__, self.__qualname__ = function, name, name

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        """Call the function."""
        return self._function(*arguments, **options)

    def __reduce__(self) -> Any:
        """Pickle by name, in the module that has the function."""
        for module in ("time", "os", "select", "socket"):
            if getattr(sys.modules.get(module), self.__name__, None) is self:
                self.__module__ = module
        return self.__name__


def install() -> None:
    """Replace the clocks of ``time`` and ``datetime``, and the sources of entropy."""
    real = dict(vars(time))
    replaced: dict[str, Any] = {
        "sleep": _sleep,
        "strftime": lambda form, at=None: real["strftime"](form, at or time.localtime()),
        "asctime": lambda at=None: real["asctime"](at or time.localtime()),
    }
    clocks = {"time": _wall, "monotonic": _monotonic, "perf_counter": _monotonic}
    for name, clock in {
        **clocks,
        "process_time": kernel.clock,
        "thread_time": kernel.clock,
    }.items():
        replaced[name] = clock
        replaced[name + "_ns"] = lambda clock=clock: int(clock() * 1e9)
    if "clock_gettime" in real:
        replaced["clock_gettime"] = lambda which: _monotonic() if which else _wall()
        replaced["clock_gettime_ns"] = lambda which: int(time.clock_gettime(which) * 1e9)
    for name in ("gmtime", "localtime", "ctime"):
        replaced[name] = lambda at=None, convert=real[name]: convert(_wall() if at is None else at)
    vars(time).update({name: Builtin(function, name) for name, function in replaced.items()})
    for module, name in (("queue", "time"), ("subprocess", "_time")):
        vars(sys.modules[module])[name] = time.monotonic
    vars(threading)["_time"] = time.monotonic
    vars(os)["times"] = Builtin(_times, "times")
    _replace_now()
    # Otherwise uuid1 reads the machine's clock and address in C.
    vars(uuid).update(_generate_time_safe=None, _node=0x020000000001)
    vars(os)["urandom"] = vars(random)["_urandom"] = Builtin(_urandom, "urandom")
    real_seed = random.Random.seed

    def seeded(self: Any, a: Any = None, version: int = 2) -> None:
        real_seed(self, _urandom(16) if a is None else a, version)

    random.Random.seed = seeded  # type: ignore[method-assign]
    vars(random)["seed"] = vars(random)["_inst"].seed  # It was bound to the original method.
    if hasattr(os, "getrandom"):
        vars(os)["getrandom"] = Builtin(lambda size, flags=0: _urandom(size), "getrandom")


def _replace_now() -> None:
    """Change the C classes in place: libraries that dispatch on type would not know a subclass."""

    def now(cls: Any, tz: Any = None) -> Any:
        return cls.fromtimestamp(_wall(), tz)

    def utcnow(cls: Any) -> Any:
        return now(cls, datetime.timezone.utc).replace(tzinfo=None)

    def today(cls: Any) -> Any:
        return cls.fromtimestamp(_wall())

    replace_methods(datetime.date, today=classmethod(today))
    replace_methods(datetime.datetime, now=classmethod(now), utcnow=classmethod(utcnow))
