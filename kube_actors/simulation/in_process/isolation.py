"""Handles what cannot follow a run.

Child processes and real timers work, with a note. Process pools and further event loops are
rejected.
"""

import asyncio
import multiprocessing.connection
import multiprocessing.process
import multiprocessing.queues
import os
import signal
import subprocess
from functools import partial
from typing import Any, Final

import trio

from kube_actors.simulation.in_process.interception import (
    Function,
    Interceptions,
    frames,
    importing,
    module_of,
    outside,
)
from kube_actors.simulation.in_process.state import Run

_LOOP: Final = "it runs a second event loop", "await the coroutine, or use the async client"
_REJECTED: Final = (
    (asyncio.events, "new_event_loop", _LOOP),
    (asyncio, "new_event_loop", _LOOP),
    (trio._core._run, "setup_runner", _LOOP),
)
_STARTS: Final = (
    (subprocess.Popen, "_execute_child"),
    (multiprocessing.process.BaseProcess, "start"),
    *((os, name) for name in ("fork", "forkpty", "posix_spawn", "posix_spawnp", "system")),
)
_ON_REAL_TIME: Final = (
    (subprocess.Popen, "communicate"),
    (subprocess.Popen, "wait"),
    (multiprocessing.connection, "wait"),
    (multiprocessing.queues.Queue, "_start_thread"),
)
_POOLS: Final = ("multiprocessing.pool", "multiprocessing.managers", "concurrent.futures.process")
"""Their threads would wait for pipes without ever letting the run's other threads proceed."""


def _call_outside(_: Run, real: Function, *args: Any, **kwargs: Any) -> Any:
    with outside():
        return real(*args, **kwargs)


def _reject(
    reason_and_remedy: tuple[str, str], run: Run, real: Function, *args: Any, **kwargs: Any
) -> Any:
    # A library may inspect the machine on import, as it could have done before the run.
    if not importing():
        run.refuse(*reason_and_remedy)
    return _call_outside(run, real, *args, **kwargs)


def _start_process(run: Run, real: Function, *args: Any, **kwargs: Any) -> Any:
    if not importing():
        if any(module_of(frame) in _POOLS for frame in frames()):
            run.refuse("it starts a process pool", "use threads, or subprocess.run")
        run.note(
            "it starts a process",
            "that takes no virtual time, has the real clock and randomness, and cannot reach the "
            "simulated cluster",
        )
        run.children.started()
    return _call_outside(run, real, *args, **kwargs)


def _set_timer(run: Run, real: Function, *args: Any) -> Any:
    if not importing():
        run.note("it sets a timer of the operating system", "that counts real time")
    return _call_outside(run, real, *args)


def install(patches: Interceptions) -> None:
    """Intercept these calls."""
    owner: object
    for owner, name, reason_and_remedy in _REJECTED:
        patches.intercept(owner, name, partial(_reject, reason_and_remedy))
    for owner, name in _STARTS:
        patches.intercept(owner, name, _start_process)
    for owner, name in _ON_REAL_TIME:
        patches.intercept(owner, name, _call_outside)
    for name in ("alarm", "setitimer"):
        patches.intercept(signal, name, _set_timer)
