"""A server's TLS lets others run, whatever records a client sends."""

import ctypes
import ctypes.util
import socket
import ssl
import time
from random import Random

import anyio
import pytest
from anyio.streams.tls import TLSStream

from kube_actors.actor.tcp.bare_stream import BareStream, SecureStream
from kube_actors.apiserver.auth import create_authority, issue_server, server_context

pytestmark = pytest.mark.both_loops


def flood(library: str, sock: socket.socket) -> bytes:
    """Do a handshake; return many KeyUpdates, data and close_notify. Python's ssl cannot."""

    def call(name: str, *arguments: object) -> ctypes.c_void_p:
        function = getattr(openssl, name)
        function.restype = ctypes.c_void_p
        return ctypes.c_void_p(function(*arguments))

    openssl = ctypes.CDLL(library)
    buffer = ctypes.create_string_buffer(1 << 20)
    tls = call("SSL_new", call("SSL_CTX_new", call("TLS_client_method")))
    call("SSL_set_fd", tls, sock.fileno())
    call("SSL_connect", tls)
    output_bio = call("BIO_new", call("BIO_s_mem"))
    call("SSL_set0_wbio", tls, output_bio)
    for _ in range(4000):
        call("SSL_key_update", tls, 0)
        call("SSL_do_handshake", tls)
    call("SSL_write", tls, b"word", 4)
    call("SSL_shutdown", tls)
    size = openssl.BIO_read(output_bio, buffer, len(buffer))
    return buffer.raw[:size]


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
async def test_empty_tls_records_do_not_starve_the_loop() -> None:
    async def count() -> None:
        while True:
            iterations.append(await anyio.lowlevel.checkpoint())

    library = ctypes.util.find_library("ssl") or pytest.skip("there is no libssl")
    options = {"now_s": time.time(), "entropy": Random(1).randbytes}
    pair = issue_server(create_authority("a", **options), "a", ["a"], **options)
    (server_sock, client_sock) = socket.socketpair()
    iterations = []
    with client_sock, anyio.fail_after(60):
        async with SecureStream(BareStream(server_sock), server_context(pair, None)) as stream:
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(stream.handshake)
                records = await anyio.to_thread.run_sync(flood, library, client_sock)
            client_sock.sendall(records)
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(count)
                assert [chunk async for chunk in stream] == [b"word"]
                tasks.cancel_scope.cancel()
    assert len(iterations) >= len(records) // 16384 >= 6


@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.linux("a socket keeps its received data after a reset")
async def test_data_that_arrived_before_a_reset_is_received() -> None:
    options = {"now_s": time.time(), "entropy": Random(1).randbytes}
    pair = issue_server(create_authority("a", **options), "a", ["a"], **options)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    server_sock, client_sock = socket.socketpair()
    data = bytes(16384 - 22)  # With the overhead of a TLS 1.3 record, it fills one read.
    async with SecureStream(BareStream(server_sock), server_context(pair, None)) as stream:
        async with BareStream(client_sock) as plain:
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(stream.handshake)
                client = await TLSStream.wrap(plain, server_side=False, ssl_context=context)
            await stream.send(b"unread, so that closing resets the connection")
            await client.send(data)
        assert await stream.receive() == data
