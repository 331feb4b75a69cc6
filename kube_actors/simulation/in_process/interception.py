"""Sends the calls of a run's threads to simulated functions, and all others to the real ones.

A simulated function is called as ``simulated(run, real, *args, **kwargs)``. It finds its run by
the calling thread, so a reference that outlives the run calls the real function again.

Four kinds of thing are replaced:

1. Attributes of modules and Python classes, such as ``Thread.start``, are assigned.
2. Methods of C types, such as ``Lock.acquire`` and ``datetime.now``, reject assignment. They are
   written into the type's dictionary, which ``gc.get_referents`` exposes, and the interpreter's
   caches are invalidated. A subclass would not reach the locks that exist already.
3. Built-in functions are rewritten in memory (``redirection``), in the run's own process only:
   three pointers of the ``PyCFunctionObject`` are overwritten, and a copy keeps the original. Each
   bound method, as in ``default_factory=datetime.now``, is such an object too, and is found by a
   search of the heap.
4. Private hooks of asyncio, trio and anyio give the loop a virtual clock, simulated sockets, and an
   order of tasks that depends on the seed and not on addresses.

The real function is also called for a debugger, coverage.py, pytest-timeout and ``tempfile``, which
are recognised by their exact module or package (``TOOLS``).
"""

import os
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cache, partial
from threading import get_ident
from types import BuiltinFunctionType, FrameType
from typing import Any, Final

from kube_actors.simulation.determinism import replaced
from kube_actors.simulation.in_process.redirection import Redirection
from kube_actors.simulation.private_hooks import unsupported_release
from kube_actors.simulation.processes.shim import replace_methods

Function = Callable[..., Any]

RUNS: Final[dict[int, Any]] = {}
"""The run of each thread that belongs to one."""

TOOLS: Final = (
    "bdb",
    "coverage",
    "debugpy",
    "pytest_timeout",
    "tempfile",
    # The debugger behind debugpy and PyCharm.
    "_pydev_bundle",
    "_pydev_imps",
    "_pydevd_bundle",
    "_pydevd_frame_eval",
    "_pydevd_sys_monitoring",
    "pydevd",
    "pydevd_file_utils",
    "pydevd_plugins",
    "pydevd_tracing",
)
"""Modules and packages that get the real functions. Temporary names must differ between runs."""
SIMULATOR: Final = (
    *TOOLS,
    "kube_actors.cluster.host_loop",
    "kube_actors.host",
    "kube_actors.simulation.files",
    "kube_actors.simulation.network",
    "kube_actors.simulation.processes",
    "kube_actors.operators",
    "kube_actors.campaign.runner.fork_server",
    "kube_actors.campaign.workers",
)
"""Callers that drive other processes in lockstep, with real sockets, locks and timeouts."""

_PACKAGE: Final = __name__.rpartition(".")[0]
_SHIM: Final = "kube_actors.simulation.processes.shim"
"""It acts for the run's code, although it is in a package of ``SIMULATOR``."""
_IMMUTABLE_TYPE: Final = 1 << 8
_LIBRARIES: Final = sys.stdlib_module_names | {"anyio", "trio", "kube_actors"}
_redirections: Final[dict[int, Redirection]] = {}


def module_of(frame: FrameType) -> str:
    """Return the name of the module whose code a frame runs."""
    return frame.f_globals.get("__name__") or ""


def frames() -> Iterator[FrameType]:
    """Yield the frames of the current thread, innermost first, up to the start of the run."""
    frame: FrameType | None = sys._getframe(1)
    while frame and module_of(frame) != "kube_actors.simulation.determinism":
        yield frame
        frame = frame.f_back


def importing() -> str:
    """Return the name of the module that the run is importing, or "" if there is none."""
    module_name = ""
    for frame in frames():
        if frame.f_code.co_name == "<module>":
            module_name = module_of(frame)
        elif module_name and frame.f_code.co_name == "exec_module":
            return module_name
    return ""


def location(stack: list[FrameType]) -> str:
    """Return FILE:LINE of the innermost frame of the user's code, or else of a library."""

    def distance(frame: FrameType) -> int:
        """Rank a frame: user code, third-party code, kube_actors, then the runtime's libraries."""
        package = module_of(frame).partition(".")[0]
        if package in _LIBRARIES:
            return 2 if package == "kube_actors" else 3
        is_third_party = "-packages" + os.sep in frame.f_code.co_filename
        return 1 if is_third_party else 0

    frame = min(stack, key=distance, default=None)
    return f"{frame.f_code.co_filename}:{frame.f_lineno}" if frame else "an unknown place"


@contextmanager
def outside() -> Iterator[None]:
    """Give the current thread of a run the real functions."""
    run = RUNS.pop(get_ident())
    try:
        yield
    finally:
        RUNS[get_ident()] = run


class _Callers(dict[str, bool | None]):
    """Membership of modules in some packages; None for the rest of the standard library."""

    def __init__(self, packages: tuple[str, ...]) -> None:
        self._prefixes = tuple(package + "." for package in packages)

    def __missing__(self, module: str) -> bool | None:
        if f"{module}.".startswith(self._prefixes):
            self[module] = not module.startswith(_SHIM)
        else:
            self[module] = None if module.partition(".")[0] in sys.stdlib_module_names else False
        return self[module]


_callers: Final = cache(_Callers)


def _is_called_by(frame: FrameType | None, callers: _Callers) -> bool:
    """Check whether one of ``callers`` made a call, directly or through the standard library."""
    while frame:
        module = frame.f_globals.get("__name__") or ""
        if is_caller := callers[module]:
            return True
        is_dispatcher = frame.f_code.co_name == "dispatch" and module.startswith((_PACKAGE, _SHIM))
        if is_caller is not None and not is_dispatcher:
            return False
        frame = frame.f_back
    return False


def dispatcher(simulated: Function, exempt: tuple[str, ...], real: Function) -> Function:
    """Return a function that chooses between ``simulated`` and ``real`` at each call."""
    callers = _callers(exempt)

    def dispatch(*args: Any, **kwargs: Any) -> Any:
        run = RUNS.get(get_ident())
        if run is None or (exempt and _is_called_by(sys._getframe(1), callers)):
            return real(*args, **kwargs)
        return simulated(run, real, *args, **kwargs)

    return dispatch


class Interceptions(ExitStack):
    """The replacements of one run, which are undone when it exits."""

    def intercept(
        self, owner: Any, name: str, simulated: Function, exempt: tuple[str, ...] = SIMULATOR
    ) -> None:
        """Intercept a function or method, except for some callers.

        A public one may be missing on this platform. A private one, or one of an event loop's
        library, raises DependencyError then.
        """
        real = getattr(owner, name, None)
        if real is None:
            path = owner.__module__ + "." if isinstance(owner, type) else ""
            path += owner.__name__
            if name.startswith("_") or path.partition(".")[0] in ("anyio", "asyncio", "trio"):
                raise unsupported_release(path, f"which has no {path}.{name}")
        if isinstance(real, BuiltinFunctionType):
            self.redirect(real, simulated, exempt)
        elif real is not None:
            self.replace(owner, name, dispatcher(simulated, exempt, real))

    def redirect(self, builtin: Any, simulated: Function, exempt: tuple[str, ...]) -> None:
        """Intercept a built-in function in place. Every run must pass the same ``simulated``."""
        self.rewrite(builtin, partial(dispatcher, simulated, exempt))

    def rewrite(self, builtin: Any, wrap: Callable[[Function], Function]) -> None:
        """Make a built-in function call ``wrap(real)`` in all threads; leave a mock as it is."""
        if not isinstance(builtin, BuiltinFunctionType):
            return
        if id(builtin) not in _redirections:
            _redirections[id(builtin)] = Redirection(builtin, wrap)
        self.enter_context(_redirections[id(builtin)])

    def replace(self, owner: Any, name: str, value: Any) -> None:
        """Replace an attribute for all threads."""
        if isinstance(owner, type) and owner.__flags__ & _IMMUTABLE_TYPE:
            self.callback(replace_methods, owner, **{name: vars(owner)[name]})
            replace_methods(owner, **{name: value})
        else:
            self.enter_context(replaced(owner, name, value))
