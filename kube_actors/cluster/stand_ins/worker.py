"""Runs a control plane in a child process, so that parallel test packages can use all cores.

The parent sends a ``ControlPlane``, and then the name of each event that is set. The child sends
its log records, a note when it serves, and finally its result or its refusal. It stops when the
connection ends.
"""

import logging
import subprocess
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from logging.handlers import QueueHandler
from multiprocessing.connection import Connection, Pipe
from types import SimpleNamespace
from typing import Any

import anyio

from kube_actors.actor.loop import run_in_thread, short_collections
from kube_actors.cluster.stand_ins.control_plane import ControlPlane, run_control_plane
from kube_actors.cluster.stand_ins.server import Refused

_EVENTS = ("stop", "etcd_stopped")
_CHILD = f"import sys, {__name__} as worker; worker.main(*sys.argv[1:])"
_STARTED = "started"
_LOGGER = "kube_actors"
_EXIT_S = 10.0
"""How long a child may take to remove its files, before it is killed."""


async def run_in_child(
    plane: ControlPlane,
    stop: anyio.Event,
    etcd_stopped: anyio.Event,
    on_start: Callable[[], object],
) -> bytes | None:
    """Call ``run_control_plane`` in a child process. Raises Refused, also if the child dies."""

    async def forward(name: str, event: anyio.Event) -> None:
        await event.wait()
        with suppress(OSError):
            child.send(name)

    async with _child_process() as child, anyio.create_task_group() as tasks:
        try:
            await run_in_thread(child.send, plane)
            for name, event in zip(_EVENTS, (stop, etcd_stopped), strict=True):
                tasks.start_soon(forward, name, event)
            result = await _await_result(child, on_start)
        except EOFError, OSError:
            result = Refused("the process of its control plane has died")
        tasks.cancel_scope.cancel()
    if isinstance(result, Refused):
        raise result
    return result


@asynccontextmanager
async def _child_process() -> AsyncIterator[Connection[Any, Any]]:
    ours, theirs = Pipe()
    level = logging.getLogger(_LOGGER).getEffectiveLevel()
    with ours:
        with theirs:
            # In a session of its own, it outlives a Ctrl-C until the suite has stopped it.
            process = await anyio.open_process(
                [sys.executable, "-P", "-c", _CHILD, str(theirs.fileno()), str(level)],
                stdin=subprocess.DEVNULL,
                stdout=None,
                stderr=None,
                pass_fds=[theirs.fileno()],
                start_new_session=True,
            )
        try:
            yield ours
        finally:
            ours.close()
            with anyio.move_on_after(_EXIT_S, shield=True):
                await process.aclose()


async def _await_result(
    child: Connection[Any, Any], on_start: Callable[[], object]
) -> bytes | Refused | None:
    while True:
        match await _receive(child):
            case logging.LogRecord() as record:
                logging.getLogger(record.name).handle(record)
            case bytes() | Refused() | None as result:
                return result
            case _:
                on_start()


async def _receive(connection: Connection[Any, Any]) -> Any:
    await anyio.wait_readable(connection)
    return connection.recv()


async def _serve_parent(parent: Connection[Any, Any]) -> None:
    plane = await _receive(parent)
    stop, etcd_stopped = events = anyio.Event(), anyio.Event()

    def on_start(_: object) -> None:
        parent.send(_STARTED)

    async def listen() -> None:
        with suppress(EOFError, OSError):
            while True:
                events[_EVENTS.index(await _receive(parent))].set()
        tasks.cancel_scope.cancel()

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(listen)
        try:
            parent.send(await run_control_plane(plane, stop, etcd_stopped, on_start))
        except Refused as refusal:
            parent.send(refusal)
        tasks.cancel_scope.cancel()


def main(descriptor: str, level: str) -> None:
    """The child's entry point. ``descriptor`` is its pipe to the parent, ``level`` for logging."""
    with Connection(int(descriptor)) as parent, short_collections():
        queue: Any = SimpleNamespace(put_nowait=parent.send)
        logging.getLogger(_LOGGER).addHandler(QueueHandler(queue))
        logging.getLogger(_LOGGER).setLevel(int(level))
        anyio.run(_serve_parent, parent)
