"""Runs the guest's main module as ``python`` would, and reports how it ended."""

from __future__ import annotations

import asyncio
import atexit
import inspect
import logging
import os
import runpy
import signal
import sys
import threading
import traceback
import types
from importlib import import_module
from importlib.util import find_spec
from typing import Any, NoReturn

from .backend import dialled
from .kernel import kernel
from .origins import location

_KOPF_DEFAULTS = {"-A": ("-n", "--namespace"), "--standalone": ("-P", "--peering")}
"""Each is left out if an option starts with one of these."""


def run(spec: dict[str, Any]) -> NoReturn:
    """Run the program, wait for its threads, call its exit handlers and exit."""
    if spec["traced"]:
        _trace(spec["target"])
    code, ending = 0, "it has exited"
    try:
        if spec["directory"]:
            os.chdir(spec["directory"])
        _run_main(spec["target"], spec["is_module"], spec["is_code"], spec["arguments"])
    except SystemExit as error:
        ending = f"SystemExit: {error.code}"
        if error.code is None or isinstance(error.code, int):
            code = int(error.code or 0) & 0xFF
        else:
            code = 1
            sys.stderr.write(f"{error.code}\n")
    except BaseException as error:
        code = 128 + signal.SIGINT if isinstance(error, KeyboardInterrupt) else 1
        _print_exception(error)
        frames = reversed(traceback.extract_tb(error.__traceback__))
        where = location((each.filename, each.lineno or 0) for each in frames)
        ending = f"{type(error).__name__}: {error}"[:300] + where
        if isinstance(error, ImportError) and kernel.is_operator:
            ending += f" (in {sys.executable}; --interpreter names another)"
    try:
        for hook in reversed(vars(threading).get("_threading_atexits", ())):
            hook()
        while others := _other_threads():
            others[0].join()
        atexit._run_exitfuncs()
        sys.stdout.flush()
    finally:
        kernel.finish("exit", code, ending)


def _print_exception(error: BaseException) -> None:
    trace = error.__traceback__
    while trace and trace.tb_frame.f_globals is globals():
        trace = trace.tb_next
    sys.excepthook(type(error), error.with_traceback(trace), trace)


def _other_threads() -> list[threading.Thread]:
    main = threading.main_thread()
    return [each for each in threading.enumerate() if not each.daemon and each is not main]


def _run_main(target: str, is_module: bool, is_code: bool, arguments: list[str]) -> None:
    sys.argv = ["-c" if is_code else target, *arguments]
    main = sys.modules["__main__"] = types.ModuleType("__main__")
    if is_code:
        exec(compile(target, "<string>", "exec", dont_inherit=True), vars(main))
    elif is_module and not (kernel.is_operator and _is_package_of_handlers(target)):
        vars(runpy)["_run_module_as_main"](target)
    elif not is_module:
        main.__file__ = target
        with open(target, "rb") as file:
            code = compile(file.read(), target, "exec", dont_inherit=True)
        exec(code, vars(main))
    # A file of kopf handlers does nothing by itself.
    if kernel.is_operator and not dialled - {"127.0.0.1"} and _has_handlers():
        _run_kopf(sys.modules["kopf"], arguments)


def _is_package_of_handlers(name: str) -> bool:
    """Import a package that has no ``__main__``, and check whether it registers kopf handlers."""
    try:
        spec = find_spec(name)
    except ModuleNotFoundError:
        return False  # runpy says which module is missing.
    if spec is None or spec.submodule_search_locations is None:
        return False
    return find_spec(f"{name}.__main__") is None and _has_handlers()


def _run_kopf(kopf: Any, options: list[str]) -> None:
    """Run the registered handlers as ``kopf run -A --standalone`` would, with more ``options``."""
    # Before 1.0, kopf has neither -A nor these parameters, and serves all namespaces by default.
    is_recent = {"clusterwide", "identity"} <= set(inspect.signature(kopf.operator).parameters)
    if is_recent and not options:
        logging.basicConfig(level=logging.INFO)
        asyncio.run(kopf.operator(clusterwide=True, standalone=True, identity="operator"))
        return
    defaults = [
        default
        for default, overriding in _KOPF_DEFAULTS.items()
        if not any(each.startswith(overriding) for each in options)
        and (is_recent or default != "-A")
    ]
    import_module("kopf.cli").main(["run", *defaults, *options], prog_name="kopf")


def _has_handlers() -> bool:
    if "kopf" not in sys.modules:
        return False
    registry = sys.modules["kopf"].get_default_registry()
    kinds = (each for each in vars(registry).values() if "Activity" not in type(each).__name__)
    return any(getattr(each, "_handlers", True) for each in kinds)


def _trace(path: str) -> None:
    """Report each line of ``path`` when it first runs."""
    seen: set[int] = set()

    def trace(frame: Any, event: str, _: Any) -> Any:
        if frame.f_code.co_filename != path:
            return None
        if event == "line" and frame.f_lineno not in seen:
            seen.add(frame.f_lineno)
            kernel.events.append(("line", frame.f_lineno))
        return trace

    threading.settrace(trace)
    sys.settrace(trace)
