"""Answers what a guest asks of the machine from the run instead: time, chance, sockets."""

import asyncio
import inspect
import os
import random
import socket
import ssl
import time
import warnings
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import Any
from unittest import mock

from kube_actors.simulation.determinism import Nondeterminism, run
from kube_actors.simulation.patching import Patch

EPOCH_S = 1_767_225_600.0
_OPEN = socket.socket.__init__
_CLOCKS = {"time": time.time, "time_ns": time.time_ns}


def host_guests(main: Callable[[Callable[[], None]], Awaitable[None]], seed: int) -> None:
    """Run ``main`` as ``determinism.run`` does; it is given what each ``GuestLoop`` needs first.

    ``uuid`` and ``secrets`` follow from the seed as ``random`` does, ``datetime`` from the loop.
    """
    import time_machine

    async def surrounded() -> None:
        with _ambient(seed):
            await main(lambda: traveller.move_to(EPOCH_S + time.monotonic()))

    # time_machine writes into the C functions of ``time``: it must find these, not the run's.
    # What is killed closes nothing, and would say so when it is collected.
    with (
        time_machine.travel(EPOCH_S, tick=False) as traveller,
        warnings.catch_warnings(action="ignore"),
        mock.patch("sys.unraisablehook", _nothing),
    ):
        run(surrounded, seed=seed, tidy=True)


@contextmanager
def _ambient(seed: int) -> Iterator[None]:
    host, patch = asyncio.get_running_loop(), Patch()
    entropy = random.Random(f"{seed}/entropy").randbytes
    for name, real in _CLOCKS.items():
        patch.setattr(time, name, real)
    patch.setattr(time, "monotonic", host.time)
    patch.setattr(time, "monotonic_ns", lambda: int(host.time() * 1e9))
    patch.setattr(os, "urandom", entropy)
    patch.setattr(random, "_urandom", entropy)
    # aiohttp makes a socket before it asks the loop to connect it.
    patch.setattr(socket.socket, "__init__", _OPEN)
    for name in ("connect", "connect_ex", "listen", "sendto"):
        patch.setattr(socket.socket, name, _blocking)
    patch.setattr(socket, "getaddrinfo", _blocking)
    # Nothing here speaks TLS, and to read the machine's authorities would be a sixth of a run.
    patch.setattr(ssl.SSLContext, "load_default_certs", _nothing)
    patch.setattr(ssl.SSLContext, "load_verify_locations", _nothing)
    # Programs calculate with what asyncio.wait gives; a guest's tasks hash by their numbers.
    patch.setattr(asyncio.tasks, "set", set)
    patch.setattr(asyncio, "as_completed", _as_completed)
    try:
        yield
    finally:
        patch.undo()


def _as_completed(awaitables: Any, **options: Any) -> Any:
    """A set of coroutines, as kopf brings one, is in the order of their addresses."""

    def known_by(each: Any) -> tuple[str, str]:
        given = inspect.getcoroutinelocals(each).values()
        plain = [value for value in given if isinstance(value, str | int)]
        return getattr(each, "__qualname__", ""), repr(plain)

    ordered = sorted(awaitables, key=known_by) if isinstance(awaitables, set) else awaitables
    return asyncio.tasks.as_completed(list(map(asyncio.ensure_future, ordered)), **options)


def _blocking(*_: Any, **__: Any) -> None:
    raise Nondeterminism(
        "a blocking socket cannot wait on virtual time: use an asyncio client, or try the operator "
        "as a process (kube-actors test --operator)"
    )


def _nothing(*_: object, **__: object) -> None:
    pass
