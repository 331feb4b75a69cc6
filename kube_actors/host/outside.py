"""Starts programs outside the user namespace that this process has entered, as the real user.

Inside the namespace, Podman would believe that it runs as root, and sudo and keyrings would not
work. So an agent process, forked before entering the namespace, stays outside and starts programs
on request.
"""

import marshal
import os
import signal
import socket
import subprocess
import tempfile
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, NoReturn, Protocol, Self

from kube_actors.host.children import LOST_STATUS

_DESCRIPTORS_MAX: Final = 253
_agents: Final[list[socket.socket]] = []


class Child(Protocol):
    """A program that ``start_outside`` started. Leaving its ``with`` block waits for its exit."""

    def __enter__(self) -> Self: ...

    def __exit__(self, *exception: Any) -> None: ...

    def wait(self) -> int:
        """Wait for the program, and return its exit code, or -N if the signal N ended it."""

    def kill(self) -> None:
        """Kill the program with SIGKILL."""


class _OutsideChild:
    def __init__(self, order: object, descriptors: Sequence[int]) -> None:
        self._link, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self._code: int | None = None
        # Pass the request in a file, since an environment may exceed the size limit of a message.
        with theirs, tempfile.TemporaryFile() as file:
            marshal.dump(order, file)  # type: ignore[arg-type]
            file.flush()
            socket.send_fds(_agents[0], [b"!"], [theirs.fileno(), file.fileno(), *descriptors])

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: Any) -> None:
        with self._link:
            self.wait()

    def wait(self) -> int:
        if self._code is None:
            # Peek at the exit code without consuming it, so that several threads can wait.
            self._code = int(self._link.recv(16, socket.MSG_PEEK) or LOST_STATUS)
        return self._code

    def kill(self) -> None:
        with suppress(OSError):
            self._link.send(b"!", socket.MSG_NOSIGNAL)


def start_outside(
    argv: Sequence[str],
    env: Mapping[str, str],
    streams: tuple[int, int, int] = (0, 1, 2),
    pass_fds: Sequence[int] = (),
) -> Child:
    """Start a program outside the user namespace, with the given descriptors. Raises OSError."""
    if not _agents:
        stdin, stdout, stderr = (None if at == each else each for at, each in enumerate(streams))
        return subprocess.Popen(
            argv, env=env, stdin=stdin, stdout=stdout, stderr=stderr, pass_fds=pass_fds
        )
    order = list(argv), dict(env), os.getcwd(), [0, 1, 2, *pass_fds]
    return _OutsideChild(order, [*streams, *pass_fds])


def use_agent(channel: socket.socket) -> None:
    """Make ``start_outside`` send its requests over ``channel``, also in forked children.

    At the other end is the helper process that has stayed outside the user namespace.
    """
    _agents[:] = [channel]


def serve(channel: socket.socket) -> NoReturn:
    """Start programs outside the user namespace, on request, until ``channel`` closes.

    This is the main loop of a helper process, in which all signals are blocked.
    """
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    while received := socket.recv_fds(channel, 1, _DESCRIPTORS_MAX)[1]:
        if not os.fork():
            try:
                channel.close()
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                _supervise(received, mask)
            finally:
                os._exit(0)
        for descriptor in received:
            os.close(descriptor)
    os._exit(0)


def _supervise(received: list[int], mask: set[int | signal.Signals]) -> None:
    """Run one requested program, kill it if the requester asks, and send back its exit code."""
    link, file, *given = received
    argv, env, directory, places = marshal.loads(os.pread(file, os.fstat(file).st_size, 0))
    os.chdir(directory)
    spare = max(*received, *places) + 1
    moves = [(each, spare + number) for number, each in enumerate(given)]
    moves += [(spare + number, place) for number, place in enumerate(places)]
    actions: list[tuple[int, ...]] = [(os.POSIX_SPAWN_DUP2, *move) for move in moves]
    actions += [(os.POSIX_SPAWN_CLOSE, spare + number) for number in range(len(given))]
    for descriptor in received:
        os.set_inheritable(descriptor, False)
    ignored_by_python = (signal.SIGPIPE, signal.SIGXFSZ)
    pid = os.posix_spawnp(
        argv[0], argv, env, file_actions=actions, setsigmask=mask, setsigdef=ignored_by_python
    )
    for descriptor in given:
        os.close(descriptor)

    def kill_on_request() -> None:
        if os.read(link, 1):
            os.kill(pid, signal.SIGKILL)

    threading.Thread(target=kill_on_request, daemon=True).start()
    os.write(link, b"%d" % os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
