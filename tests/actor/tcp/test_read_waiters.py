"""Repeated socket reads lose no data, and an unread socket causes no wake-ups."""

import asyncio
import socket
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import anyio
import pytest

from kube_actors.actor.tcp.bare_stream import BareStream

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]
Pair = tuple[socket.socket, socket.socket]


@pytest.fixture
def pair() -> Iterator[Pair]:
    local, remote = socket.socketpair()
    with local, remote:
        yield local, remote


@pytest.mark.parametrize("turns", range(4))
@pytest.mark.parametrize("native", [False, True])
async def test_cancelled_read_loses_no_bytes(
    pair: Pair, turns: int, native: bool, anyio_backend_name: str
) -> None:
    received: list[bytes] = []
    cancel: list[Any] = []

    async def receive() -> None:
        with anyio.CancelScope() as scope, suppress(asyncio.CancelledError):
            cancellable = (
                asyncio.current_task() if native and anyio_backend_name == "asyncio" else scope
            )
            cancel.append(cancellable)
            received.append(await stream.receive())

    async with BareStream(pair[0]) as stream:
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(receive)
            await anyio.wait_all_tasks_blocked()
            pair[1].sendall(b"abc")
            for _ in range(turns):
                await anyio.lowlevel.checkpoint()
            cancel[0].cancel()
        pair[1].close()
        with suppress(anyio.EndOfStream):
            while True:
                received.append(await stream.receive(2))
                assert len(received[-1]) <= 2
    assert b"".join(received) == b"abc"


@pytest.mark.parametrize("anyio_backend", ["asyncio"])
async def test_unread_data_stays_in_the_kernel_without_wakeups(pair: Pair) -> None:
    async with BareStream(pair[0]) as stream:
        pair[1].sendall(b"a")
        assert await stream.receive() == b"a"
        pair[1].sendall(b"b")
        await anyio.wait_all_tasks_blocked()
        for _ in range(2):
            await anyio.lowlevel.checkpoint()
        assert not asyncio.get_running_loop().remove_reader(pair[0].fileno())
        assert pair[0].recv(1, socket.MSG_PEEK) == b"b"


async def test_close_wakes_the_reader_and_lets_the_descriptor_be_reused(pair: Pair) -> None:
    async def receive() -> None:
        with pytest.raises(anyio.ClosedResourceError):
            await stream.receive()

    stream = BareStream(pair[0])
    descriptor = pair[0].fileno()
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(receive)
        await anyio.wait_all_tasks_blocked()
        await stream.aclose()
        local, remote = socket.socketpair()
        with remote:
            async with BareStream(local) as new_stream:
                assert local.fileno() == descriptor
                remote.sendall(b"a")
                assert await new_stream.receive() == b"a"
