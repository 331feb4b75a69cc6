"""Exec and attach streams for the process runtime.

An exec command's output is read only as fast as the client consumes it (backpressure). A
container's main process also feeds its log and must not be blocked, so an attached client that
falls ``BEHIND_BYTES_MAX`` behind is disconnected.
"""

import contextlib
import os
import select
import stat
import struct
from collections import deque
from collections.abc import AsyncGenerator

import anyio

from kube_actors.host import close_descriptor, close_on_fork, new_epoll
from kube_actors.node.runtimes.process.group import PIPE_BYTES_MAX, READ_BYTES, ProcessGroup
from kube_actors.node.runtimes.protocol import RuntimeRefused

with contextlib.suppress(ImportError):  # Only real pods use these, and they need Linux.
    import fcntl
    import termios

BEHIND_BYTES_MAX = 1 << 20
_END_OF_INPUT = b"\x04"
_WIDE_BYTES = 1 << 18
_PTS_MAJOR = 136


def _widen(pipe: int) -> None:
    """Enlarge a full pipe's buffer, so that data moves in fewer and larger messages."""
    # This fails for a terminal, or when the user's total pipe buffer limit is reached.
    with contextlib.suppress(OSError):
        fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, _WIDE_BYTES)


def _resize_at(path: str, size: bytes) -> None:
    """Resize the terminal at ``path``; check its type first, since the container controls it."""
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
        """Write to the process's stdin, waiting while it is full, and return the bytes written.

        If stdin is closed, the data is discarded and counts as written.
        """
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
        """Signal EOF on stdin: close the pipe, or send ^D to a terminal."""
        if self._group.has_terminal:
            with contextlib.suppress(OSError):
                os.write(self._end, _END_OF_INPUT)
        else:
            self._let_go()
            self._group.close_input()

    def resize(self, columns: int, rows: int) -> None:
        """Set the terminal's size, which sends SIGWINCH to its programs."""
        if self._group.has_terminal and self._end >= 0:
            size = struct.pack("HHHH", rows, columns, 0, 0)
            fcntl.ioctl(self._end, termios.TIOCSWINSZ, size)
            # An OCI runtime has a second terminal within, and not every crun passes the size on.
            for path in self._group.inner_inputs():
                _resize_at(path, size)

    def close(self) -> None:
        """Close the stdin descriptor; call this after all reads and writes have finished."""
        self._let_go()

    def _let_go(self) -> None:
        if self._end >= 0:
            close_descriptor(self._end)
            self._end = -1


class CommandSession(ProcessInput):
    """The input, output and exit code of a ``kubectl exec`` command in a container.

    It takes over the process group's output pipes, so it must be created before the command runs.
    """

    def __init__(self, group: ProcessGroup) -> None:
        super().__init__(group)
        self._outputs = group.take_outputs()
        self._ended = anyio.Event()
        self._poller = new_epoll()
        # Duplicate the pidfd: the group closes its own as soon as it is reaped.
        self._death = os.dup(group.pidfd)
        for end in (self._death, *self._outputs):
            self._poller.register(end, select.EPOLLIN)
        self.exit_code = -1

    def ended(self, code: int) -> None:
        """Record the exit code, once the command has exited."""
        self.exit_code = code
        self._ended.set()

    @property
    def over(self) -> bool:
        """Return whether the command has ended."""
        return self._ended.is_set()

    async def output(self) -> AsyncGenerator[tuple[str, bytes]]:
        """Yield stdout and stderr data as it arrives; drain the pipes after the command exits."""
        while not self.over:
            await anyio.wait_readable(self._poller.fileno())
            for end, _ in self._poller.poll(0):
                if end == self._death:
                    await self._ended.wait()
                elif data := self._read(end):
                    yield self._outputs[end], data
        for end in list(self._outputs):
            left = PIPE_BYTES_MAX  # A background process may write for ever.
            while left > 0 and (data := self._read(end)):
                left -= len(data)
                yield self._outputs[end], data

    def _read(self, end: int) -> bytes:
        try:
            data = os.read(end, _WIDE_BYTES)
        except BlockingIOError:
            return b""
        except OSError:
            # A terminal raises once its other end is closed.
            data = b""
        if len(data) == READ_BYTES:
            _widen(end)
        elif not data:
            with contextlib.suppress(FileNotFoundError):
                self._poller.unregister(end)
        return data

    def detach(self) -> list[int]:
        """Close stdin unless it is a terminal, and hand the output descriptors to the caller."""
        if not self._group.has_terminal:
            self.end_input()
        outputs, self._outputs = list(self._outputs), {}
        for end in outputs:
            _widen(end)  # containerd too takes a few pipes' worth before the command blocks.
        return outputs

    def close(self) -> None:
        """Close all descriptors; call this after all reads and writes have finished."""
        super().close()
        self._poller.close()
        for end in (self._death, *self._outputs):
            os.close(end)


class AttachedSession(ProcessInput):
    """A ``kubectl attach`` connection to a container's main process.

    ``once`` is the container's ``stdinOnce`` setting.
    """

    exit_code = 0

    def __init__(self, group: ProcessGroup, *, once: bool) -> None:
        super().__init__(group)
        self._once = once
        self._pending_output: deque[tuple[str, bytes]] = deque()
        self._size = 0
        self._output_ready = anyio.Event()
        self._over = False

    def end_input(self) -> None:
        """Close the program's stdin if ``stdinOnce`` is set; else detach, as containerd does."""
        if self._once:
            super().end_input()
        else:
            self.ended()

    def on_output(self, stream: str, data: bytes) -> None:
        """Buffer the program's output until the client reads it."""
        if self._size <= BEHIND_BYTES_MAX:
            self._pending_output.append((stream, data))
            self._size += len(data)
        self._output_ready.set()

    def ended(self) -> None:
        """Mark the session as finished, and wake its reader."""
        self._over = True
        self._output_ready.set()

    async def output(self) -> AsyncGenerator[tuple[str, bytes]]:
        """Yield the buffered output; raises RuntimeRefused if the client falls too far behind."""
        while self._pending_output or not self._over:
            if not self._pending_output:
                self._output_ready = anyio.Event()
                await self._output_ready.wait()
                continue
            if self._size > BEHIND_BYTES_MAX:
                text = f"more than {BEHIND_BYTES_MAX} bytes of output were not read in time"
                raise RuntimeRefused("AttachError", text)
            stream, data = self._pending_output.popleft()
            self._size -= len(data)
            yield stream, data
