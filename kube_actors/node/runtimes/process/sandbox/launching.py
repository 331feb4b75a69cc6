"""Launcher client: requests new processes and waits until they are ready to exec.

Starting is synchronous, as in ``group``, and done in threads: no cancellation can come between a
process and the record of it.
"""

import marshal
import os
import select
import socket
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import anyio

from kube_actors.host import close_on_fork
from kube_actors.node.runtimes.process.descriptors import (
    memfd_create,
    pidfd_open,
)
from kube_actors.node.runtimes.process.group import ProcessGroup, Stdin, Streams
from kube_actors.node.runtimes.protocol import RuntimeRefused

_PACKAGE = f"{__package__}.launcher"
_SCRIPT = f"""
import sys
package = sys.modules[{_PACKAGE!r}] = type(sys)("launcher")
package.__path__ = [{str(Path(__file__).with_name("launcher"))!r}]
from {_PACKAGE}.orders import main
main()
"""
Joined = Sequence[tuple[int, tuple[str, ...]]]
"""Descriptors of processes or of namespaces, each with the namespaces that are to be shared."""
_ANSWER_S_MAX = 30.0


class Launcher:
    """One per runtime; its process ends with this one, however this one ends.

    ``inside`` is a command to run it by. ``can`` has ``users`` and ``pid`` where there are such.
    """

    def __init__(self, inside: Sequence[str] = ()) -> None:
        self._inside = inside
        self.lives = 0
        self.can: Sequence[str] = ()
        self._popen: subprocess.Popen[bytes] | None = None
        self._orders: socket.socket | None = None
        self._opening = anyio.Lock()
        self._ready = False
        self._asking = threading.Lock()

    @property
    def running(self) -> bool:
        """Return whether it takes orders."""
        return self._ready and self._popen is not None and self._popen.poll() is None

    async def open(self) -> str:
        """Start it; return why the kernel does not let it work, "" if it does."""
        async with self._opening:
            if self.running:
                return ""
            self.close()
            self.lives += 1
            try:
                orders = self._start()
            except OSError as error:
                return str(error)
            await anyio.wait_readable(orders)
            answer = orders.recv(4096).decode("utf-8", "replace")
            self._ready = answer.startswith("ready")
            self.can = answer.split()[1:] if self._ready else ()
            if not self._ready:
                self.close()
                return answer.removeprefix("refused: ") or "the launcher ended"
            return ""

    def close(self) -> None:
        """End it; what it started goes on."""
        self._ready = False
        if self._popen is not None:
            self._popen.kill()
            self._popen.wait()
            self._popen = None
        if self._orders is not None:
            self._orders.close()
            self._orders = None

    def start(
        self,
        order: Mapping[str, Any],
        stdin: Stdin,
        joined: Joined = (),
        holder: "LaunchedProcess | None" = None,
    ) -> ProcessGroup:
        """Start a program behind its gate, if its ``holder`` gets ready too.

        Raises RuntimeRefused, OSError.
        """
        group, process = self.begin(order, stdin, joined)
        if refusal := (holder and holder.refusal()) or process.refusal():
            group.close()
            process.kill()
            process.wait()
            process.refusal()
            raise RuntimeRefused("RunContainerError", refusal)
        return group

    def begin(
        self, order: Mapping[str, Any], stdin: Stdin, joined: Joined = ()
    ) -> tuple[ProcessGroup, "LaunchedProcess"]:
        """Have a process forked, which makes itself ready meanwhile. Raises OSError."""
        joined = [(descriptor, names) for descriptor, names in joined if names]
        launched: list[LaunchedProcess] = []

        def spawn(streams: Streams) -> LaunchedProcess:
            more = {"terminal": streams.terminal, "join": [names for _, names in joined]}
            launched.append(self._launch({**order, **more}, streams, [each for each, _ in joined]))
            return launched[0]

        return ProcessGroup(spawn, stdin), launched[0]

    def ask(self, order: Mapping[str, Any], descriptors: Sequence[int] = ()) -> list[int]:
        """Send one order and return its answer. Raises OSError with the launcher's reason."""
        with self._asking:
            return self._ask(order, descriptors)

    def _ask(self, order: Mapping[str, Any], descriptors: Sequence[int]) -> list[int]:
        if self._orders is None:
            raise OSError("the launcher of this node's containers is not running")
        # An environment may be larger than any message.
        with open(memfd_create("order"), "w+b") as file:
            marshal.dump(dict(order), file)
            file.flush()
            socket.send_fds(self._orders, [b"!"], [*descriptors, file.fileno()])
        answered = select.poll()
        answered.register(self._orders, select.POLLIN)
        if not answered.poll(_ANSWER_S_MAX * 1000):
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
        self._orders, other = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        close_on_fork(self._orders)
        with other:
            self._popen = subprocess.Popen(
                [*self._inside, sys.executable, "-I", "-S", "-c", _SCRIPT],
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
        report, told = os.pipe2(os.O_CLOEXEC)
        nothing = os.open(os.devnull, os.O_RDONLY | os.O_CLOEXEC)
        try:
            stdin = streams.gate if streams.stdin is Stdin.PIPE else nothing
            given = [streams.gate, told, stdin, streams.out, streams.err, *beside]
            *forebears, pid = self.ask(order, given)
        except BaseException:
            os.close(report)
            raise
        finally:
            os.close(told)
            os.close(nothing)
        for each in forebears:
            LaunchedProcess(each).wait()
        return LaunchedProcess(pid, report)


class LaunchedProcess:
    """A child of this process that another has started; at ``report`` it says how that went."""

    def __init__(self, pid: int, report: int = -1) -> None:
        self.pid = pid
        self._code: int | None = None
        self._report, self._refusal = report, ""

    def refusal(self) -> str:
        """Wait until it is ready, and close its report; say why it will not be, "" if it is."""
        report, self._report = self._report, -1
        if report >= 0:
            with open(report, "rb", buffering=0) as lines:
                said = select.poll()
                said.register(lines, select.POLLIN)
                answer = lines.read(4096) if said.poll(_ANSWER_S_MAX * 1000) else b""
            if answer != b"+":
                self._refusal = answer.decode("utf-8", "replace") or "it does not start"
        return self._refusal

    def poll(self) -> int | None:
        """Reap it if it has ended: its exit code, negative for a signal."""
        return self._reap(os.WNOHANG)

    def wait(self, timeout: float | None = None) -> int:
        """Wait for its end. Raises subprocess.TimeoutExpired."""
        if self._code is None and timeout is not None:
            handle = pidfd_open(self.pid)
            try:
                ended = select.poll()
                ended.register(handle, select.POLLIN)
                if not ended.poll(timeout * 1000):
                    raise subprocess.TimeoutExpired("container", timeout)
            finally:
                os.close(handle)
        code = self._reap(0)
        assert code is not None
        return code

    def kill(self) -> None:
        """Send it SIGKILL; it is ours until it is reaped, so its number is no other's."""
        if self._code is None:
            os.kill(self.pid, 9)

    def _reap(self, options: int) -> int | None:
        if self._code is None:
            try:
                pid, status = os.waitpid(self.pid, options)
            except ChildProcessError:
                # Somebody else in this process waits for every child: how it ended is lost.
                pid, status = self.pid, 0
            if pid:
                self._code = os.waitstatus_to_exitcode(status)
        return self._code
