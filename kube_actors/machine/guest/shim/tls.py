"""TLS on simulated sockets: OpenSSL works on memory buffers, which this fills and drains.

OpenSSL reads the machine's clock, so the validity periods of certificates are not checked. A peer
that is marked as plain text, such as the API server, gets no handshake.
"""

from __future__ import annotations

import os
import re
import socket
import ssl
import weakref
from contextlib import suppress
from functools import partialmethod
from typing import Any

from . import plaintext
from .descriptors import remotes
from .kernel import kernel
from .names import resolved
from .states import PLAINTEXT

_NO_CHECK_TIME = 0x200000
_HEADER_BYTES, _WRITE_MAX = 5, 1 << 16
_CERTIFICATE = re.compile(rb"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", re.DOTALL)
_Context: Any = ssl.SSLContext
_real = {
    name: getattr(_Context, name)
    for name in ("wrap_socket", "wrap_bio", "_wrap_bio", "load_verify_locations", "load_cert_chain")
}


class _Session:
    """Stands for the C object behind an ``SSLSocket``, which would use the real descriptor."""

    def __init__(self, context: Any, sock: Any, *arguments: Any, **options: Any) -> None:
        self._socket = weakref.ref(sock)
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context._wrap_bio(self._incoming, self._outgoing, *arguments, **options)
        self._header = self._unsent = b""
        self._record_left = self._written = 0
        self._is_flushing = False

    def __getattr__(self, name: str) -> Any:
        return getattr(self._tls, name)

    def __setattr__(self, name: str, value: Any) -> None:
        if name.startswith("_"):
            vars(self)[name] = value
        else:
            setattr(self._tls, name, value)

    def do_handshake(self) -> None:
        self._complete(self._tls.do_handshake)

    def read(self, *arguments: Any) -> Any:
        return self._complete(self._tls.read, *arguments)

    def write(self, data: Any) -> int:
        # After SSLWantWriteError the caller repeats the data, which is encrypted already.
        if not self._written:
            self._written = self._complete(self._tls.write, memoryview(data).cast("B")[:_WRITE_MAX])
        self._flush()
        written, self._written = self._written, 0
        return written

    def shutdown(self) -> Any:
        self._complete(self._tls.shutdown)
        return self._socket()

    def _complete(self, operation: Any, *arguments: Any) -> Any:
        while True:
            try:
                with suppress(ssl.SSLWantReadError):
                    return operation(*arguments)
            finally:
                if operation != self._tls.write:
                    with suppress(OSError):  # The next read or write reports it.
                        self._flush()
            self._fill()

    def _flush(self) -> None:
        if self._is_flushing:  # Another thread is at it.
            return
        self._is_flushing = True
        try:
            while self._unsent or self._outgoing.pending:
                self._unsent += self._outgoing.read()
                self._unsent = self._unsent[socket.socket.send(self._raw(), self._unsent) :]
        except BlockingIOError:
            raise ssl.SSLWantWriteError(ssl.SSL_ERROR_WANT_WRITE, "the buffer is full") from None
        finally:
            self._is_flushing = False

    def _fill(self) -> None:
        """Read no further than the current record, so that ``select`` reports the next one."""
        if self._outgoing.pending:
            self._flush()
        try:
            wanted = self._record_left or _HEADER_BYTES - len(self._header)
            data = socket.socket.recv(self._raw(), wanted)
        except BlockingIOError:
            raise ssl.SSLWantReadError(ssl.SSL_ERROR_WANT_READ, "no data has arrived") from None
        if not data:
            self._incoming.write_eof()
            return
        self._incoming.write(data)
        if self._record_left:
            self._record_left -= len(data)
        elif len(data) == wanted:
            self._header, self._record_left = b"", int.from_bytes((self._header + data)[3:], "big")
        else:
            self._header += data

    def _raw(self) -> Any:
        return self._socket()


def _load_certificate(context: Any, *arguments: Any, **options: Any) -> None:
    _real["load_cert_chain"](context, *arguments, **options)
    context._has_certificate = True


def _offer_certificate(context: Any, server_side: bool) -> None:
    if kernel.is_operator and not server_side and vars(context).pop("_has_certificate", False):
        kernel.events.append(("client-certificate",))


def _wrap_socket(context: Any, sock: Any, *arguments: Any, **options: Any) -> Any:
    _offer_certificate(context, options.get("server_side", False))
    remote = remotes.get(sock.fileno())
    is_plain = kernel.is_operator or (remote and remote.has(PLAINTEXT))
    wrap = plaintext.wrap_socket if is_plain else _real["wrap_socket"]
    return wrap(context, sock, *arguments, **options)


def _wrap_bio(
    context: Any,
    incoming: Any,
    outgoing: Any,
    server_side: bool = False,
    server_hostname: Any = None,
    session: Any = None,
) -> Any:
    _offer_certificate(context, server_side)
    # Only the name tells which connection the buffers belong to.
    name = server_hostname.decode() if isinstance(server_hostname, bytes) else server_hostname
    addresses = resolved.get(name, [name])
    is_plain = kernel.is_operator or any(
        remote.has(PLAINTEXT) and remote.peer[0] in addresses for remote in remotes.values()
    )
    wrap = plaintext.Object if is_plain else _real["wrap_bio"]
    return wrap(context, incoming, outgoing, server_side, server_hostname, session)


def _start_session(context: Any, *arguments: Any, **options: Any) -> Any:
    if vars(context).pop("_trusts_defaults", False):
        with suppress(OSError, TypeError):
            _load_authorities(context, *map(os.environ.get, ("SSL_CERT_FILE", "SSL_CERT_DIR")))
    context.verify_flags = int(context.verify_flags) | _NO_CHECK_TIME
    return _real["_wrap_bio"](context, *arguments, **options)


def _load_authorities(
    context: Any, cafile: Any = None, capath: Any = None, cadata: Any = None
) -> None:
    """Load a file through Python, which sees the volumes, and skip the public authorities.

    Those sign for no host of the simulation, and take longer to read than a handshake.
    """
    if kernel.is_operator or str(cafile).endswith(os.path.join("certifi", "cacert.pem")):
        return
    if cafile and not cadata:
        with open(cafile, "rb") as file:
            cadata = b"\n".join(_CERTIFICATE.findall(file.read())).decode() or None
        cafile = None if cadata else cafile
    _real["load_verify_locations"](context, cafile, capath, cadata)


def install() -> None:
    """Replace the methods of ``SSLContext`` that start a session or read authorities."""
    vars(ssl)["RAND_bytes"] = os.urandom
    _Context.wrap_socket, _Context.wrap_bio = _wrap_socket, _wrap_bio
    _Context._wrap_socket = partialmethod(_Session)
    _Context._wrap_bio = _start_session
    _Context.load_verify_locations = _load_authorities
    _Context.load_cert_chain = _load_certificate
    # A preloaded library makes its context before the guest has volumes.
    _Context.set_default_verify_paths = lambda context: setattr(context, "_trusts_defaults", True)
