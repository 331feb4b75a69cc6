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

    def start(self, argv: list[str], source: str, stdin: int) -> None:
        """Start the FUSE server for the mounts of ``source``, and close ``stdin`` in the tracer."""
        with suppress(OSError):
            pid = os.posix_spawn(argv[0], argv, {}, file_actions=[(os.POSIX_SPAWN_DUP2, stdin, 0)])
            self._sources[pid] = source.encode()
        os.close(stdin)

    def forget(self, pid: int) -> None:
        """Stop tracking a FUSE server that has exited; any other process is ignored."""
        self._sources.pop(pid, None)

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
