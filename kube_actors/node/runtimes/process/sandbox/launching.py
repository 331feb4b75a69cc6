"""Client of the launcher, the helper process that starts containers in new Linux namespaces.

It requests new processes and waits until they are ready to exec. Starting is synchronous and runs
in threads, so cancellation cannot leave a process spawned but unrecorded.
"""

import marshal
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import anyio

from kube_actors.host import blocking_socket_pair, close_descriptor, close_on_fork, is_readable
from kube_actors.node.runtimes.process.descriptors import (
    memfd_create,
    pidfd_send_signal,
)
from kube_actors.node.runtimes.process.group import ProcessGroup, Stdin, Streams
from kube_actors.node.runtimes.protocol import RuntimeRefused
from kube_actors.serialization import remove_tree

_PACKAGE = f"{__package__}.launcher"
PRELUDE = f"""
import sys
package = sys.modules[{_PACKAGE!r}] = type(sys)("launcher")
package.__path__ = [{str(Path(__file__).with_name("launcher"))!r}]
"""
"""Source code that makes the launcher importable without its parent packages."""
_SCRIPT = f"{PRELUDE}from {_PACKAGE}.orders import main; main(sys.argv[1])"
Joined = Sequence[tuple[int, tuple[str, ...]]]
"""The namespaces to join: pairs of a pidfd or namespace descriptor, and namespace types."""
_ANSWER_S_MAX = 30.0


class Launcher:
    """Starts and talks to the helper process that forks containers into new Linux namespaces.

    The helper exits whenever our process does. ``inside`` is a command prefix to run it with.
    ``can`` lists its abilities: ``users`` if it can switch users, and ``pid`` if it can create PID
    namespaces. Given a ``scratch`` directory on the node's disk, it also lists where containers can
    have a writable layer: ``disk-layer`` or ``memory-layer``.
    """

    def __init__(self, inside: Sequence[str] = (), scratch: Path | None = None) -> None:
        self._inside, self._scratch = inside, scratch
        self.lives = 0
        self.can: Sequence[str] = ()
        self._popen: subprocess.Popen[bytes] | None = None
        self._orders: socket.socket | None = None
        self._opening = anyio.Lock()
        self._ready = False
        self._request_lock = threading.Lock()
        self._lifeline = -1

    @property
    def running(self) -> bool:
        """Check whether the launcher is running and accepts requests."""
        return self._ready and self._popen is not None and self._popen.poll() is None

    async def open(self) -> str:
        """Start the launcher; return the reason if it cannot work here, or "" on success."""
        async with self._opening:
            if self.running:
                return ""
            self.close()
            self.lives += 1
            try:
                orders = self._start()
            except OSError as error:
                return str(error)
            try:
                await anyio.wait_readable(orders)
            except BaseException:
                self.close()
                raise
            return self._read_greeting(orders)

    @property
    def layer(self) -> str:
        """Where writable layers are kept: ``disk-layer``, ``memory-layer``, or "" for nowhere."""
        return next((feature for feature in self.can if feature.endswith("-layer")), "")

    def path_inside(self, path: Path) -> str:
        """Return the path by which we see ``path`` with the launcher's mounts. Raises OSError."""
        if self._popen is None:
            raise OSError("the launcher of this node's containers has ended")
        return f"/proc/{self._popen.pid}/root{path.resolve()}"

    def _read_greeting(self, orders: socket.socket) -> str:
        answer = orders.recv(4096).decode("utf-8", "replace")
        self._clear_scratch()
        self._ready = answer.startswith("ready")
        self.can = answer.split()[1:] if self._ready else ()
        if not self._ready:
            self.close()
            return answer.removeprefix("refused: ") or "the launcher ended"
        return ""

    def _clear_scratch(self) -> None:
        if self._scratch is not None:
            remove_tree(self._scratch)

    def close(self) -> None:
        """Stop the launcher; the processes that it started keep running."""
        self._ready = False
        if self._popen is not None:
            self._popen.kill()
            self._popen.wait()
            self._popen = None
        if self._orders is not None:
            self._orders.close()
            self._orders = None

    def cut_lifeline(self) -> None:
        """End all pause processes, and so their PID namespaces, as our own death would."""
        if self._lifeline >= 0:
            close_descriptor(self._lifeline)
            self._lifeline = -1

    def _lifeline_path(self) -> str:
        """Return the path of the one pipe on which all pause processes wait for EOF.

        Each opens it anew, so that they share no file status flags.
        """
        with self._request_lock:
            if self._lifeline < 0:
                unused, self._lifeline = os.pipe()
                os.close(unused)
                close_on_fork(self._lifeline)
        return f"/proc/self/fd/{self._lifeline}"

    def start(
        self,
        order: Mapping[str, Any],
        stdin: Stdin,
        joined: Joined = (),
        holder: "LaunchedProcess | None" = None,
    ) -> ProcessGroup:
        """Have the launcher fork the process that ``order`` describes, and wait until it is set up.

        The process then waits for ``open_gate`` on the returned group before it execs its program.
        ``joined`` lists existing namespaces for it to enter. ``holder`` is the container's new
        pause process, if any, whose setup is awaited too. Raises RuntimeRefused, OSError.
        """
        group, process = self.begin(order, stdin, joined)
        if refusal := (holder and holder.refusal()) or process.refusal():
            with suppress(ProcessLookupError):  # It may not lead a group yet.
                pidfd_send_signal(group.pidfd, signal.SIGKILL)
            group.kill_and_reap(_ANSWER_S_MAX)
            group.close()
            process.refusal()
            raise RuntimeRefused("RunContainerError", refusal)
        return group

    def begin(
        self, order: Mapping[str, Any], stdin: Stdin, joined: Joined = ()
    ) -> tuple[ProcessGroup, "LaunchedProcess"]:
        """Ask the launcher to fork a process, without waiting for its setup.

        Raises OSError, RuntimeRefused.
        """
        joined = [(descriptor, names) for descriptor, names in joined if names]
        launched: list[LaunchedProcess] = []

        def spawn(streams: Streams) -> int:
            more = {"terminal": streams.terminal, "join": [names for _, names in joined]}
            launched.append(self._launch({**order, **more}, streams, [each for each, _ in joined]))
            return launched[0].pid

        try:
            return ProcessGroup(spawn, stdin), launched[0]
        except OSError:
            # A process whose setup failed is gone already if this process ignores SIGCHLD.
            if launched and (refusal := launched[0].refusal()):
                raise RuntimeRefused("RunContainerError", refusal) from None
            raise

    def ask(self, order: Mapping[str, Any], descriptors: Sequence[int] = ()) -> list[int]:
        """Send one request and return the PIDs that it forked. Raises OSError if it fails."""
        with self._request_lock:
            return self._ask(order, descriptors)

    def _ask(self, order: Mapping[str, Any], descriptors: Sequence[int]) -> list[int]:
        if self._orders is None:
            raise OSError("the launcher of this node's containers is not running")
        # Pass the request in a memfd: an environment may exceed the socket's message size.
        with open(memfd_create("order"), "w+b") as file:
            marshal.dump(dict(order), file)
            file.flush()
            socket.send_fds(self._orders, [b"!"], [*descriptors, file.fileno()])
        if not is_readable(self._orders.fileno(), _ANSWER_S_MAX):
            self.close()
            raise OSError("the launcher of this node's containers does not answer")
        data = self._orders.recv(4096)
        if not data:
            self.close()
            raise OSError("the launcher of this node's containers has ended")
        answer: list[int] | str = marshal.loads(data)
        if isinstance(answer, str):
            raise OSError(answer)
        return answer

    def _start(self) -> socket.socket:
        self._clear_scratch()
        self._orders, other = blocking_socket_pair(socket.SOCK_SEQPACKET)
        close_on_fork(self._orders)
        with other:
            self._popen = subprocess.Popen(
                [*self._inside, sys.executable, "-I", "-S", "-c", _SCRIPT, self._scratch or ""],
                stdin=other.fileno(),
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                env={},
                cwd="/",
                start_new_session=True,
            )
        return self._orders

    def _launch(
        self, order: Mapping[str, Any], streams: Streams, beside: Sequence[int]
    ) -> "LaunchedProcess":
        source = self._lifeline_path() if "holds" in order else os.devnull
        report, report_write_end = os.pipe2(os.O_CLOEXEC)
        try:
            with open(source, "rb", buffering=0) as no_input:
                stdin = streams.gate if streams.stdin is Stdin.PIPE else no_input.fileno()
                given = [streams.gate, report_write_end, stdin, streams.out, streams.err, *beside]
                *intermediate_pids, pid = self.ask(order, given)
        except BaseException:
            os.close(report)
            raise
        finally:
            os.close(report_write_end)
        for each in intermediate_pids:
            with suppress(ChildProcessError):
                os.waitpid(each, 0)
        return LaunchedProcess(pid, report)


class LaunchedProcess:
    """A child that the launcher forked for us; it sends its setup result on the ``report`` pipe."""

    def __init__(self, pid: int, report: int = -1) -> None:
        self.pid = pid
        self._report, self._refusal = report, ""

    def refusal(self) -> str:
        """Wait for the process's setup to finish; return its error, or "" on success."""
        report, self._report = self._report, -1
        if report >= 0:
            with open(report, "rb", buffering=0) as lines:
                answer = lines.read(4096) if is_readable(report, _ANSWER_S_MAX) else b""
            if answer != b"+":
                self._refusal = answer.decode("utf-8", "replace") or "the process failed to start"
        return self._refusal
