"""Manages the FUSE servers, which are the tracer's children and are not traced.

The tracer may wait for a file system, and would deadlock if that file system's server were in a
ptrace stop.
"""

import os
import signal
from contextlib import suppress

from kube_actors.host.time_skipping.processes import field, read_file


class FileServers:
    """Starts FUSE servers, and notifies them of ``sync`` and ``syncfs``, as the kernel does not."""

    def __init__(self) -> None:
        self._sources: dict[int, bytes] = {}
        self._lifelines: dict[int, int] = {}

    def start(self, argv: list[str], source: str, *streams: int) -> None:
        """Start the FUSE server for the mounts of ``source``, with its three standard streams."""
        stdin, stdout, stderr = streams
        actions = [(os.POSIX_SPAWN_DUP2, stream, number) for number, stream in enumerate(streams)]
        try:
            pid = os.posix_spawn(argv[0], argv, {}, file_actions=actions)
            self._sources[pid], self._lifelines[pid] = source.encode(), stdout
        except OSError as error:
            os.write(stderr, str(error).encode())
            os.close(stdout)
        os.close(stdin)
        os.close(stderr)

    def ended(self, pid: int, status: int) -> None:
        """Pass a failed FUSE server's exit code to its ``HelperProcess``; ignore other PIDs."""
        if self._sources.pop(pid, None) is not None:
            with suppress(OSError), open(self._lifelines.pop(pid), "wb") as lifeline:
                if status:
                    lifeline.write(b"%d" % os.waitstatus_to_exitcode(status))

    def synced(self, thread: int, descriptor: int | None) -> None:
        """Notify FUSE servers of a sync, with SIGURG.

        The signal goes to the server of ``descriptor``, or if that is None, to the servers of all
        of the thread's mounts.

        Raises OSError.
        """
        if not self._sources:
            return
        with open(f"/proc/{thread}/mountinfo", "rb") as file:
            mounts = [line.split() for line in file]
        if descriptor is not None:
            mount_id = field(read_file(f"/proc/{thread}/fdinfo/{descriptor}"), b"mnt_id")
            mounts = [words for words in mounts if words[0] == mount_id]
        sources = {words[-2] for words in mounts}
        for pid in (pid for pid, source in self._sources.items() if source in sources):
            os.kill(pid, signal.SIGURG)
