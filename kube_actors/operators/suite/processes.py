"""Finds the process of a test that is behind a TCP connection, and pauses or restarts it.

Everything here reads ``/proc``. Where that is missing, no process is found.
"""

import os
import signal
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

import anyio

from kube_actors.host import as_real_user

_RESTART_S: Final = 0.5


def _descendants(pid: int, ancestors: tuple[int, ...] = ()) -> Iterator[tuple[int, ...]]:
    """Yield, for a process and each descendant, the PIDs from the top process down to it."""
    lineage = (*ancestors, pid)
    yield lineage
    with suppress(OSError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            with suppress(OSError):
                for child in Path(f"/proc/{pid}/task/{thread}/children").read_text("ascii").split():
                    yield from _descendants(int(child), lineage)


def _sockets(pid: int) -> Iterator[str]:
    with suppress(OSError):
        for descriptor in os.listdir(f"/proc/{pid}/fd"):
            with suppress(OSError):
                if (target := os.readlink(f"/proc/{pid}/fd/{descriptor}")).startswith("socket:["):
                    yield target[len("socket:[") : -1]


def _inodes_at(port: int) -> set[str]:
    inodes = set[str]()
    for table in ("tcp", "tcp6"):
        with suppress(OSError):
            rows = map(str.split, Path("/proc/net", table).read_text("ascii").splitlines())
            inodes |= {row[9] for row in rows if row[1].endswith(f":{port:04X}")}
        if inodes - {"0"}:
            break
    return inodes


def lineage_of_client(root: int, port: int) -> tuple[int, ...]:
    """Return the PIDs from ``root`` down to the process whose socket has this local port."""
    owners = {inode: lineage for lineage in _descendants(root) for inode in _sockets(lineage[-1])}
    # The kernel's table of sockets is slow to read, and most suites have only one process.
    if len(candidates := set(owners.values())) == 1:
        return candidates.pop()
    return next((owners[inode] for inode in _inodes_at(port) if inode in owners), ())


@contextmanager
def paused(pid: int) -> Iterator[None]:
    """Stop a process until the block ends. The process may end at any time."""
    with suppress(ProcessLookupError):
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)


def _words(pid: int, name: str) -> list[bytes]:
    with suppress(OSError):
        return Path(f"/proc/{pid}/{name}").read_bytes().split(b"\0")[:-1]
    return []


class Crash:
    """Kills a process at once, and remembers how to start it again behind ``prefix``.

    Raises OSError.
    """

    def __init__(self, pid: int, prefix: Sequence[str]) -> None:
        self._prefix, self._arguments = prefix, _words(pid, "cmdline")
        pairs = (word.partition(b"=") for word in _words(pid, "environ"))
        self._environment = {name: value for name, _, value in pairs}
        self._directory = os.readlink(f"/proc/{pid}/cwd")
        self._files = ExitStack()
        self._outputs = [self._reopen(f"/proc/{pid}/fd/{number}") for number in (1, 2)]
        os.kill(pid, signal.SIGKILL)

    def _reopen(self, path: str) -> int:
        with suppress(OSError):
            descriptor = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_NONBLOCK)
            self._files.callback(os.close, descriptor)
            os.set_blocking(descriptor, True)
            return descriptor
        return subprocess.DEVNULL

    async def restart(self, root: int) -> None:
        """Run the process again until cancelled, unless a process below ``root`` has done that."""
        with ExitStack() as stack:
            with self._files, suppress(OSError):
                await anyio.sleep(_RESTART_S)
                running = (_words(lineage[-1], "cmdline") for lineage in _descendants(root))
                if self._arguments in running:
                    return
                process = stack.enter_context(self._start())
                stack.callback(process.kill)
            await anyio.sleep_forever()

    def _start(self) -> "subprocess.Popen[bytes]":
        return subprocess.Popen(
            [*self._prefix, *as_real_user(list(map(os.fsdecode, self._arguments)))],
            cwd=self._directory,
            env=self._environment,
            stdin=subprocess.DEVNULL,
            stdout=self._outputs[0],
            stderr=self._outputs[1],
        )
