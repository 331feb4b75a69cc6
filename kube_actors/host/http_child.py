"""Runs a program whose HTTP requests the caller fetches and answers one by one, by blocking calls.

A run on virtual time gets real sockets and processes in this package, and its clock stands still
while a call blocks.
"""

import re
import secrets
import selectors
import socket
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from tempfile import TemporaryFile
from typing import Final, NamedTuple

from kube_actors.host.clocks import real_monotonic

_POLL_S: Final = 0.01
"""Requests that follow one another within this time count as sent together."""
_REQUEST_BYTES_MAX: Final = 16 << 20
_LENGTH: Final = re.compile(rb"(?im)^content-length: *(\d{1,9})\r?$")


class ChildRequest(NamedTuple):
    """An HTTP/1.1 request. ``rest`` is all that follows its first line."""

    method: bytes
    target: bytes
    rest: bytes
    connection: socket.socket

    def respond(self, data: bytes) -> None:
        """Send a part of the response, unless the program no longer listens."""
        with suppress(OSError):
            self.connection.sendall(data)

    def await_hang_up(self, timeout_s: float) -> None:
        """Wait until the program has closed the connection, or until the timeout."""
        with selectors.DefaultSelector() as selector:
            selector.register(self.connection, selectors.EVENT_READ)
            selector.select(timeout_s)

    def close(self) -> None:
        """End the response."""
        self.connection.close()


class HttpChild(ExitStack):
    """A child process, and the loopback port for its requests. Leaving the context kills it.

    Attributes:
        url: The base of the program's requests. Its secret path keeps other local users out.
    """

    _process: "subprocess.Popen[bytes]"

    def __init__(self) -> None:
        super().__init__()
        self._prefix = f"/{secrets.token_hex(16)}"
        self._listener = self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self._selector = self.enter_context(selectors.DefaultSelector())
        self._selector.register(self._listener, selectors.EVENT_READ)
        self._errors = self.enter_context(TemporaryFile())  # noqa: SIM115
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}{self._prefix}"

    def start(self, argv: Sequence[str], env: Mapping[str, str]) -> None:
        """Start the program. Raises OSError."""
        null = subprocess.DEVNULL
        self._process = subprocess.Popen(
            argv, env=env, stdin=null, stdout=null, stderr=self._errors, start_new_session=True
        )
        self.callback(self._process.wait)
        self.callback(self._process.kill)

    def terminate(self) -> None:
        """Ask the program to end."""
        self._process.terminate()

    def result(self) -> tuple[int, bytes] | None:
        """Return the program's exit code and its error output, or None while it runs."""
        if (code := self._process.poll()) is None:
            return None
        self._errors.seek(0)
        return code, self._errors.read().replace(self.url.encode(), b"")

    def requests(self, timeout_s: float) -> list[ChildRequest]:
        """Wait for requests, and sort those sent together. None come after the program's end."""
        found: list[ChildRequest] = []
        deadline_s = real_monotonic() + timeout_s
        while True:
            ready = self._selector.select(_POLL_S)
            for key, _ in ready:
                if key.fileobj is self._listener:
                    connection = self.enter_context(self._listener.accept()[0])
                    self._selector.register(connection, selectors.EVENT_READ, bytearray())
                elif isinstance(key.fileobj, socket.socket):
                    found += self._read(key.fileobj, key.data)
            if not ready and (
                found or self._process.poll() is not None or real_monotonic() > deadline_s
            ):
                return sorted(found, key=lambda request: request[:3])

    def _read(self, connection: socket.socket, received: bytearray) -> list[ChildRequest]:
        """Read from a connection, and return its request once that is complete."""
        data = b""
        with suppress(OSError):
            data = connection.recv(1 << 20)
        received += data
        head, has_head, body = received.partition(b"\r\n\r\n")
        length = _LENGTH.search(head)
        is_complete = has_head and len(body) >= (int(length[1]) if length else 0)
        if data and not is_complete and len(received) < _REQUEST_BYTES_MAX:
            return []
        self._selector.unregister(connection)
        line, _, rest = bytes(received).partition(b"\r\n")
        method, _, target = line.removesuffix(b" HTTP/1.1").partition(b" ")
        prefix = self._prefix.encode()
        if is_complete and secrets.compare_digest(target[: len(prefix)], prefix):
            return [ChildRequest(method, target.removeprefix(prefix), rest, connection)]
        connection.close()
        return []
