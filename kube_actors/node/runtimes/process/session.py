"""Exec and attach streams for the process runtime.

A command's output is read here as fast as the reader takes it, so that a slow reader slows the
command. The container's own program also writes its log, which nobody may hold up: who attaches to
it and falls ``BEHIND_BYTES_MAX`` behind is cut off.
"""

import contextlib
import os
import select
import stat
import struct
from collections import deque
from collections.abc import AsyncGenerator

import anyio

from kube_actors.host import close_descriptor, close_on_fork
from kube_actors.node.runtimes.process.group import READ_BYTES, ProcessGroup
from kube_actors.node.runtimes.protocol import RuntimeRefused

with contextlib.suppress(ImportError):  # Only real pods use these, and they need Linux.
    import fcntl
    import termios

BEHIND_BYTES_MAX = 1 << 20
_END_OF_INPUT = b"\x04"
_WIDE_BYTES = 1 << 18
_PTS_MAJOR = 136


def _widen(pipe: int) -> None:
    """Let a pipe that was full hold more: a message costs the same, whatever it carries."""
    # A terminal is no pipe, and a user may have only so much in all of his.
    with contextlib.suppress(OSError):
        fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, _WIDE_BYTES)


def _resize_at(path: str, size: bytes) -> None:
    """Open nothing but a terminal: a container chooses what lies there."""
    with contextlib.suppress(OSError), contextlib.ExitStack() as opened:
        opened.callback(os.close, found := os.open(path, os.O_PATH))
        about = os.fstat(found)
        if stat.S_ISCHR(about.st_mode) and os.major(about.st_rdev) == _PTS_MAJOR:
            flags = os.O_RDONLY | os.O_NOCTTY | os.O_NONBLOCK
            opened.callback(os.close, terminal := os.open(f"/proc/self/fd/{found}", flags))
            fcntl.ioctl(terminal, termios.TIOCSWINSZ, size)


class ProcessInput:
    """The standard input and terminal size of a process group."""

    def __init__(self, group: ProcessGroup) -> None:
        self._group = group
        self._end = close_on_fork(os.dup(group.input)) if group.input >= 0 else -1
        if self._end >= 0:
            os.set_blocking(self._end, False)

    async def write(self, data: bytes) -> int:
        """Write what fits, waiting until something does; a program that reads no more takes all."""
        while self._end >= 0:
            try:
                return os.write(self._end, data)
            except BlockingIOError:
                _widen(self._end)
                await anyio.wait_writable(self._end)
            except OSError:
                break
        await anyio.lowlevel.checkpoint()
        return len(data)

    def end_input(self) -> None:
        """End the input; on a terminal as its user would, with ^D."""
        if self._group.has_terminal:
            with contextlib.suppress(OSError):
                os.write(self._end, _END_OF_INPUT)
        else:
            self._let_go()
            self._group.close_input()

    def resize(self, columns: int, rows: int) -> None:
        """Tell the terminal, which tells its programs (SIGWINCH)."""
        if self._group.has_terminal and self._end >= 0:
            size = struct.pack("HHHH", rows, columns, 0, 0)
            fcntl.ioctl(self._end, termios.TIOCSWINSZ, size)
            # An OCI runtime has a second terminal within, and not every crun passes the size on.
            for path in self._group.inner_inputs():
                _resize_at(path, size)

    def close(self) -> None:
        """Let go of everything, once nobody reads or writes any more."""
        self._let_go()

    def _let_go(self) -> None:
        if self._end >= 0:
            close_descriptor(self._end)
            self._end = -1


class CommandSession(ProcessInput):
    """A command of its own; made before it begins, as it takes the group's outputs over."""

    def __init__(self, group: ProcessGroup) -> None:
        super().__init__(group)
        self._outputs = group.take_outputs()
        self._ended = anyio.Event()
        self._poller = select.epoll()
        # The group's own will be closed as soon as it is reaped.
        self._death = os.dup(group.pidfd)
        for end in (self._death, *self._outputs):
            self._poller.register(end, select.EPOLLIN)
        self.exit_code = -1

    def ended(self, code: int) -> None:
        """Note the end, when the whole group is dead."""
        self.exit_code = code
        self._ended.set()

    @property
    def over(self) -> bool:
        """Return whether the command has ended."""
        return self._ended.is_set()

    async def output(self) -> AsyncGenerator[tuple[str, bytes], None]:
        """Read what the pipes have, whichever has something, and the rest after its end."""
        while not self.over:
            await anyio.wait_readable(self._poller.fileno())
            for end, _ in self._poller.poll(0):
                if end == self._death:
                    await self._ended.wait()
                elif data := self._read(end):
                    yield self._outputs[end], data
        for end in list(self._outputs):
            while data := self._read(end):
                yield self._outputs[end], data

    def _read(self, end: int) -> bytes:
        try:
            data = os.read(end, _WIDE_BYTES)
        except BlockingIOError:
            return b""
        except OSError:
            # A terminal that nobody has open any more.
            data = b""
        if len(data) == READ_BYTES:
            _widen(end)
        elif not data:
            with contextlib.suppress(FileNotFoundError):
                self._poller.unregister(end)
        return data

    def close(self) -> None:
        """Let go of everything, once nobody reads or writes any more."""
        super().close()
        self._poller.close()
        for end in (self._death, *self._outputs):
            os.close(end)


class AttachedSession(ProcessInput):
    """The container's own program, from now on; ``once`` is its ``stdinOnce``."""

    exit_code = 0

    def __init__(self, group: ProcessGroup, *, once: bool) -> None:
        super().__init__(group)
        self._once = once
        self._heard: deque[tuple[str, bytes]] = deque()
        self._size = 0
        self._news = anyio.Event()
        self._over = False

    def end_input(self) -> None:
        """End the program's input if that was for one only; else leave it, as with containerd."""
        if self._once:
            super().end_input()
        else:
            self.ended()

    def hear(self, stream: str, data: bytes) -> None:
        """Keep what the program wrote until it is read."""
        if self._size <= BEHIND_BYTES_MAX:
            self._heard.append((stream, data))
            self._size += len(data)
        self._news.set()

    def ended(self) -> None:
        """Note the program's end."""
        self._over = True
        self._news.set()

    async def output(self) -> AsyncGenerator[tuple[str, bytes], None]:
        """Return what was heard; raises RuntimeRefused for who reads too slowly."""
        while self._heard or not self._over:
            if not self._heard:
                self._news = anyio.Event()
                await self._news.wait()
                continue
            if self._size > BEHIND_BYTES_MAX:
                text = f"more than {BEHIND_BYTES_MAX} bytes of output were not read in time"
                raise RuntimeRefused("AttachError", text)
            stream, data = self._heard.popleft()
            self._size -= len(data)
            yield stream, data
