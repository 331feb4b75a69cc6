"""SIGINT, SIGTERM and SIGHUP for commands that run until they are stopped."""

import asyncio
import math
import signal
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import ExitStack, asynccontextmanager, contextmanager
from contextvars import ContextVar

import anyio
from anyio.abc import TaskGroup

from kube_actors.cli.interrupts import termination_signals

_waiters: ContextVar[list[anyio.Event]] = ContextVar("waiters")


@asynccontextmanager
async def until_signal() -> AsyncIterator[TaskGroup]:
    """Yield a task group that is cancelled on one of these signals, or when the block exits."""
    _waiters.set([])
    with receive_signals([signal.SIGINT, *termination_signals()]) as signals:
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(_cancel_on, signals, tasks.cancel_scope)
            yield tasks
            tasks.cancel_scope.cancel()


async def wait_for_signal() -> None:
    """Inside ``until_signal``, return at the next signal, so that only a further one cancels."""
    _waiters.get().append(signalled := anyio.Event())
    await signalled.wait()


async def _cancel_on(signals: AsyncIterator[int], scope: anyio.CancelScope) -> None:
    async for _ in signals:
        if waiters := _waiters.get():
            waiters.pop().set()
        else:
            scope.cancel()


@contextmanager
def receive_signals(numbers: Sequence[signal.Signals]) -> Iterator[AsyncIterator[int]]:
    """Yield the signals that arrive, like ``anyio.open_signal_receiver`` but also on Windows."""
    with ExitStack() as handlers:
        signals: AsyncIterator[int]
        try:
            signals = handlers.enter_context(anyio.open_signal_receiver(*numbers))
        except NotImplementedError:
            # asyncio's loops on Windows have no signal handlers.
            sender, receiver = anyio.create_memory_object_stream[int](math.inf)
            signals = handlers.enter_context(receiver)
            send, loop = handlers.enter_context(sender).send_nowait, asyncio.get_running_loop()
            for number in numbers:
                before = signal.signal(number, lambda got, _: loop.call_soon_threadsafe(send, got))
                handlers.callback(signal.signal, number, before)
        yield signals
