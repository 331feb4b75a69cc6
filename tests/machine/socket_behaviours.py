"""A program that uses sockets in many ways, and prints what it observes as JSON.

Its arguments are the address to use, and a PEM file with a key and a certificate for localhost.
"""

import asyncio
import errno
import json
import multiprocessing.connection
import os
import select
import socket
import ssl
import struct
import sys
import tempfile
import threading

BEHAVIOURS = {}


def behaviour(function):
    BEHAVIOURS[function.__name__] = function


def attempt(function, *arguments, **options):
    try:
        return function(*arguments, **options)
    except ssl.SSLError as error:
        return type(error).__name__
    except OSError as error:
        return errno.errorcode.get(error.errno, type(error).__name__)


def wait_for(sock, mask):
    poll = select.poll()
    poll.register(sock, mask)
    assert poll.poll(60_000)


def events(sock):
    poll = select.poll()
    poll.register(sock, select.POLLIN | select.POLLOUT)
    return [mask for _, mask in poll.poll(0)]


def bound(kind=socket.SOCK_STREAM):
    sock = socket.socket(type=kind)
    sock.bind((sys.argv[1], 0))
    return sock


def pair():
    with bound() as listener:
        listener.listen()
        return socket.create_connection(listener.getsockname()), listener.accept()[0]


def in_thread(function, *arguments, **options):
    results = []
    thread = threading.Thread(
        target=lambda: results.append(attempt(function, *arguments, **options))
    )
    thread.start()
    return lambda: thread.join() or results[0]


@behaviour
def addresses():
    client, server = pair()
    yield client.getsockname() == server.getpeername(), client.getpeername() == server.getsockname()
    yield events(client), attempt(client.connect, client.getpeername())


@behaviour
def unconnected():
    for sock in socket.socket(), bound():
        yield attempt(sock.recv, 1), attempt(sock.send, b"x"), attempt(sock.getpeername)
        yield events(sock), attempt(sock.accept), attempt(sock.shutdown, socket.SHUT_WR)
        sock.close()
        yield attempt(sock.recv, 1), attempt(sock.listen)


@behaviour
def binding():
    first = bound()
    first.listen()
    yield attempt(socket.socket().bind, first.getsockname())
    yield attempt(socket.socket().bind, ("", first.getsockname()[1]))
    yield attempt(first.bind, ("", 0)), attempt(socket.socket().bind, ("192.0.2.1", 0))
    yield events(first), attempt(first.recv, 1), attempt(first.send, b"x")


@behaviour
def refused():
    closed, client = bound(), socket.socket()
    yield attempt(socket.create_connection, closed.getsockname())
    client.setblocking(False)
    yield attempt(client.connect, closed.getsockname())
    wait_for(client, select.POLLOUT)
    yield events(client), [client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) for _ in "12"]


@behaviour
def non_blocking_connect():
    listener, client = bound(), socket.socket()
    listener.listen()
    client.setblocking(False)
    yield attempt(client.connect, listener.getsockname())
    wait_for(client, select.POLLOUT)
    yield [attempt(client.connect, listener.getsockname()) for _ in "12"]


@behaviour
def full_backlog():
    listener = bound()
    listener.listen(0)
    waiting = socket.create_connection(listener.getsockname())
    wait_for(listener, select.POLLIN)
    yield attempt(socket.create_connection, listener.getsockname(), 0.1)
    listener.close()
    yield attempt(waiting.recv, 1)


@behaviour
def timeouts():
    client, _server = pair()
    yield attempt(client.recv, 1, socket.MSG_DONTWAIT), client.recv(0)
    for timeout in 0, 0.01:
        client.settimeout(timeout)
        yield attempt(client.recv, 1)


@behaviour
def peek_and_wait_for_all():
    client, server = pair()
    client.send(b"ab")
    yield server.recv(1, socket.MSG_PEEK)
    threading.Timer(0.01, client.send, [b"cd"]).start()
    yield server.recv(4, socket.MSG_WAITALL)


@behaviour
def half_close():
    client, server = pair()
    client.send(b"question")
    client.shutdown(socket.SHUT_WR)
    yield attempt(client.send, b"x"), server.recv(99), server.recv(99), events(server)
    server.send(b"answer")
    server.close()
    yield client.recv(99), client.recv(99), events(client)


@behaviour
def send_to_a_closed_peer():
    client, server = pair()
    server.close()
    yield client.recv(1), client.send(b"x")
    wait_for(client, select.POLLHUP)
    yield events(client), client.recv(1), attempt(client.send, b"x"), attempt(client.getpeername)


@behaviour
def close_with_unread_data():
    client, server = pair()
    client.send(b"unread")
    wait_for(server, select.POLLIN)
    server.send(b"last")
    server.close()
    wait_for(client, select.POLLHUP)
    yield events(client), [attempt(client.recv, 9) for _ in "123"], attempt(client.send, b"x")


@behaviour
def zero_linger():
    client, server = pair()
    server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    server.close()
    wait_for(client, select.POLLHUP)
    yield attempt(client.send, b"x"), attempt(client.send, b"x")


@behaviour
def back_pressure():
    client, server = pair()
    client.settimeout(0.1)
    sent = 0
    while sent < 1 << 26 and isinstance(count := attempt(client.send, bytes(1 << 16)), int):
        sent += count
    client.close()
    yield count, len(server.makefile("rb").read()) == sent


@behaviour
def duplicates():
    client, server = pair()
    copy = socket.socket(fileno=server.dup().detach())
    server.close()
    yield copy.send(b"x"), client.recv(1)
    os.close(copy.detach())
    yield client.recv(1)


@behaviour
def shutdown_wakes_other_threads():
    (client, _server), listener = pair(), bound()
    listener.listen()
    results = in_thread(client.recv, 1), in_thread(listener.accept)
    client.shutdown(socket.SHUT_RDWR)
    listener.shutdown(socket.SHUT_RDWR)
    yield [result() for result in results]


@behaviour
def datagrams():
    client, server = bound(socket.SOCK_DGRAM), bound(socket.SOCK_DGRAM)
    for data in b"too long", b"", b"x":
        client.sendto(data, server.getsockname())
    yield server.recv(3), server.recv(3), server.recvfrom(3)[1] == client.getsockname()
    yield attempt(client.sendto, bytes(70_000), server.getsockname()), attempt(client.send, b"x")
    yield attempt(client.listen)
    client.connect(server.getsockname())
    server.close()
    yield client.send(b"x"), attempt(client.recv, 1)


@behaviour
def unix_sockets():
    with tempfile.TemporaryDirectory(dir="/tmp") as directory:
        listener, client = socket.socket(socket.AF_UNIX), socket.socket(socket.AF_UNIX)
        listener.bind(path := directory + "/s")
        listener.listen()
        client.connect(path)
        client.send(b"x")
        yield listener.accept()[0].recv(1), listener.getsockname() == path, os.path.exists(path)


@behaviour
def full_socketpair():
    ours, theirs = socket.socketpair()
    received = in_thread(theirs.makefile("rb").read, 1 << 20)
    ours.sendall(bytes(1 << 20))
    yield len(received())


@behaviour
def multiprocessing_between_threads():
    queue, event = multiprocessing.Queue(), multiprocessing.Event()
    results = in_thread(queue.get), in_thread(event.wait)
    yield event.wait(0.01)
    queue.put("item")
    event.set()
    yield [result() for result in results]
    with multiprocessing.connection.Listener((sys.argv[1], 0)) as listener:
        multiprocessing.connection.Client(listener.address).send("object")
        yield listener.accept().recv()


def contexts():
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(sys.argv[2])
    return ssl.create_default_context(cafile=sys.argv[2]), server


def handshake(client_context, server_context, name="localhost"):
    client, server = pair()
    accepted = in_thread(server_context.wrap_socket, server, server_side=True)
    return attempt(client_context.wrap_socket, client, server_hostname=name), accepted()


@behaviour
def tls():
    client, server = handshake(*contexts())
    yield client.version(), client.getpeercert()["subjectAltName"], type(client).__name__
    data = os.urandom(1 << 20)
    received = in_thread(server.makefile("rb").read, len(data))
    client.sendall(data)
    yield received() == data
    client.send(b"one")
    client.send(b"two")
    yield server.recv(1), server.pending(), server.recv(9)
    wait_for(server, select.POLLIN)
    yield b"two" in socket.socket.recv(server, 99, socket.MSG_PEEK), server.recv(9)
    client.setblocking(False)
    yield attempt(client.recv, 1)
    client.setblocking(True)
    unwrapped = in_thread(client.unwrap)
    yield server.recv(1), server.unwrap().send(b"plain"), unwrapped().recv(9)


@behaviour
def tls_rejections():
    client, server = contexts()
    yield handshake(client, server, "other.test")[0]
    yield handshake(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), server)[0]
    server.verify_mode = ssl.CERT_REQUIRED
    yield handshake(client, server)[1]
    plain, accepted = pair()
    plain.send(b"GET / HTTP/1.1\r\n\r\n")
    yield attempt(server.wrap_socket, accepted, server_side=True)


@behaviour
def asyncio_with_tls():
    async def shout(reader, writer):
        writer.write((await reader.readexactly(1 << 20)).upper())
        await writer.drain()
        writer.close()

    async def main():
        trust, identity = contexts()
        server = await asyncio.start_server(shout, sys.argv[1], 0, ssl=identity)
        address = server.sockets[0].getsockname()
        reader, writer = await asyncio.open_connection(
            *address, ssl=trust, server_hostname="localhost"
        )
        writer.write(b"x" * (1 << 20))
        return (await reader.read()).count(b"X")

    yield asyncio.run(main())


if __name__ == "__main__":
    observed = {name: repr(list(run())) for name, run in BEHAVIOURS.items()}
    sys.stdout.write(json.dumps(observed))
