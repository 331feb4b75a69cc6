"""A script that runs before a Python operator in real time, and routes its sockets to the proxy.

On virtual time every client reaches the mock servers and the managed pods. This script does the
same in real time for clients that ignore $HTTP_PROXY, such as aiohttp or a database driver. It runs
in the operator's own interpreter.
"""

from __future__ import annotations

import errno
import os
import socket
import ssl
from contextlib import closing
from ipaddress import ip_address
from typing import Any

_FIRST_IP = ip_address("198.18.0.2")
_HEAD_END = b"\r\n\r\n"
_SOCKET = socket.socket
_connect, _connect_ex = _SOCKET.connect, _SOCKET.connect_ex
_getaddrinfo = socket.getaddrinfo
_load_verify_locations = ssl.SSLContext.load_verify_locations
_addresses: dict[str, str] = {}
"""A made-up address for each name that only the proxy may know."""
_HEADER = os.environ.get("KUBE_ACTORS_PROXY_HEADER", "")
"""The header that asks the proxy for mocked servers only.

It is set when the cluster has real pods, which are reached without the proxy.
"""
_real_names: dict[str, str] = {}
"""The name that last resolved to each real address."""


def _resolve(host: Any, *arguments: Any, **options: Any) -> Any:
    try:
        found = _getaddrinfo(host, *arguments, **options)
    except socket.gaierror:
        if not host:
            raise
    else:
        for ip in (str(each[4][0]) for each in found):
            if _HEADER and isinstance(host, str) and host != ip:
                _real_names[ip] = host.rstrip(".")
        return found
    name = (host.decode() if isinstance(host, bytes) else host).rstrip(".")
    address = _addresses.setdefault(name, str(_FIRST_IP + len(_addresses)))
    return _getaddrinfo(address, *arguments, **options)


def _address_of(host: str) -> str:
    return str(_resolve(host, None, socket.AF_INET)[0][4][0])


def _tunnel(sock: socket.socket, host: str, port: int, proxy_port: int, header: str = "") -> bool:
    """Connect a socket to a server through the proxy; return False if there is no such server."""
    with closing(_SOCKET()) as tunnel:
        _connect(tunnel, ("127.0.0.1", proxy_port))
        tunnel.sendall(f"CONNECT {host}:{port} HTTP/1.1\r\n{header}".strip().encode() + _HEAD_END)
        head = b""
        while not head.endswith(_HEAD_END):
            byte = tunnel.recv(1)
            if not byte:
                return False
            head += byte
        if not head.startswith(b"HTTP/1.1 200"):
            return False
        os.dup2(tunnel.fileno(), sock.fileno(), inheritable=False)
    return True


def install(proxy_port: int, authority: str) -> None:
    """Patch this process to send its TCP connections to the test's proxy, and trust its CA.

    A connection to this machine goes to the proxy only if it is refused. Beside real pods, a
    connection that the proxy does not take is made directly.
    """

    def connect_ex(sock: socket.socket, address: Any) -> int:
        if (sock.family, sock.type) != (socket.AF_INET, socket.SOCK_STREAM):
            return _connect_ex(sock, address)
        ip, port = _address_of(address[0] or "127.0.0.1"), address[1]
        hosts = [name for name, made_up in list(_addresses.items()) if made_up == ip] or [ip]
        if _HEADER and hosts == [ip] and not ip_address(ip).is_loopback:
            names = dict.fromkeys((_real_names.get(ip, ip), ip))
            timeout_s = sock.gettimeout()
            if not any(_tunnel(sock, name, port, proxy_port, _HEADER) for name in names):
                return _connect_ex(sock, (ip, port))
            sock.settimeout(timeout_s)
            return 0
        timeout_s = sock.gettimeout()
        sock.settimeout(None)  # All peers are on loopback, and the outcome is needed now.
        try:
            if ip_address(ip).is_loopback or ip_address(ip).is_unspecified:
                code = _connect_ex(sock, (ip, port))
                if code != errno.ECONNREFUSED:
                    return code
                hosts.insert(0, "localhost")
            is_open = any(_tunnel(sock, host, port, proxy_port) for host in hosts)
            return 0 if is_open else errno.ECONNREFUSED
        finally:
            sock.settimeout(timeout_s)

    def connect(sock: socket.socket, address: Any) -> None:
        if (sock.family, sock.type) != (socket.AF_INET, socket.SOCK_STREAM):
            _connect(sock, address)
            return
        code = connect_ex(sock, address)
        if code:
            raise OSError(code, os.strerror(code))

    def load_verify_locations(context: ssl.SSLContext, *arguments: Any, **options: Any) -> None:
        _load_verify_locations(context, *arguments, **options)
        _load_verify_locations(context, authority)

    for owner, name, function in (
        (socket, "getaddrinfo", _resolve),
        (socket, "gethostbyname", _address_of),
        (_SOCKET, "connect", connect),
        (_SOCKET, "connect_ex", connect_ex),
        (ssl.SSLContext, "load_verify_locations", load_verify_locations),
    ):
        setattr(owner, name, function)


if __name__ == "__main__" and "KUBE_ACTORS_PROXY_PORT" in os.environ:
    install(int(os.environ["KUBE_ACTORS_PROXY_PORT"]), os.environ["SSL_CERT_FILE"])
