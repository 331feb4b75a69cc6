"""The clocks of ``time`` and ``datetime`` on virtual time."""

import datetime
import gc
import sys
import time
from contextlib import suppress
from contextvars import Context
from functools import cache, lru_cache, partial
from importlib import import_module
from types import BuiltinFunctionType
from typing import Any, Final

from kube_actors.host import real_monotonic
from kube_actors.machine.network import CURRENT_PROGRAM
from kube_actors.simulation.ambient.interception import (
    SIMULATOR,
    TOOLS,
    Function,
    Interceptions,
    dispatcher,
)
from kube_actors.simulation.ambient.scheduler import never
from kube_actors.simulation.ambient.state import Run
from kube_actors.simulation.determinism import Livelock

READS_MAX = 1_000_000
"""The number of clock reads, without any wait between them, that counts as a busy loop."""
_SKIPPED_SLEEPS_MAX: Final = 10_000
_YIELD_S: Final = 0.001
"""The virtual duration of ``sleep(0)`` in a thread, so that a polling loop lets time pass."""
_FROZEN_AT_START_MAX: Final = 1000
_REALTIME_COARSE: Final = 5 if sys.platform == "linux" else 0
_WALL_CLOCKS: Final = {0, _REALTIME_COARSE, vars(time).get("CLOCK_TAI")}
# freezegun may have put subclasses in their place.
_DATETIME, _DATE = (cls for cls in datetime.datetime.__mro__ if cls.__module__ == "datetime")
_bound_methods: Final[dict[int, BuiltinFunctionType]] = {}


def _monotonic(run: Run, _: object = None) -> float:
    now_s = run.scheduler.now()
    run.clock_reads = run.clock_reads + 1 if now_s == run.read_s else 0
    run.read_s = now_s
    if run.clock_reads > READS_MAX:
        run.clock_reads = 0
        raise Livelock(f"a busy loop waits for the clock at {now_s:.6f} s: sleep inside it")
    return now_s


def _wall_time(run: Run, _: object = None) -> float:
    now_s = _monotonic(run)
    program = CURRENT_PROGRAM.get()
    if program and program.wall_clock and not run.has_ended:
        # In an empty context, because the node's clock may itself read ``time.time``.
        return float(run.scheduler.in_loop_thread(Context().run, program.wall_clock))
    return run.epoch_s + now_s


def _clock_gettime(run: Run, real: Function, clock: int) -> float:
    real(clock)  # Raises for an invalid clock ID.
    return _wall_time(run) if clock in _WALL_CLOCKS else _monotonic(run)


def _nanoseconds(clock: Function, *args: Any) -> int:
    seconds, fraction = divmod(clock(*args), 1)
    return int(seconds) * 10**9 + round(float(fraction) * 1e9)


def _convert_timestamp(run: Run, real: Function, seconds: float | None = None) -> Any:
    return real(_wall_time(run) if seconds is None else seconds)


def _asctime(_: Run, real: Function, *time_tuple: Any) -> Any:
    return real(*time_tuple or [time.localtime()])


def _strftime(_: Run, real: Function, template: str, *time_tuple: Any) -> Any:
    return real(template, *time_tuple or [time.localtime()])


def _sleep(run: Run, real: Function, seconds: float) -> None:
    """Simulate ``time.sleep``: wait on virtual time, or return at once in a run without threads."""
    if not isinstance(seconds, int | float) or not seconds >= 0:
        real(seconds)  # Raises the standard error for an invalid argument.
    elif run.has_threads:
        if not seconds and run.scheduler.current:
            seconds = _YIELD_S
        run.scheduler.wait(never, seconds)
    else:
        # Thread work runs inline here, so an endless sleep loop would block the whole run.
        run.skipped_sleeps += 1
        if run.skipped_sleeps > _SKIPPED_SLEEPS_MAX:
            run.refuse_blocking()


def _now(run: Run, _: Function, cls: Any, tz: Any = None) -> Any:
    return cls.fromtimestamp(_wall_time(run), tz)


def _utcnow(run: Run, real: Function, cls: Any) -> Any:
    return _now(run, real, cls, datetime.UTC).replace(tzinfo=None)


def _today(run: Run, _: Function, cls: Any) -> Any:
    return cls.fromtimestamp(_wall_time(run))


_METHODS: Final[dict[str, Function]] = {"now": _now, "utcnow": _utcnow, "today": _today}


def _call_bound(run: Run, real: Any, *args: Any, **kwargs: Any) -> Any:
    return _METHODS[real.__name__](run, real, real.__self__, *args, **kwargs)


def _find_bound_methods() -> None:
    """Find references such as ``default_factory=datetime.now``: each is an object of its own."""
    date_classes = [_DATE]
    for cls in date_classes:
        date_classes.extend(cls.__subclasses__())
    for referrer in gc.get_referrers(*date_classes):
        # The copy that a redirection calls has a module.
        is_method = type(referrer) is BuiltinFunctionType and not referrer.__module__
        if is_method and referrer.__name__ in _METHODS:
            _bound_methods[id(referrer)] = referrer


@cache
def _find_frozen_methods() -> None:
    gc.unfreeze()
    _find_bound_methods()
    gc.freeze()


@lru_cache(1)
def _find_after_imports(_module_count: int) -> None:
    if gc.get_freeze_count() > _FROZEN_AT_START_MAX:
        _find_frozen_methods()
    _find_bound_methods()


def _reject_time_machine(run: Run, *_: object) -> None:
    run.refuse("time-machine sets the clock", "sleep instead, which takes no real time")


def install(patches: Interceptions, *, search_heap: bool) -> None:
    """Intercept the clocks. Without ``search_heap``, search it only after new imports."""
    with suppress(ImportError):
        # It would write into the same C functions.
        patches.intercept(import_module("_time_machine"), "patch", _reject_time_machine, ())
    clocks: dict[str, Function] = {"time": _wall_time, "clock_gettime": _clock_gettime}
    monotonic_names = ("monotonic", "perf_counter", "process_time", "thread_time")
    for name, clock in (clocks | dict.fromkeys(monotonic_names, _monotonic)).items():
        exempt = TOOLS if name == "time" else SIMULATOR
        patches.intercept(time, name, clock, exempt)
        patches.intercept(time, name + "_ns", partial(_nanoseconds, clock), exempt)
    patches.redirect(real_monotonic, _monotonic, SIMULATOR)
    patches.intercept(time, "sleep", _sleep)
    for name in ("gmtime", "localtime", "ctime"):
        patches.intercept(time, name, _convert_timestamp, ())
    patches.intercept(time, "asctime", _asctime, ())
    patches.intercept(time, "strftime", _strftime, ())
    if search_heap:
        _find_after_imports.cache_clear()
    _find_after_imports(len(sys.modules))
    for method in _bound_methods.values():
        patches.redirect(method, _call_bound, ())
    for name, simulated in _METHODS.items():
        cls = _DATE if name == "today" else _DATETIME
        patches.replace(cls, name, classmethod(dispatcher(simulated, (), vars(cls)[name])))
