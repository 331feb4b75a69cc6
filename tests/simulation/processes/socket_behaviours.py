"""A program that uses sockets and file locks in many ways, and prints what it observes as JSON.

Its arguments are the address to use, and a PEM file with a key and a certificate for localhost.
"""

import asyncio
import errno
import fcntl
import inspect
import json
import multiprocessing.connection
import os
import select
import socket
import ssl
import struct
import sys
import tempfile
import termios
import threading
import traceback

ARGUMENTS = sys.argv[1:]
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
    sock.bind((ARGUMENTS[0], 0))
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


KEEPALIVE = socket.SOL_SOCKET, socket.SO_KEEPALIVE
IDLE = socket.IPPROTO_TCP, getattr(socket, "TCP_KEEPIDLE", None)
V6ONLY = socket.IPPROTO_IPV6, socket.IPV6_V6ONLY


def with_option(level, name, value=1, **kind):
    sock = socket.socket(**kind)
    sock.setsockopt(level, name, value)
    return sock


@behaviour
def option_values():
    sock = with_option(*KEEPALIVE, 5)
    yield sock.getsockopt(*KEEPALIVE), sock.getsockopt(*IDLE), sock.getsockopt(*IDLE, 4)
    yield attempt(sock.setsockopt, *IDLE, 0), attempt(sock.setsockopt, *V6ONLY, 1)
    yield attempt(sock.setsockopt, socket.SOL_SOCKET, socket.SO_RCVTIMEO, 1)
    for name in socket.SO_TYPE, socket.SO_DOMAIN, socket.SO_PROTOCOL, socket.SO_ACCEPTCONN:
        yield sock.getsockopt(socket.SOL_SOCKET, name)
    yield [attempt(other.setsockopt, *IDLE, 1) for other in (unix(), bound(socket.SOCK_DGRAM))]


@behaviour
def inherited_options():
    listener = bound()
    listener.setsockopt(*IDLE, 7)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    listener.listen()
    client, server = socket.create_connection(listener.getsockname()), listener.accept()[0]
    yield server.getsockopt(*IDLE), server.close(), attempt(client.recv, 1)


@behaviour
def kernel_timeouts():
    listener = bound()
    listener.listen(0)
    (client, server), late, (near, _far) = pair(), socket.socket(), socket.socketpair()
    for sock in listener, client, late, near:
        for name in socket.SO_RCVTIMEO, socket.SO_SNDTIMEO:
            sock.setsockopt(socket.SOL_SOCKET, name, struct.pack("ll", 0, 20_000))
    yield attempt(client.recv, 1), attempt(os.read, client.fileno(), 1), attempt(listener.accept)
    server.send(b"ab")
    wait_for(client, select.POLLIN)
    yield client.recv(9, socket.MSG_WAITALL), attempt(near.recv, 1)
    yield client.send(bytes(1 << 26)) < 1 << 26, attempt(client.sendall, bytes(1 << 26))
    with socket.create_connection(listener.getsockname()):
        wait_for(listener, select.POLLIN)
        yield attempt(late.connect, listener.getsockname())


@behaviour
def ipv6_only():
    for is_on in 0, 1:
        with bound() as free:
            port = free.getsockname()[1]
        listener = with_option(*V6ONLY, is_on, family=socket.AF_INET6)
        listener.bind(("::", port))
        listener.listen()
        yield socket.socket().connect_ex(("127.0.0.1", port)) or listener.accept()[1][0]
        yield socket.socket(socket.AF_INET6).connect_ex(("::1", port)), listener.accept()[1][0]
        yield attempt(socket.socket().bind, ("", port)), attempt(listener.setsockopt, *V6ONLY, 0)
        client = with_option(*V6ONLY, is_on, family=socket.AF_INET6)
        yield attempt(client.connect, ("::ffff:127.0.0.1", port))


@behaviour
def shared_ports():
    for name in socket.SO_REUSEADDR, socket.SO_REUSEPORT:
        first, second = (with_option(socket.SOL_SOCKET, name) for _ in "12")
        first.bind((ARGUMENTS[0], 0))
        address = first.getsockname()
        yield attempt(second.bind, address), attempt(socket.socket().bind, address)
        yield first.listen(), attempt(second.listen)
    clients = [socket.create_connection(address) for _ in range(40)]
    yield events(first), events(second), len(clients)


@behaviour
def descriptor_functions():
    client, server = pair()
    yield os.writev(client.fileno(), [b"ab", b"cd"]), client.shutdown(socket.SHUT_WR)
    wait_for(server, select.POLLRDHUP)
    yield fcntl.ioctl(server, termios.FIONREAD, bytes(4))
    yield os.readv(server.fileno(), parts := [bytearray(1), bytearray(9)]), parts
    fcntl.fcntl(client, fcntl.F_SETFL, os.O_NONBLOCK)
    yield os.get_blocking(client.fileno()), attempt(client.recv, 1)
    with select.epoll() as epoll:
        epoll.register(server, select.EPOLLIN)
        yield epoll.poll() == [(server.fileno(), select.EPOLLIN)]
    os.close(descriptor := client.detach())
    yield attempt(select.select, [descriptor], [], [], 0)


@behaviour
def sendfile():
    client, server = pair()
    with tempfile.TemporaryFile(buffering=0) as file:
        file.write(b"abcdef" + bytes(1 << 20))
        file.seek(1)
        for offset in 3, None:
            yield (
                os.sendfile(client.fileno(), file.fileno(), offset, 2),
                server.recv(9),
                file.tell(),
            )
        received = in_thread(server.makefile("rb").read)
        yield client.sendfile(file, 6), client.close(), len(received())


@behaviour
async def asyncio_sendfile():
    loop = asyncio.get_running_loop()
    client, server = await loop.run_in_executor(None, pair)
    for sock in client, server:
        sock.setblocking(False)
    with tempfile.TemporaryFile(buffering=0) as file:
        file.write(b"abc")
        await loop.sock_sendfile(client, file, 1, fallback=False)
    return await loop.sock_recv(server, 9)


@behaviour
def lookups():
    yield sorted(socket.getaddrinfo(None, 80, flags=socket.AI_PASSIVE))
    yield socket.getaddrinfo("localhost", "80", socket.AF_INET, socket.SOCK_DGRAM)[0]
    yield attempt(socket.socket(socket.AF_INET6).bind, ("127.0.0.1", 0))


@behaviour
def datagram_details():
    sock = bound(socket.SOCK_DGRAM)
    sock.sendto(b"long", sock.getsockname())
    yield sock.recvmsg(2)[:3]
    reader = in_thread(sock.recvfrom, 1)
    yield attempt(sock.shutdown, socket.SHUT_RDWR), reader()


def unix(kind=socket.SOCK_STREAM, name=None):
    sock = socket.socket(socket.AF_UNIX, kind)
    if name is not None:
        sock.bind(name)
    return sock


@behaviour
def unix_socket_files():
    with tempfile.TemporaryDirectory(dir="/tmp") as top:
        path, client = top + "/s", unix()
        yield attempt(client.connect, path), attempt(client.connect, top)
        yield attempt(client.bind, top + "/no/s"), attempt(client.bind, path * 20)
        listener = unix(name=path)
        yield attempt(client.connect, path), attempt(unix(socket.SOCK_DGRAM).connect, path)
        listener.listen()
        os.rename(path, moved := top + "/moved")
        os.symlink(moved, top + "/link")
        yield attempt(client.connect, path), client.connect(top + "/link"), listener.accept()[1]
        yield client.getpeername() == listener.getsockname() == path, client.getsockname()
        listener.close()
        yield attempt(unix().connect, moved), attempt(unix().bind, moved)
        os.unlink(moved)
        yield unix().bind(moved)


@behaviour
def unix_connections():
    for kind in socket.SOCK_STREAM, socket.SOCK_SEQPACKET:
        listener, client, late = unix(kind, ""), unix(kind), unix(kind)
        listener.listen(0)
        name = listener.getsockname()
        yield attempt(client.recv, 1), attempt(client.send, b"x"), attempt(late.bind, name)
        for sock in client, late:
            sock.setblocking(False)
            yield attempt(sock.connect, name)
        late.setblocking(True)
        connected, server = in_thread(late.connect, name), listener.accept()[0]
        yield server.send(b"ab"), server.send(b"cd"), client.recv(3), client.recv(3), connected()
        yield client.send(b"unread"), server.close(), events(client)
        yield attempt(client.recv, 1), client.recv(1), attempt(client.send, b"x")
        yield listener.close(), attempt(late.recv, 1), attempt(unix(kind).connect, name)


@behaviour
def unix_datagrams():
    server, client = unix(socket.SOCK_DGRAM, ""), unix(socket.SOCK_DGRAM)
    yield client.sendto(b"one", name := server.getsockname()), server.recvfrom(2)
    client.connect(name)
    client.setblocking(False)
    yield [attempt(client.send, bytes(1 << 16)) for _ in range(99)][-1], server.close()
    yield [attempt(client.send, b"x") for _ in "12"], attempt(client.sendto, b"x", name)


@behaviour
def blocking_file_locks():
    record = struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0)
    set_and_wait = 38  # F_OFD_SETLKW
    for lock, *how in (fcntl.flock, fcntl.LOCK_EX), (fcntl.fcntl, set_and_wait, record):
        with tempfile.NamedTemporaryFile() as first, open(first.name, "w") as second:
            lock(first, *how)
            threading.Timer(0.01, os.dup2, [second.fileno(), first.fileno()]).start()
            yield lock(second, *how)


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


@behaviour
def multiprocessing_connection():
    with multiprocessing.connection.Listener((ARGUMENTS[0], 0)) as listener:
        multiprocessing.connection.Client(listener.address).send("object")
        yield listener.accept().recv()


def contexts():
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(ARGUMENTS[1])
    return ssl.create_default_context(cafile=ARGUMENTS[1]), server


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
async def asyncio_with_tls():
    async def shout(reader, writer):
        writer.write((await reader.readexactly(1 << 20)).upper())
        await writer.drain()
        writer.close()

    trust, identity = contexts()
    server = await asyncio.start_server(shout, ARGUMENTS[0], 0, ssl=identity)
    address = server.sockets[0].getsockname()
    reader, writer = await asyncio.open_connection(*address, ssl=trust, server_hostname="localhost")
    writer.write(b"x" * (1 << 20))
    count = (await reader.read()).count(b"X")
    writer.close()
    server.close()
    return count


def observe(name, run=asyncio.run):
    try:
        result = BEHAVIOURS[name]()
        return repr(run(result) if inspect.iscoroutine(result) else list(result))
    except Exception:
        return traceback.format_exc()


if __name__ == "__main__":
    sys.stdout.write(json.dumps({name: observe(name) for name in BEHAVIOURS}))
