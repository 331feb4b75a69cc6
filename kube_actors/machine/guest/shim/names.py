"""Host names: the guest's own, and lookups, which the simulated host answers."""

from __future__ import annotations

import ipaddress
import os
import socket
from typing import Any

from .kernel import kernel, never
from .origins import location

_SERVICES = {"http": 80, "https": 443}
_ATTEMPTS, _TIMEOUT_S = 2, 5.0
_real_uname = os.uname

resolved: dict[str, list[str]] = {}
"""The latest addresses of each name that was looked up."""


def resolve(host: Any) -> list[str]:
    """Return the IP addresses of a name or address. Raises ``socket.gaierror``."""
    name = host.decode() if isinstance(host, bytes) else host
    if name in ("localhost", "", None):
        return ["127.0.0.1"]
    if _is_numeric(name):
        return [name]
    try:
        found = _query(str(name))
    except OSError as error:
        if getattr(error, "is_outside", False):
            kernel.note(f"{kernel.subject}'s lookup of {name}{location()} fails")
        raise
    resolved[name] = found
    return found


def _query(name: str) -> list[str]:
    for _ in range(_ATTEMPTS):
        if (found := kernel.call("resolve", name)) is not None:
            return list(found)
        kernel.wait(never, _TIMEOUT_S)
    raise socket.gaierror(socket.EAI_AGAIN, "Temporary failure in name resolution")


def _is_numeric(name: Any) -> bool:
    text = name.decode() if isinstance(name, bytes) else name
    try:
        return (text[-1:].isdigit() or ":" in text) and bool(ipaddress.ip_address(text))
    except ValueError:
        return False


def _getaddrinfo(
    host: Any, port: Any, family: int = 0, type: int = 0, proto: int = 0, flags: int = 0
) -> Any:
    if host and flags & socket.AI_NUMERICHOST and not _is_numeric(host):
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
    if not host and flags & socket.AI_PASSIVE:
        host = "::" if family == socket.AF_INET6 else "0.0.0.0"
    elif host in (None, "localhost") and family == socket.AF_INET6:
        host = "::1"
    kind, number = (
        socket.SocketKind(type or socket.SOCK_STREAM),
        int(_SERVICES.get(port, port) or 0),
    )
    proto = socket.IPPROTO_TCP if kind == socket.SOCK_STREAM else socket.IPPROTO_UDP
    found = [
        (socket.AF_INET6, kind, proto, "", (ip, number, 0, 0))
        if ":" in ip
        else (socket.AF_INET, kind, proto, "", (ip, number))
        for ip in resolve(host)
    ]
    if matching := [entry for entry in found if family in (0, entry[0])]:
        return matching
    raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")


def _gethostbyaddr(host: str) -> tuple[str, list[str], list[str]]:
    ip = resolve(host)[0]
    own = {kernel.ip: kernel.hostname, "127.0.0.1": "localhost", "::1": "localhost"}
    if ip not in own:
        raise socket.herror(1, "Unknown host")
    return own[ip], [], [ip]


def _uname() -> Any:
    real = _real_uname()
    return os.uname_result((real[0], kernel.hostname, *real[2:]))


def install() -> None:
    """Replace name resolution and the host name."""
    vars(os).update(uname=_uname)
    vars(socket).update(
        getaddrinfo=_getaddrinfo,
        gethostname=lambda: kernel.hostname,
        gethostbyname=lambda name: resolve(name)[0],
        gethostbyname_ex=lambda name: (name, [], resolve(name)),
        gethostbyaddr=_gethostbyaddr,
        getnameinfo=lambda address, flags: (address[0], str(address[1])),
    )
