"""SIGINT and SIGTERM for commands that run until they are stopped."""

import asyncio
import math
import signal
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import ExitStack, asynccontextmanager, contextmanager

import anyio
from anyio.abc import TaskGroup

_STOPPING = (signal.SIGINT, signal.SIGTERM)


@asynccontextmanager
async def until_signal() -> AsyncIterator[TaskGroup]:
    """Yield a task group that is cancelled on SIGINT or SIGTERM, or when the block exits."""
    with receive_signals(_STOPPING) as signals:
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(_cancel_on, signals, tasks.cancel_scope)
            yield tasks
            tasks.cancel_scope.cancel()


async def _cancel_on(signals: AsyncIterator[int], scope: anyio.CancelScope) -> None:
    async for _ in signals:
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
