"""The client side of time skipping: starts the ptrace tracer, sends it requests, and stops it."""

import ctypes
import json
import os
import socket
import subprocess
import sys
import threading
from array import array
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any, Final, NamedTuple

from kube_actors.host.forking import close_on_fork
from kube_actors.host.helper_process import HelperProcess
from kube_actors.host.time_skipping.vdso import ShiftedClocks, shifting_obstacle

_SET_PTRACER: Final = 0x59616D61
_NOTED_S: Final = 1.0
_SELF_TEST_S: Final = 60.0
_PACKAGES: Final = ("kube_actors.host.time_skipping", "kube_actors.host", "kube_actors")
_WITHOUT_PARENTS: Final = f"""
import sys
for name, path in {list(zip(_PACKAGES, map(str, Path(__file__).parents), strict=False))!r}:
    sys.modules[name] = type(sys)(name)
    sys.modules[name].__path__ = [path]
"""
"""Lets a helper import this package's files, and nothing else of ours, so that it starts fast."""


class Status(NamedTuple):
    """How much idle time has been skipped by clock jumps, and what prevented jumps.

    Attributes:
        skipped_s: The sum of all jumps.
        jumps: The number of jumps.
        held_s: For how many real seconds each reason other than CPU work has prevented jumps.
    """

    skipped_s: float
    jumps: int
    held_s: dict[str, float]

    @property
    def notes(self) -> list[str]:
        """A sentence for each reason that prevented clock jumps for 1 s or more, longest first."""
        reasons = (reason for reason, held_s in self.held_s.items() if held_s >= _NOTED_S)
        return [f"some waiting was in real time: {reason}" for reason in reasons]

    @property
    def summary(self) -> list[str]:
        """A sentence on how much time was skipped, followed by ``notes``."""
        return [f"{self.skipped_s:,.0f} s of idle time were skipped", *self.notes]


def _helper(module: str, argument: str = "") -> list[str]:
    script = f"{_WITHOUT_PARENTS}from {_PACKAGES[0]}.{module} import main\nmain({argument})"
    return [sys.executable, "-I", "-S", "-c", script]


class Session:
    """A running tracer that makes the clock jump whenever this process and its descendants wait.

    Raises OSError, and HelperDied if the tracer dies as it starts.
    """

    def __init__(self) -> None:
        self._channel, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        close_on_fork(self._channel).settimeout(None)
        self._pid, self._asking = os.getpid(), threading.Lock()
        with theirs:
            theirs.settimeout(None)
            self.helper = HelperProcess("the tracer of skipped time")
            self._tracer = self.helper.start(
                _helper("tracer", str(theirs.fileno())),
                stdin=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
            )
        # Yama may let a process trace only its descendants, so allow the tracer explicitly.
        ctypes.CDLL(None).prctl(_SET_PTRACER, ctypes.c_long(self._tracer.pid))
        try:
            if (obstacle := self._ask("start")) is None:
                raise self.helper.death(wait=True) or OSError("the tracer has failed")
            if obstacle:
                raise OSError(obstacle)
        except BaseException:
            self._end_tracer()
            raise

    @property
    def is_active(self) -> bool:
        """True if the tracer session is open, and was not merely inherited through a fork."""
        return self._pid == os.getpid() and self._channel.fileno() >= 0

    def tell(self, *request: object, descriptors: Sequence[int] = ()) -> None:
        """Send the tracer a request that has no response."""
        with suppress(OSError):
            rights = [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array("i", descriptors))]
            message = json.dumps(request).encode()
            self._channel.sendmsg([message], rights if descriptors else [], socket.MSG_NOSIGNAL)

    def _ask(self, request: str) -> Any:
        with self._asking, suppress(OSError):
            self.tell(request)
            return json.loads(self._channel.recv(1 << 16) or b"null")
        return None

    def status(self) -> Status:
        """Ask the tracer how much time has been skipped, and what has prevented clock jumps."""
        return Status(*(self._ask("status") or (0.0, 0, {})))

    def close(self) -> None:
        """Stop skipping idle time: kill the traced descendants, and restore the machine's clock."""
        if self.is_active:
            with closing(ShiftedClocks(self._pid)) as clocks:
                self._end_tracer()
                clocks.skip_to(0)

    def _end_tracer(self) -> None:
        with self._channel, closing(self.helper):
            self.helper.dismiss()
            self.tell("stop")
            self._tracer.wait()


_sessions: Final[list[Session]] = []


def _current() -> Session | None:
    return _sessions[-1] if _sessions and _sessions[-1].is_active else None


def is_skipping() -> bool:
    """Check whether this process is inside ``skipped_time``."""
    return _current() is not None


def tracer_process() -> HelperProcess | None:
    """Return the tracer of the current ``skipped_time`` block, or None outside such a block."""
    session = _current()
    return session.helper if session else None


def _is_traced() -> bool:
    return b"\nTracerPid:\t0\n" not in Path("/proc/self/status").read_bytes()


def skipping_obstacle() -> str:
    """Return why this process cannot skip idle time, or "" if it can.

    The first call runs a self-test to find out.
    """
    if is_skipping():
        return ""
    if obstacle := shifting_obstacle():
        return obstacle
    return "this process is already traced, as by a debugger" if _is_traced() else _self_test()


@cache
def _self_test() -> str:
    try:
        done = subprocess.run(
            _helper("self_test"), capture_output=True, text=True, timeout=_SELF_TEST_S, check=False
        )
    except OSError, subprocess.TimeoutExpired:
        return "a test process did not finish"
    return (
        ""
        if done.stdout == "skipped\n"
        else done.stderr.strip().rpartition("\n")[2] or "a test process failed"
    )


@contextmanager
def skipped_time(warn: Callable[[str], object], *, relaxed: bool = False) -> Iterator[None]:
    """Skip idle time for this process and its descendants during the block.

    The processes share a clock that jumps ahead whenever all of them wait.

    At the end, the descendants are killed, and this process's clocks step back to the machine's
    time. A nested block has no effect of its own. Where time cannot be skipped, ``warn`` gets the
    reason and the block runs in real time. With ``relaxed``, the tracer polls busy threads less
    often, so a wait that begins between two polls may end 40 ms late instead of 8 ms.

    If the tracer dies, the kernel kills the descendants. The block then raises HelperDied in place
    of its result or error.
    """
    with ExitStack() as stack:
        if not (is_skipping() or (obstacle := skipping_obstacle())):
            try:
                _sessions.append(stack.enter_context(closing(Session())))
                stack.callback(_sessions.pop)
                if relaxed:
                    _notify_tracer("relax")
            except OSError as error:
                obstacle = str(error)
        if not is_skipping():
            warn(f"idle time cannot be skipped, so this runs in real time: {obstacle}")
        try:
            yield
        except Exception:
            _raise_tracer_death()
            raise
        _raise_tracer_death()


def _raise_tracer_death() -> None:
    if (tracer := tracer_process()) and (death := tracer.death()):
        raise death from None


def _notify_tracer(*request: object) -> None:
    if session := _current():
        session.tell(*request)


def skipping_status() -> Status:
    """Return how much time the current ``skipped_time`` block has skipped; zeros outside it."""
    session = _current()
    return session.status() if session else Status(0.0, 0, {})


@contextmanager
def real_time_only(reason: str = "") -> Iterator[None]:
    """Prevent clock jumps during the block. ``skipping_status`` reports any ``reason``."""
    _notify_tracer("hold", reason, 1)
    try:
        yield
    finally:
        _notify_tracer("hold", reason, -1)


@contextmanager
def coarse_jumps(stride_s: float) -> Iterator[None]:
    """Within the block, make the clock jump by at least ``stride_s`` whenever it skips idle time.

    A process's timeouts may therefore fire up to ``stride_s`` late. A jump is shorter if an alarm,
    a timerfd, a POSIX timer or a TCP timer is due earlier.
    """
    _notify_tracer("stride", stride_s)
    try:
        yield
    finally:
        _notify_tracer("stride", 0)


def links_changed(*, is_cut: bool | None = None) -> None:
    """Notify the tracer that a network fault has begun or ended.

    ``is_cut`` says whether some link now drops all packets; None means unknown.
    """
    _notify_tracer("links", is_cut)


def file_server_obstacle() -> str:
    """Return why this process cannot start the server of a FUSE file system, or "" if it can."""
    if is_skipping() or not _is_traced():
        return ""
    return (
        "its server cannot run under the tracer of another process, such as `kube-actors run "
        "--skip-idle`; let the cluster's own process skip time, with `skip_idle=True`"
    )


def start_file_server(helper: HelperProcess, argv: Sequence[str], source: str, stdin: int) -> None:
    """Start the server of a FUSE file system. Raises OSError.

    Inside ``skipped_time``, the tracer starts the server, and sends it SIGURG when a program has
    synced a whole mount of ``source``.
    """
    if session := _current():
        session.tell("serve files", list(argv), source, descriptors=[stdin, *helper.outputs])
        helper.started()
    else:
        helper.start(list(argv), stdin=stdin, env={})


@contextmanager
def delayed_by_fault(thread: int) -> Iterator[None]:
    """Tell the tracer that an injected FUSE delay blocks ``thread`` for the length of the block.

    The clock may then jump although the thread is in a file operation.
    """
    _notify_tracer("delay", thread, True)
    try:
        yield
    finally:
        _notify_tracer("delay", thread, False)


def adjust_clock(pid: int, offset_s: float, rate: float) -> None:
    """Set a traced process's wall clock ``offset_s`` ahead, and let its clocks run at ``rate``."""
    _notify_tracer("adjust", pid, offset_s, rate)
