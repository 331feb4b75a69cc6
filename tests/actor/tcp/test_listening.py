"""Accepting connections leaks none, even when it is cancelled."""

import socket
import ssl
from contextlib import suppress

import anyio
import pytest
from anyio.abc import SocketAttribute, SocketStream, TaskGroup

from kube_actors.actor.tcp import accept_stream
from kube_actors.actor.tcp.listening import secure, serve

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.both_loops]

HOST = "127.0.0.1"


def fail_on_error(text: str) -> None:
    raise AssertionError(text)


async def greet(stream: SocketStream) -> None:
    async with stream:
        await stream.send(b"hello")


async def start(tasks: TaskGroup) -> int:
    """Serve at a free port and return it."""
    listener = await anyio.create_tcp_listener(local_host=HOST)
    tasks.start_soon(serve, listener, greet, tasks, fail_on_error)
    return int(listener.extra(SocketAttribute.local_port))


async def test_serve_handles_each_connection_and_closes_the_listener_on_cancel() -> None:
    async with anyio.create_task_group() as tasks:
        port = await start(tasks)
        for _ in range(3):
            async with await anyio.connect_tcp(HOST, port) as stream:
                assert await stream.receive() == b"hello"
        tasks.cancel_scope.cancel()
    with pytest.raises(OSError):
        await anyio.connect_tcp(HOST, port)


@pytest.mark.parametrize("checkpoints", range(8))
async def test_connection_that_races_with_cancellation_is_closed(checkpoints: int) -> None:
    """With asyncio's own ``sock_accept`` it would be open for ever, with one checkpoint."""
    with socket.socket() as client:
        async with anyio.create_task_group() as tasks:
            port = await start(tasks)
            await anyio.wait_all_tasks_blocked()
            client.connect((HOST, port))
            for _ in range(checkpoints):
                await anyio.lowlevel.checkpoint()
            tasks.cancel_scope.cancel()
        client.settimeout(30)
        with suppress(ConnectionResetError):
            while client.recv(100):
                pass


async def test_accept_skips_a_connection_that_was_already_reset() -> None:
    async with await anyio.create_tcp_listener(local_host=HOST) as listener:
        address = (HOST, listener.extra(SocketAttribute.local_port))
        with socket.socket() as reset_client:
            reset_client.connect(address)
            # No lingering: a reset, before anybody has accepted it.
            reset_client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
        with socket.socket() as client:
            client.connect(address)
            raw = listener.extra(SocketAttribute.raw_socket)
            async with await accept_stream(raw, fail_on_error) as stream:
                assert stream.extra(SocketAttribute.remote_port) == client.getsockname()[1]


async def test_non_tls_client_affects_only_its_own_connection() -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    for payload, error_count in ((b"GET / HTTP/1.1\r\n\r\n", 1), (b"", 0)):
        errors: list[str] = []
        local, remote = socket.socketpair()
        with remote:
            remote.sendall(payload)
            stream = await SocketStream.from_socket(local)
            # A silent client times out without an error report.
            timeout_s = 30.0 if payload else 0.01
            assert (
                await secure(stream, context, timeout_s=timeout_s, on_error=errors.append) is None
            )
            assert len(errors) == error_count
            remote.settimeout(30)
            with suppress(ConnectionResetError):
                while remote.recv(100):
                    pass


async def test_simultaneous_connections_are_accepted_in_a_batch() -> None:
    """One by one, each would cost some turns of a loop that others keep busy."""
    iterations = 0

    async def count() -> None:
        nonlocal iterations
        while True:
            iterations += 1
            await anyio.lowlevel.checkpoint()

    clients = [socket.socket() for _ in range(60)]
    async with anyio.create_task_group() as tasks:
        port = await start(tasks)
        await anyio.wait_all_tasks_blocked()
        for client in clients:
            client.connect((HOST, port))
        tasks.start_soon(count)
        for client in clients:
            client.setblocking(False)
            while True:
                with suppress(BlockingIOError):
                    assert client.recv(100) == b"hello"
                    break
                await anyio.lowlevel.checkpoint()
            client.close()
        assert iterations < 40
        tasks.cancel_scope.cancel()
