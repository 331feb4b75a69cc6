"""Installs the simulated clocks, also where a reference to a real one was taken before the run."""

import gc
import sys
import time
from contextlib import suppress
from functools import cache, lru_cache
from importlib import import_module
from types import BuiltinFunctionType
from typing import Any, Final

from kube_actors.host import real_monotonic
from kube_actors.simulation.in_process.interception import (
    SIMULATOR,
    TOOLS,
    Interceptions,
    dispatcher,
)
from kube_actors.simulation.in_process.state import Run
from kube_actors.simulation.processes.shim.scheduling import CLOCK_FUNCTIONS, DATE_METHODS

_FROZEN_AT_START_MAX: Final = 1000
_EXEMPT: Final[dict[str, tuple[str, ...]]] = {
    **dict.fromkeys(("time", "time_ns"), TOOLS),
    **dict.fromkeys(("gmtime", "localtime", "ctime", "asctime", "strftime"), ()),
}
"""The callers that keep the real wall clock. The other clocks are real for all of ``SIMULATOR``."""
_bound_methods: Final[dict[int, BuiltinFunctionType]] = {}


def _call_bound(run: Run, real: Any, *args: Any, **kwargs: Any) -> Any:
    _, simulated = DATE_METHODS[real.__name__]
    return simulated(run, real, real.__self__, *args, **kwargs)


def _find_bound_methods() -> None:
    """Find references such as ``default_factory=datetime.now``: each is an object of its own."""
    date_classes = [DATE_METHODS["today"][0]]
    for cls in date_classes:
        date_classes.extend(cls.__subclasses__())
    for referrer in gc.get_referrers(*date_classes):
        # The copy that a redirection calls has a module.
        is_method = type(referrer) is BuiltinFunctionType and not referrer.__module__
        if is_method and referrer.__name__ in DATE_METHODS:
            _bound_methods[id(referrer)] = referrer


@cache
def _find_frozen_methods() -> None:
    gc.unfreeze()
    _find_bound_methods()
    gc.freeze()


@lru_cache(1)
def _find_after_imports(_module_count: int) -> None:
    is_searched = _find_frozen_methods.cache_info().currsize  # Counting visits every object.
    if not is_searched and gc.get_freeze_count() > _FROZEN_AT_START_MAX:
        _find_frozen_methods()
    _find_bound_methods()


def _reject_time_machine(run: Run, *_: object) -> None:
    run.refuse("time-machine sets the clock", "sleep instead, which takes no real time")


def install(patches: Interceptions, *, search_heap: bool) -> None:
    """Intercept the clocks. Without ``search_heap``, search it only after new imports."""
    with suppress(ImportError):
        # It would write into the same C functions.
        patches.intercept(import_module("_time_machine"), "patch", _reject_time_machine, ())
    for name, simulated in CLOCK_FUNCTIONS.items():
        patches.intercept(time, name, simulated, _EXEMPT.get(name, SIMULATOR))
    patches.redirect(real_monotonic, CLOCK_FUNCTIONS["monotonic"], SIMULATOR)
    if search_heap:
        _find_after_imports.cache_clear()
    _find_after_imports(len(sys.modules))
    for method in _bound_methods.values():
        patches.redirect(method, _call_bound, ())
    for name, (cls, simulated) in DATE_METHODS.items():
        patches.replace(cls, name, classmethod(dispatcher(simulated, (), vars(cls)[name])))
