"""Fork servers: processes that are each paused at a checkpoint of a run, and fork on request.

A request brings its own socket, so any number of clients may share a server. A server exits when
its client closes the control socket or dies, and first ends the processes that it has forked.
"""

import os
import pickle
import shutil
import signal
import socket
import sys
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any, NoReturn

import anyio

from kube_actors.campaign.redaction import WithSecrets
from kube_actors.cluster import fork_with_loop
from kube_actors.host import blocking_socket_pair


class ForkServer:
    """A process that pauses at a checkpoint of a run, and forks copies of itself on request.

    Call ``pause`` at each checkpoint, in ascending order.

    Args:
        controls: For each checkpoint, the socket on which requests for a fork arrive.
        directory: A temporary directory, which is removed when the first process ends.
        release: Stops the subprocesses that a process has started; it may be called from a signal
            handler.
    """

    def __init__(
        self, controls: dict[int, socket.socket], directory: Path, release: Callable[[], object]
    ) -> None:
        self._controls = controls
        self._directory = directory
        self._release = release
        self._children: set[int] = set()
        self._client: socket.socket | None = None
        self._is_first = True
        # The terminal's Ctrl-C is for the client, which then closes its sockets.
        os.setsid()
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        signal.signal(signal.SIGTERM, lambda *_: self.exit())

    def serves(self, point: int) -> bool:
        """Check whether this process has yet to pause and serve forks at checkpoint ``point``."""
        return point in self._controls

    def pause(self, point: int) -> Any:
        """Wait at the checkpoint ``point``, and fork for each request.

        Returns only in child processes: a child that was forked for a request gets that request,
        and the child that continues to the next checkpoint gets None.
        """
        control = self._controls.pop(point)
        if self._controls and self._fork([control]):
            return None
        self._close_controls()
        while not (client := self._fork_for_client(control)):
            pass
        return _receive(client)

    async def idle(self, point: int, is_forkable: Callable[[], Awaitable[bool]]) -> Any:
        """Fork on request at the last checkpoint, while the event loop keeps running.

        This replaces ``pause`` for a run in real time, which cannot be paused.

        Returns only in child processes, with their requests. The server exits once it can no longer
        fork safely.
        """
        control = self._controls.pop(point)
        while True:
            await anyio.wait_readable(control)
            if not await is_forkable():
                self.exit()
            if client := self._fork_for_client(control):
                return _receive(client)

    def _fork_for_client(self, control: socket.socket) -> socket.socket | None:
        """Fork for the next request; return its socket in the child, and None in the parent."""
        _, descriptors, _, _ = socket.recv_fds(control, bufsize=1, maxfds=1)
        if not descriptors:
            self.exit()
        client = socket.socket(fileno=descriptors[0])
        client.setblocking(True)
        self._children -= {pid for pid in self._children if os.waitpid(pid, os.WNOHANG)[0]}
        if self._fork([control]):
            self._client = client
            return client
        client.close()
        return None

    def reply(self, result: object) -> NoReturn:
        """Send the reply to the request for which this process was forked, if any, and exit."""
        try:
            if self._client:
                _send(self._client, WithSecrets(result))
        finally:
            self.exit()

    def exit(self) -> NoReturn:
        """Exit this process and its forked children, without unwinding the stack."""
        try:
            signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
            self._release()
            for pid in self._children:
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGTERM)
            for pid in self._children:
                with suppress(ChildProcessError):
                    os.waitpid(pid, 0)
            if self._is_first:
                shutil.rmtree(self._directory, ignore_errors=True)
            sys.stdout.flush()
        finally:
            os._exit(0)

    def _fork(self, unneeded: Iterable[socket.socket]) -> bool:
        """Fork, and return True in the child.

        SIGTERM is blocked until the parent has added the child to ``self._children``.
        """
        sys.stdout.flush()
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        if pid := fork_with_loop():
            self._children.add(pid)
        else:
            self._children = set()
            self._is_first = False
            for sock in unneeded:
                sock.close()
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])
        return not pid

    def _close_controls(self) -> None:
        while self._controls:
            _, control = self._controls.popitem()
            control.close()


def ask(control: socket.socket, request: object) -> Any:
    """Ask a fork server to handle ``request`` in a fork. Returns the reply, if any comes."""
    client_end, server_end = blocking_socket_pair()
    with client_end, suppress(OSError, EOFError, pickle.UnpicklingError):
        with server_end:
            socket.send_fds(control, [b"f"], [server_end.fileno()])
        _send(client_end, request)
        return _receive(client_end)
    return None


def _send(connection: socket.socket, value: object) -> None:
    connection.sendall(pickle.dumps(value, pickle.HIGHEST_PROTOCOL))


def _receive(connection: socket.socket) -> Any:
    with connection.makefile("rb") as file:
        return pickle.load(file)
