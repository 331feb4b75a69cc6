"""Rejects what cannot follow a run: other processes, real timers and further event loops."""

import asyncio
import multiprocessing.process
import os
import signal
import ssl
import subprocess
from functools import partial
from typing import Any, Final

import trio

from kube_actors.simulation.ambient.interception import Function, Interceptions, importing, outside
from kube_actors.simulation.ambient.state import Run

_PROCESS: Final = "it starts a process", "start it before the run, or run it as a pod"
_TIMER: Final = "it sets a timer of the operating system", "use the event loop's timeouts"
_LOOP: Final = "it runs a second event loop", "await the coroutine, or use the async client"
_TLS: Final = "it starts TLS on a blocking socket", "use an async client, or run it as a pod"
_REJECTED: Final = (
    (subprocess.Popen, "_execute_child", _PROCESS),
    (multiprocessing.process.BaseProcess, "start", _PROCESS),
    *(
        (os, name, _PROCESS)
        for name in ("fork", "forkpty", "posix_spawn", "posix_spawnp", "system")
    ),
    (signal, "alarm", _TIMER),
    (signal, "setitimer", _TIMER),
    (ssl.SSLContext, "wrap_socket", _TLS),
    (asyncio.events, "new_event_loop", _LOOP),
    (asyncio, "new_event_loop", _LOOP),
    (trio._core._run, "setup_runner", _LOOP),
)


def _reject(
    reason_and_remedy: tuple[str, str], run: Run, real: Function, *args: Any, **kwargs: Any
) -> Any:
    if not importing():
        run.refuse(*reason_and_remedy)
    # A library may inspect the machine on import, as it could have done before the run.
    with outside():
        return real(*args, **kwargs)


def _wait_for_process(_: Run, real: Function, *args: Any, **kwargs: Any) -> Any:
    with outside():
        return real(*args, **kwargs)


def install(patches: Interceptions) -> None:
    """Intercept the rejected calls."""
    for owner, name, reason_and_remedy in _REJECTED:
        patches.intercept(owner, name, partial(_reject, reason_and_remedy))
    for name in ("communicate", "wait"):
        patches.intercept(subprocess.Popen, name, _wait_for_process)
