"""Watches any number of process groups through one epoll descriptor and in one task.

It copies their output, records their exits, and kills those that exceed their grace period. From
before a group runs until it is reaped, it is registered with a helper process that kills it if our
process dies. ``close`` is synchronous, so cancellation cannot leave a process behind.
"""

import os
import select
import signal
from collections.abc import Callable

import anyio

from kube_actors._base.frozen import frozen
from kube_actors.host import new_epoll
from kube_actors.node.runtimes.process.group import (
    PIPE_BYTES_MAX,
    READ_BYTES,
    ProcessGroup,
    signal_group,
)
from kube_actors.node.runtimes.process.reaper import Reaper
from kube_actors.node.runtimes.session import DETACHED_MAX

REAP_S_MAX = 5.0
_STARTUP_S, _HANDLER_POLL_S = 5.0, 0.02
"""For how long a new PID 1 may still install its signal handler, and how often that is checked."""
_REMNANT_POLL_S = 1.0
"""How soon a remnant that has ended is forgotten, long before its ID can be reused."""
_INF = float("inf")


@frozen(eq=False)
class _Watched:
    group: ProcessGroup
    write: Callable[[str, bytes], None]
    ended: Callable[[int], None]
    started_at: float
    beside: ProcessGroup | None


class GroupWatch:
    """Monitors process groups, and passes their output and exit codes to callbacks."""

    def __init__(self) -> None:
        self._ends: dict[int, _Watched] = {}
        self._kill_at: dict[ProcessGroup, float] = {}
        self._unsignalled: dict[ProcessGroup, float] = {}
        self._remnants: dict[int, ProcessGroup] = {}
        self._detached: dict[ProcessGroup, list[int]] = {}
        self._unblock_at = 0.0
        self._reaper = Reaper()
        self._poller = new_epoll()
        self._waker = os.eventfd(0, os.EFD_NONBLOCK | os.EFD_CLOEXEC)
        self._poller.register(self._waker, select.EPOLLIN)
        self._changed = anyio.Event()

    def admit(
        self,
        group: ProcessGroup,
        write: Callable[[str, bytes], None] = lambda stream, data: None,
        ended: Callable[[int], None] = lambda code: None,
        beside: ProcessGroup | None = None,
    ) -> None:
        """Start watching a newly spawned process group, and let it execute its program.

        The callback ``write`` gets each piece of output with its stream's name. After the last
        piece, the callback ``ended`` gets the exit code. A command ``beside`` a container's group,
        and what it leaves in the background, lives at most until that group ends.
        """
        self._reaper.add(group.pid)
        watched = _Watched(group, write, ended, anyio.current_time(), beside)
        for end in (group.pidfd, *group.outputs):
            self._ends[end] = watched
            self._poller.register(end, select.EPOLLIN)
        group.open_gate()
        if beside and beside.pidfd < 0:
            self.abandon(group)  # The container ended while the command was being spawned.

    def kill_after(self, group: ProcessGroup, grace_s: float) -> None:
        """Send the stop signal, and SIGKILL after ``grace_s``; later calls can only shorten it."""
        deadline = anyio.current_time() + grace_s
        if group not in self._kill_at and grace_s > 0:
            watched = self._ends.get(group.pidfd)
            if watched and group.is_init and not group.handles_stop_signal():
                self._unsignalled[group] = watched.started_at + _STARTUP_S
            group.terminate()
        self._kill_at[group] = min(deadline, self._kill_at.get(group, deadline))
        os.eventfd_write(self._waker, 1)

    def abandon(self, group: ProcessGroup) -> None:
        """Kill a running command whose result is no longer needed."""
        if group.kills_on_sigusr1:
            self.kill_after(group, REAP_S_MAX)
        else:
            group.signal(signal.SIGKILL)

    def detach(self, group: ProcessGroup, outputs: list[int]) -> None:
        """Let a command run on without its client; kill the oldest above ``DETACHED_MAX``.

        ``outputs`` stay open and unread until it exits. So, as in containerd, a command that keeps
        writing blocks: it gets no SIGPIPE, and costs no processor time.
        """
        self._detached[group] = outputs
        for oldest in list(self._detached)[:-DETACHED_MAX]:
            self.abandon(oldest)

    async def run(self) -> None:
        """Handle the groups' output, exits and kill deadlines, until cancelled."""
        while True:
            due = min(self._kill_at.values(), default=_INF)
            if self._unsignalled:
                due = min(due, anyio.current_time() + _HANDLER_POLL_S)
            if self._remnants or self._relayed():
                due = min(due, anyio.current_time() + _REMNANT_POLL_S)
            with anyio.CancelScope(deadline=due):
                await anyio.wait_readable(self._poller.fileno())
            now = anyio.current_time()
            for group, at in list(self._kill_at.items()):
                if at <= now:
                    del self._kill_at[group]
                    group.signal(signal.SIGKILL)
            self._repeat_stop_signals(now)
            self._collect()
            self._unblock_relays(now)
            for remnant in [each for each in self._remnants if not signal_group(each, 0)]:
                self._forget_remnant(remnant)

    def _relayed(self) -> list[ProcessGroup]:
        """Return the detached commands whose terminal an OCI runtime copies to ours."""
        return [each for each in self._detached if each.stands_in and each.has_terminal]

    def _unblock_relays(self, now: float) -> None:
        """Now and then, discard what OCI runtimes have copied from detached commands' terminals.

        While crun is blocked in a write it does not reap its command, so the container's PID 1
        could never finish exiting.
        """
        if now < self._unblock_at:
            return
        self._unblock_at = now + _REMNANT_POLL_S
        for group in self._relayed():
            for end in self._detached[group]:
                left = READ_BYTES
                while left > 0 and (data := group.read(end)):
                    left -= len(data)

    def _repeat_stop_signals(self, now: float) -> None:
        """Signal programs again that were still starting, so that the kernel dropped the signal.

        A pod is Running within milliseconds here, and would lose that race far more often than in
        Kubernetes.
        """
        for group, until in list(self._unsignalled.items()):
            if now > until:
                del self._unsignalled[group]
            elif group.handles_stop_signal():
                del self._unsignalled[group]
                group.terminate()

    async def wait_end(self) -> None:
        """Wait until any watched process group exits."""
        await self._changed.wait()

    def kill_all(self) -> None:
        """Kill and reap every group now, calling the exit callbacks as usual."""
        every = [w for end, w in list(self._ends.items()) if end == w.group.pidfd]
        for watched in every:
            watched.group.signal(signal.SIGKILL)
        # Newest first: PID 1 of a namespace does not exit until the others are reaped.
        for watched in reversed(every):
            code = watched.group.kill_and_reap(REAP_S_MAX)
            if code is not None:
                self._finish(watched, code)

    def close(self) -> None:
        """Kill and reap every group, then stop the reaper and close the descriptors."""
        self.kill_all()
        self._reaper.close()
        self._poller.close()
        os.close(self._waker)

    def _collect(self) -> None:
        for end, _ in self._poller.poll(0):
            if end == self._waker:
                os.eventfd_read(end)
                continue
            watched = self._ends.get(end)
            if watched is None:
                continue
            if end != watched.group.pidfd:
                self._pump(watched, end)
                continue
            code = watched.group.poll()
            if code is not None:
                self._finish(watched, code)

    def _pump(self, watched: _Watched, end: int) -> int:
        """Copy one chunk of a group's output; return its size, or 0 if none is available."""
        data = watched.group.read(end)
        if data:
            watched.write(watched.group.outputs[end], data)
        elif data == b"":
            self._forget_output(watched.group, end)
        return len(data or b"")

    def _forget_output(self, group: ProcessGroup, end: int) -> None:
        self._poller.unregister(end)
        del self._ends[end]
        group.close_output(end)

    def _forget_remnant(self, remnant: int) -> None:
        self._remnants.pop(remnant).remnants.remove(remnant)
        self._reaper.discard(remnant)

    def _end_members(self, group: ProcessGroup, beside: ProcessGroup | None) -> None:
        """Kill what is left of a group, unless it may live on beside a running container."""
        for end, watched in self._ends.items():
            if watched.beside is group and end == watched.group.pidfd:
                self.abandon(watched.group)
        for remnant in list(group.remnants):
            signal_group(remnant, signal.SIGKILL)
            self._forget_remnant(remnant)
        # The group of an OCI runtime has none of the command's processes.
        if beside and beside.pidfd >= 0 and not group.stands_in and signal_group(group.pid, 0):
            self._remnants[group.pid] = beside
            beside.remnants.append(group.pid)
        else:
            group.signal(signal.SIGKILL)
            self._reaper.discard(group.pid)

    def _finish(self, watched: _Watched, code: int) -> None:
        """Handle a leader's exit: end the rest of its group, drain its output, call ``ended``."""
        group = watched.group
        self._end_members(group, watched.beside)
        for end in list(group.outputs):
            left = PIPE_BYTES_MAX  # A survivor may write for ever.
            while left > 0 and (size := self._pump(watched, end)):
                left -= size
            if end in group.outputs:
                self._forget_output(group, end)
        self._poller.unregister(group.pidfd)
        del self._ends[group.pidfd]
        self._kill_at.pop(group, None)
        self._unsignalled.pop(group, None)
        for end in self._detached.pop(group, ()):
            os.close(end)
        group.close()
        watched.ended(code)
        self._changed.set()
        self._changed = anyio.Event()
