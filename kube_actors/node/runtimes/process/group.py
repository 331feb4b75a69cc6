"""A program in a session and process group of its own, that can be killed whole.

It starts behind a gate: a shell, for one, waits for a line on its standard input before it becomes
the program. Until the group is on record with the keeper the gate is shut, and if this process dies
in between, the shell reads the end of the file and leaves. So there is no moment at which a program
runs that nobody would kill. Everything here is synchronous: no cancellation can fall in between.
"""

import contextlib
import os
import select
import signal
import subprocess
from collections.abc import Callable, Mapping, Sequence
from enum import StrEnum
from functools import partial
from pathlib import Path
from typing import Protocol

from attrs import frozen

from kube_actors.host import close_descriptor, close_on_fork
from kube_actors.node.runtimes.process.descriptors import (
    pidfd_open,
    pidfd_send_signal,
)

READ_BYTES = 65536
_CANNOT_EXECUTE = 126
_KILL_ROUNDS = 8
_DEATH_MS_MAX = 1000


class Stdin(StrEnum):
    """What a program reads."""

    NOTHING = "nothing"
    PIPE = "pipe"
    TERMINAL = "terminal"


# The shell takes no more of a pipe than its one line. A session's leader that opens a terminal
# (whose path is $0) has it as its own from then on.
_GATES = {
    Stdin.NOTHING: 'read -r _ && exec "$@" </dev/null',
    Stdin.PIPE: 'read -r _ && exec "$@"',
    Stdin.TERMINAL: 'read -r _ && exec "$@" <>"$0" >&0 2>&0',
}


@frozen
class Streams:
    """What a new program is given, as descriptors; ``terminal`` is the path of one, "" without.

    One byte at the ``gate`` lets it begin, an end of file makes it leave. What follows that byte is
    its input, if that is a pipe.
    """

    gate: int
    out: int
    err: int
    stdin: Stdin
    terminal: str


class Child(Protocol):
    """The group's first process as a child of this one; ``subprocess.Popen`` is one."""

    pid: int

    def poll(self) -> int | None:
        """Reap it if it has ended: its exit code, negative for a signal."""

    def wait(self, timeout: float | None = None) -> int:
        """Wait for its end. Raises subprocess.TimeoutExpired."""


Spawn = Callable[[Streams], Child]
"""Starts a program that waits at its gate."""


def behind_shell(argv: Sequence[str], directory: Path, env: Mapping[str, str]) -> Spawn:
    """A program of the machine, started as it is."""
    return partial(_open_shell, argv, directory, env)


def _open_shell(
    argv: Sequence[str], directory: Path, env: Mapping[str, str], streams: Streams
) -> Child:
    return subprocess.Popen(
        ["/bin/sh", "-c", _GATES[streams.stdin], streams.terminal or "sh", *argv],
        stdin=streams.gate,
        stdout=streams.out,
        stderr=streams.err,
        cwd=directory,
        env=dict(env),
        start_new_session=True,
    )


class ProcessGroup:
    """``outputs`` maps the read ends of its pipes to ``stdout`` and ``stderr``.

    ``input`` is where its input is written, -1 without one. With a terminal all it says is stdout.
    A leader that ``stands_in`` for its children, as runc does, has them in groups of their own.
    One that ``kills_when_asked`` ends them on its ``stop_signal``, also those that it is starting;
    it dies of SIGUSR1 if it could not start them, and has ``failed_to_start`` once it is reaped.
    """

    stands_in = kills_when_asked = failed_to_start = False
    stop_signal: int = signal.SIGTERM

    def __init__(self, spawn: Spawn, stdin: Stdin = Stdin.NOTHING) -> None:
        """Spawn it behind its gate. Raises what ``spawn`` raises, OSError."""
        self.has_terminal = stdin is Stdin.TERMINAL
        master, self._terminal = os.openpty() if self.has_terminal else (-1, -1)
        name = os.ttyname(self._terminal) if self.has_terminal else ""
        gate_read, self._gate = os.pipe2(os.O_CLOEXEC)
        close_on_fork(self._gate)
        out_read, out_write = os.pipe2(os.O_CLOEXEC)
        err_read, err_write = os.pipe2(os.O_CLOEXEC)
        try:
            self._child = spawn(Streams(gate_read, out_write, err_write, stdin, name))
            self.pidfd = pidfd_open(self._child.pid)
        except BaseException:
            for end in (self._gate, out_read, err_read, master, self._terminal):
                if end >= 0:
                    close_descriptor(end)
            raise
        finally:
            for end in (gate_read, out_write, err_write):
                close_descriptor(end)
        self.outputs = {out_read: "stdout", err_read: "stderr"}
        self.input = self._gate if stdin is Stdin.PIPE else -1
        if self.has_terminal:
            self.outputs[master] = "stdout"
            self.input = os.dup(master)
        for end in self.outputs:
            os.set_blocking(end, False)
        self.pid = self._child.pid
        self.started_ticks = start_ticks(self.pid)

    def open_gate(self) -> None:
        """Let the program begin."""
        with contextlib.suppress(BrokenPipeError):
            os.write(self._gate, b"\n")
        if self._gate != self.input:
            close_descriptor(self._gate)
        self._gate = -1

    def close_input(self) -> None:
        """End its input; no-op without one."""
        if self.input >= 0:
            close_descriptor(self.input)
            self.input = -1

    def take_outputs(self) -> dict[int, str]:
        """Give the read ends away; who takes them closes them."""
        taken, self.outputs = self.outputs, {}
        return taken

    def signal(self, number: int) -> None:
        """Send a signal to the whole group; no-op when it is gone."""
        for child in _children(self.pid) if self.stands_in else ():
            with contextlib.suppress(ProcessLookupError, PermissionError):
                # A command that crun starts does not lead its group.
                if (group := os.getpgid(child)) != self.pid:
                    os.killpg(group, number)
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self.pid, number)

    def signal_family(self, number: int) -> None:
        """Send a signal to the group, and to descendants of the leader that have left it."""
        self.signal(number)
        for pid in family(self.pid):
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.kill(pid, number)

    def inner_inputs(self) -> list[str]:
        """Return where the inputs are of those that the leader stands in for."""
        return [f"/proc/{child}/fd/0" for child in (_children(self.pid) if self.stands_in else ())]

    def kill(self) -> None:
        """Kill the group, unless it is reaped: its number may be another's by then."""
        if self.pidfd >= 0:
            self.signal(signal.SIGKILL)

    def terminate(self) -> None:
        """Ask the leader, and only the leader, to end: as a container's first process is asked."""
        with contextlib.suppress(ProcessLookupError):
            pidfd_send_signal(self.pidfd, self.stop_signal)

    def poll(self) -> int | None:
        """Reap the leader; its exit code (128 + signal when killed) or None while it runs."""
        code = self._child.poll()
        if code is None:
            return None
        if self.kills_when_asked and code == -signal.SIGUSR1:
            self.failed_to_start = True
            return _CANNOT_EXECUTE
        return 128 - code if code < 0 else code

    def read(self, end: int) -> bytes | None:
        """Read what is there; b"" at the end of the stream, None when nothing is there yet."""
        try:
            return os.read(end, READ_BYTES)
        except BlockingIOError:
            return None
        except OSError:
            # A terminal that nobody has open any more.
            return b""

    def close_output(self, end: int) -> None:
        """Close one of its pipes; who still writes into it gets SIGPIPE."""
        del self.outputs[end]
        close_descriptor(end)

    def kill_and_reap(self, timeout_s: float) -> int | None:
        """End it all, waiting for the leader; None when the kernel would not let it go."""
        self.signal(signal.SIGKILL)
        try:
            self._child.wait(timeout_s)
        except subprocess.TimeoutExpired:
            return None
        return self.poll()

    def close(self) -> None:
        """Release what this process holds of it; the leader has been reaped."""
        for end in list(self.outputs):
            self.close_output(end)
        for end in {self.pidfd, self._gate, self._terminal, self.input}:
            if end >= 0:
                close_descriptor(end)
        self.pidfd = self._gate = self._terminal = self.input = -1


def start_ticks(pid: int) -> int:
    """Return when a process started, in clock ticks since boot: with the pid it names it
    for good.
    """
    try:
        stat = Path(f"/proc/{pid}/stat").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return 0
    return int(stat.rpartition(")")[2].split()[19])


def family(pid: int) -> list[int]:
    """Return a process and all that descend from it."""
    found = [pid]
    for each in found:
        found.extend(_children(each))
    return found


def _children(pid: int) -> list[int]:
    found: list[int] = []
    with contextlib.suppress(OSError):
        for thread in Path(f"/proc/{pid}/task").iterdir():
            found += map(int, (thread / "children").read_text().split())
    return found


def group_members(pgid: int) -> list[int]:
    """Return the living processes of a group (zombies are not living)."""
    members = []
    for pid in _pids():
        try:
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        except OSError:
            continue
        if fields[2] == str(pgid) and fields[0] not in "ZX":
            members.append(pid)
    return members


def marked_processes(marker: str) -> list[int]:
    """Return the processes whose environment holds ``NAME=value``, wherever they fled to."""
    wanted = marker.encode()
    found = []
    for pid in _pids():
        try:
            environ = Path(f"/proc/{pid}/environ").read_bytes()
        except OSError:
            continue
        if wanted in environ.split(b"\0"):
            found.append(pid)
    return found


def kill_marked(marker: str) -> bool:
    """Kill all ``marked_processes`` and see them dead; False when some would not die.

    Blocks for as long as dying takes, about a millisecond. What is killed may have forked in
    between, and a process in the midst of an exec shows no environment, so it looks until two
    looks in a row find nothing.
    """
    clean = 0
    for _ in range(_KILL_ROUNDS):
        pids = [pid for pid in marked_processes(marker) if pid != os.getpid()]
        clean = 0 if pids else clean + 1
        if clean == 2:
            return True
        _kill_and_wait(pids)
    return False


def _kill_and_wait(pids: Sequence[int]) -> None:
    handles: list[int] = []
    try:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError, PermissionError):
                handles.append(pidfd_open(pid))
                pidfd_send_signal(handles[-1], signal.SIGKILL)
        for handle in handles:
            ended = select.poll()
            ended.register(handle, select.POLLIN)
            ended.poll(_DEATH_MS_MAX)
    finally:
        for handle in handles:
            close_descriptor(handle)


def _pids() -> list[int]:
    return sorted(int(name) for name in os.listdir("/proc") if name.isdigit())
