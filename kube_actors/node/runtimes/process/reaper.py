"""Reaper: kills all containers when the process that owns them dies, however it dies.

If the kubelet's process gets SIGKILL, none of its handlers run. So each runtime starts a small
shell in a separate session, which reads process group IDs from a pipe. When the pipe closes because
its only writer has died, the shell kills those groups. (PR_SET_PDEATHSIG would not work: it fires
when the forking *thread* exits, and worker threads come and go.)
"""

import os
import subprocess

from kube_actors.host import close_descriptor, close_on_fork

_SCRIPT = """
trap '' INT TERM HUP
groups=' '
while read -r op pid; do
  case $op in
    +) groups="$groups$pid " ;;
    -) groups="${groups%% $pid *} ${groups#* $pid }" ;;
  esac
done
for pid in $groups; do kill -s KILL -- "-$pid"; done
"""


class Reaper:
    """Controls a helper shell that kills the registered process groups when our process dies.

    The shell is started when the first group is added, and restarted if it is killed.
    """

    def __init__(self) -> None:
        self._popen: subprocess.Popen[bytes] | None = None
        self._pipe = -1
        self._groups: dict[int, None] = {}

    @property
    def pid(self) -> int | None:
        """The reaper shell's PID; None before the first group is added and after ``close``."""
        return self._popen.pid if self._popen is not None else None

    def add(self, pgid: int) -> None:
        """Register a process group, to be killed when our process dies."""
        self._groups[pgid] = None
        if self._popen is None:
            self._start()
        else:
            self._send_line(f"+ {pgid}\n")

    def discard(self, pgid: int) -> None:
        """Unregister a process group that has exited, since its ID may be reused."""
        if pgid in self._groups:
            del self._groups[pgid]
            self._send_line(f"- {pgid}\n")

    def close(self) -> None:
        """Stop the reaper before closing its pipe, so that it kills nothing."""
        if self._popen is not None:
            self._popen.kill()
            self._popen.wait()
            close_descriptor(self._pipe)
            self._popen = None

    def _start(self) -> None:
        read, self._pipe = os.pipe2(os.O_CLOEXEC)
        close_on_fork(self._pipe)
        try:
            self._popen = subprocess.Popen(
                ["/bin/sh", "-c", _SCRIPT, "kube-actors-keeper"],
                stdin=read,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                env={},
                cwd="/",
                start_new_session=True,
            )
        finally:
            os.close(read)
        for pgid in self._groups:
            os.write(self._pipe, f"+ {pgid}\n".encode())

    def _send_line(self, line: str) -> None:
        try:
            os.write(self._pipe, line.encode())
        except BrokenPipeError:
            self.close()
            self._start()
