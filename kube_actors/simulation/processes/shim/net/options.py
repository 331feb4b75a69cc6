"""Socket options. Any option that the tables here lack is stored, and leaves a note."""

from __future__ import annotations

import _socket
import errno
import socket
import struct
from contextlib import closing
from typing import Any

from .backend import OpenSocket, os_error
from .states import ERROR

_INT, _LINGER, _TIMEVAL = struct.Struct("i"), struct.Struct("ii"), struct.Struct("ll")
_LEVELS = {"SO": socket.SOL_SOCKET, "TCP": 6, "IP": 0, "IPV6": 41}
_BUFFER_BYTES = 256 << 10

_SWITCHES = (
    "SO_KEEPALIVE",
    "SO_REUSEADDR",
    "SO_REUSEPORT",
    "SO_EXCLUSIVEADDRUSE",  # Windows only; it asks for what every socket here has by default.
    "IPV6_V6ONLY",
    "TCP_NODELAY",
)
_NUMBERS = {
    "TCP_KEEPIDLE": (7200, range(1, 1 << 15)),
    "TCP_KEEPINTVL": (75, range(1, 1 << 15)),
    "TCP_KEEPCNT": (9, range(1, 128)),
    "TCP_USER_TIMEOUT": (0, range(1 << 31)),
}
"""The default and the valid values of each."""
_STRUCTURES = {"SO_LINGER": _LINGER, "SO_RCVTIMEO": _TIMEVAL, "SO_SNDTIMEO": _TIMEVAL}
_HINTS = ("TCP_NODELAY", "TCP_QUICKACK", "TCP_NOTSENT_LOWAT", "IP_TOS", "IPV6_TCLASS")
"""These tune delays and queues that the simulated network does not have."""
_DEFAULTS = {
    **{name: _INT.pack(0) for name in (*_SWITCHES, *_HINTS)},
    **{name: _INT.pack(default) for name, (default, _) in _NUMBERS.items()},
    **{name: bytes(layout.size) for name, layout in _STRUCTURES.items()},
}
_READINGS: dict[str, Any] = {
    "SO_ERROR": lambda sock: sock.has(ERROR) and sock.call("take_error"),
    "SO_ACCEPTCONN": lambda sock: sock.is_listening,
    "SO_TYPE": lambda sock: sock.type,
    "SO_DOMAIN": lambda sock: sock.family,
    "SO_PROTOCOL": lambda sock: 0 if sock.is_unix else 6 if sock.is_stream else 17,
    "SO_SNDBUF": lambda _: _BUFFER_BYTES,
    "SO_RCVBUF": lambda _: _BUFFER_BYTES,
}
_KEYS = {
    name: (_LEVELS[name.partition("_")[0]], number)
    for name, number in vars(_socket).items()
    if name.partition("_")[0] in _LEVELS
    and not name.startswith(("SO_VM_", "SO_J1939", "IP_DEFAULT_", "IP_MAX_", "IPV6_RTHDR_"))
}
_NAMES = {key: name for name, key in _KEYS.items()}


def _name(level: int, number: int) -> str:
    return _NAMES.get((level, number)) or f"{number} of level {level}"


def _bytes(sock: OpenSocket, name: str) -> bytes:
    return sock.options.get(_KEYS.get(name, (-1, -1)), _DEFAULTS[name])


def number_of(sock: OpenSocket, name: str) -> int:
    """Return the value of a simulated option that is an integer."""
    return int(_INT.unpack(_bytes(sock, name))[0])


def timeout_of(sock: OpenSocket, name: str) -> float | None:
    """Return the seconds of ``SO_RCVTIMEO`` or ``SO_SNDTIMEO``, or None if it is not set."""
    seconds, microseconds = _TIMEVAL.unpack(_bytes(sock, name))
    return float(seconds + microseconds / 1e6) or None


def apply(sock: OpenSocket) -> None:
    """Pass on the options that the host's socket acts on."""
    if sock.is_placed and sock.options and not sock.is_unix:
        *keepalive, timeout_ms = (number_of(sock, name) for name in _NUMBERS)
        lingers, linger_s = _LINGER.unpack(_bytes(sock, "SO_LINGER"))
        settings = {
            "keepalive": tuple(keepalive) if number_of(sock, "SO_KEEPALIVE") else None,
            "user_timeout_s": timeout_ms / 1000,
            "resets_on_close": bool(lingers and not linger_s),
            "reuses_address": bool(number_of(sock, "SO_REUSEADDR")),
            "reuses_port": bool(number_of(sock, "SO_REUSEPORT")),
            "is_ipv6_only": bool(number_of(sock, "IPV6_V6ONLY")),
        }
        sock.post("options", settings)


def _lacks_level(sock: OpenSocket, level: int) -> bool:
    if sock.is_unix:
        return level != socket.SOL_SOCKET
    if level == _LEVELS["TCP"]:
        return not sock.is_stream
    return level == _LEVELS["IPV6"] and sock.family != socket.AF_INET6


def set_option(sock: OpenSocket, level: int, number: int, value: Any) -> None:
    """Do what ``setsockopt`` does. Raises OSError."""
    if _lacks_level(sock, level):
        raise os_error(errno.EOPNOTSUPP if sock.is_unix else errno.ENOPROTOOPT)
    name = _name(level, number)
    data = _INT.pack(value) if hasattr(value, "__index__") else bytes(memoryview(value))
    if name in _DEFAULTS:
        data = _checked(sock, name, data)
    else:
        sock.backend.note(f"the socket option {name}", "it has no effect")
    sock.options[level, number] = data
    if name not in _HINTS:
        apply(sock)


def _checked(sock: OpenSocket, name: str, data: bytes) -> bytes:
    layout = _STRUCTURES.get(name, _INT)
    if len(data) < layout.size or (name == "IPV6_V6ONLY" and sock.local):
        raise os_error(errno.EINVAL)
    values = layout.unpack_from(data)
    if name in _NUMBERS and values[0] not in _NUMBERS[name][1]:
        raise os_error(errno.EINVAL)
    if layout is _TIMEVAL and not 0 <= values[1] < 1_000_000:
        raise os_error(errno.EDOM)
    if layout is _LINGER and all(values):
        sock.backend.note("SO_LINGER with a timeout", "close does not wait")
    return _INT.pack(bool(values[0])) if name in _SWITCHES else data[: layout.size]


def get_option(sock: OpenSocket, level: int, number: int, size: int) -> Any:
    """Do what ``getsockopt`` does. Raises OSError."""
    if _lacks_level(sock, level):
        raise os_error(errno.EOPNOTSUPP)
    name = _name(level, number)
    data = sock.options.get((level, number), _DEFAULTS.get(name))
    if data is None and name in _READINGS:
        data = _INT.pack(_READINGS[name](sock))
    if data is None:
        sock.backend.note(f"the socket option {name}", "it has the value of a new socket")
        with closing(_socket.socket(sock.family, sock.type)) as unused:
            return unused.getsockopt(level, number, size)
    return data[:size] if size else _INT.unpack_from(data.ljust(_INT.size, b"\0"))[0]
