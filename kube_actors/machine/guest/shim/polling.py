"""``select``, ``poll`` and ``epoll`` on virtual time, over in-memory sockets and real pipes."""

from __future__ import annotations

import os
import select
import selectors
from select import POLLIN, POLLOUT
from typing import Any

from .clocks import Builtin
from .descriptors import remotes
from .kernel import kernel
from .sockets import real_poll

_ONESHOT = getattr(select, "EPOLLONESHOT", 0)
_real_read, _real_write = os.read, os.write


def _descriptor(file: Any) -> int:
    return file if isinstance(file, int) else int(file.fileno())


class _Poll:
    """Replaces ``select.poll``; the methods behave as documented there."""

    def __init__(self, *_: Any, **__: Any) -> None:
        self._masks: dict[int, int] = {}

    def register(self, file: Any, mask: int = POLLIN | POLLOUT) -> None:
        self._masks[_descriptor(file)] = mask

    modify = register

    def unregister(self, file: Any) -> None:
        del self._masks[_descriptor(file)]

    def poll(self, timeout: float | None = None) -> list[tuple[int, int]]:
        found: list[tuple[int, int]] = []

        def ready() -> bool:
            # The scheduler asks several times, and nothing runs between its last question and ours.
            found[:] = self._ready()
            return bool(found)

        kernel.wait(ready, None if timeout is None or timeout < 0 else timeout / 1000)
        return found

    def _ready(self) -> list[tuple[int, int]]:
        found, real = [], real_poll()
        for descriptor, mask in self._masks.items():
            remote = remotes.get(descriptor)
            if remote is None:
                real.register(descriptor, mask & (POLLIN | POLLOUT))
            elif events := remote.poll(mask & (POLLIN | POLLOUT)):
                found.append((descriptor, events))
        return found + real.poll(0)


class _Epoll(_Poll):
    """Replaces ``select.epoll``, as far as trio uses it."""

    def poll(self, timeout: float | None = None, maxevents: int = -1) -> list[tuple[int, int]]:
        found = super().poll(timeout and timeout * 1000)
        for descriptor, events in found:
            if self._masks[descriptor] & _ONESHOT or events & select.POLLNVAL:
                del self._masks[descriptor]
        return [each for each in found if not each[1] & select.POLLNVAL]

    def unregister(self, file: Any) -> None:
        self._masks.pop(_descriptor(file), None)  # One-shot entries go when they fire.

    def close(self) -> None:
        self._masks.clear()

    def __enter__(self) -> _Epoll:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _select(readers: Any, writers: Any, errors: Any, timeout: float | None = None) -> Any:
    poll, readers, writers = _Poll(), list(readers), list(writers)
    reading, writing = set(map(_descriptor, readers)), set(map(_descriptor, writers))
    for each in sorted(reading | writing):
        poll.register(each, POLLIN * (each in reading) | POLLOUT * (each in writing))
    found = dict(poll.poll(timeout and timeout * 1000))
    return (
        [each for each in readers if found.get(_descriptor(each), 0) & ~POLLOUT],
        [each for each in writers if found.get(_descriptor(each), 0) & POLLOUT],
        [],
    )


def _await(descriptor: int, mask: int) -> None:
    poll = _Poll()
    poll.register(descriptor, mask)
    if descriptor >= 0 and not poll._ready() and os.get_blocking(descriptor):
        poll.poll()


def _read(descriptor: int, size: int) -> bytes:
    """Let other threads run while a pipe is empty, and read from simulated sockets too."""
    if size:
        _await(descriptor, POLLIN)
    remote = remotes.get(descriptor)
    return bytes(remote.call("recv", size)) if remote else _real_read(descriptor, size)


def _write(descriptor: int, data: Any) -> int:
    if (remote := remotes.get(descriptor)) is None:
        return _real_write(descriptor, data)
    _await(descriptor, POLLOUT)
    return int(remote.call("send", bytes(data)))


def install() -> None:
    """Replace the functions of ``select``, and the selectors that have already captured them."""
    vars(os).update(read=Builtin(_read, "read"), write=Builtin(_write, "write"))
    vars(select).update(poll=_Poll, select=Builtin(_select, "select"))
    if _ONESHOT:
        vars(select).update(epoll=_Epoll)
    selectors.PollSelector._selector_cls = _Poll  # type: ignore[attr-defined]
    for name in ("Default", "Select", "Epoll", "Kqueue"):
        if name + "Selector" in vars(selectors):
            vars(selectors)[name + "Selector"] = selectors.PollSelector
