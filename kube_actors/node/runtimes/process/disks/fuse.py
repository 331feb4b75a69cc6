"""A volume whose directory a process of its own serves through FUSE, with a journal and faults."""

import os
import signal
import socket
from collections.abc import Callable, Collection
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

import anyio

from kube_actors.actor.loop import run_in_thread, watch_helper
from kube_actors.host import (
    HelperProcess,
    blocking_socket_pair,
    close_on_fork,
    delayed_by_fault,
    real_time_only,
    start_file_server,
)
from kube_actors.node.runtimes.capabilities import VolumeFaults, VolumeWatch
from kube_actors.node.runtimes.process.disks.users import VolumeUser, container_of
from kube_actors.node.runtimes.process.sandbox import Launcher
from kube_actors.simulation.files import FileEffect, FileFaults, Operation, Undone
from kube_actors.simulation.files.fuse import Channel, server_command

_KILL_POLL_S: Final = 1.0
_THREADS_MAX: Final = 10_000


class FuseVolume:
    """Starts a server for the directory ``place``. Raises OSError.

    In the launcher's namespace the FUSE mount covers that directory, while the server sees the
    stored files. ``users`` is a live view of the containers that mount the volume.

    Attributes:
        survivors: What the next power cut leaves of the unsynced changes; one of ``SURVIVORS``.
    """

    def __init__(
        self, place: Path, size_bytes: int, launcher: Launcher, users: Collection[VolumeUser]
    ) -> None:
        self._place, self._launcher, self._users = place, launcher, users
        self.survivors = "random"
        ours, theirs = blocking_socket_pair(socket.SOCK_STREAM)
        self._channel = Channel(close_on_fork(ours))
        self._source = f"kube-actors-{os.fstat(ours.fileno()).st_ino}"
        try:
            with theirs:
                command = server_command(place, size_bytes)
                self._server = HelperProcess(f"the FUSE server of the volume {place.name}")
                start_file_server(self._server, command, self._source, theirs.fileno())
        except OSError:
            ours.close()
            raise
        watch_helper(self._server)
        self._launcher_life = 0
        self._faults: VolumeFaults | None = None
        self._watch: VolumeWatch | None = None
        self._is_answering = False
        self._answering, self._faults_changed = anyio.CancelScope(), anyio.Event()
        self._containers: dict[int, tuple[str, str]] = {}
        self._archive: Callable[[str, dict[str, str], str], str] | None = None
        self._has_failed = False

    @property
    def is_stale(self) -> bool:
        """True if the mount has ended with its launcher, or the server has ended."""
        return self._launcher_life != self._launcher.lives or self._channel.has_ended

    def mount(self) -> None:
        """Mount the volume, unless it is mounted. It blocks. Raises OSError."""
        if not self._launcher_life:
            order = {"fuse": (self._source, str(self._place))}
            self._launcher.ask(order, [self._channel.socket.fileno()])
            self._launcher_life = self._launcher.lives

    def unmount(self) -> None:
        """Remove the mount. It blocks."""
        with suppress(OSError):
            self._launcher.ask({"forget": str(self._place)})

    def write_back(self) -> None:
        """Make everything durable, unless the disk has a fault. It blocks."""
        if self._faults is None:
            with suppress(OSError):
                self._launcher.ask({"flush": str(self._place)})

    def written_back(self) -> None:
        """Finish ``write_back`` in the event loop, which alone talks to the server."""
        if self._faults is None:
            self._channel.send("write back")

    def stored_files(self) -> Path:
        """Return the path at which this process sees the files."""
        return self._place

    def file_changed(self, path: str) -> None:
        """Keep a change in ``stored_files`` from being undone, and drop the cached attributes."""
        self._channel.send("sync", path)
        self._channel.send("intercept", self._faults is not None)
        self._save("corruption")

    def _save(self, cause: str) -> None:
        if path := self._archive_path(cause):
            self._channel.send("save", path)

    def _archive_path(self, cause: str) -> str:
        if not (self._archive and (first := next(iter(self._users), None))):
            return ""
        mounts = {user.mount_path: user.sub_path for user in self._users if user.pod == first.pod}
        return self._archive(first.pod, mounts, cause)

    def cut_power(self, seed: str) -> list[Undone]:
        """End the server, which first undoes a part of the unsynced changes. Returns that part."""
        if self._launcher_life:
            self._channel.send("cut power", seed, self.survivors, self._archive_path("power cut"))
        return self._end_server()

    def close(self) -> None:
        """End the server, so that nothing is lost and each further access fails."""
        self._end_server()

    def _end_server(self) -> list[Undone]:
        connection, lost = self._channel.socket, list[Undone]()
        if connection.fileno() < 0:
            return lost
        self._answering.cancel()
        if self._is_answering:
            anyio.notify_closing(connection)
        with connection, closing(self._server), real_time_only():
            connection.shutdown(socket.SHUT_WR)
            while message := self._channel.receive():
                if message[0] == "lost":
                    lost.append(Undone(*message[1:]))
            self._server.death(wait=True)  # The cluster's watch raises it.
        return lost

    # Faults

    def follow(self, faults: VolumeFaults | None) -> None:
        """Subject the operations to ``faults`` for as long as a user of the volume has one."""
        if not self._launcher_life or self._channel.socket.fileno() < 0:
            return
        self._archive = faults.archive if faults else None
        had_faults, users = self._faults is not None, self._users
        is_hit = faults and any(faults.of(user.pod, user.container).active() for user in users)
        self._faults = faults if is_hit else None
        if self._has_failed and not is_hit:
            self._has_failed = False
            self._save("disk fault")
        self._faults_changed.set()
        self._faults_changed = anyio.Event()
        if self._faults or had_faults:
            self._channel.send("intercept", self._faults is not None)
        if faults and faults.watch and faults.watch is not self._watch:
            self._watch, self.survivors = faults.watch, "random"
            self._channel.send("watch", self._watch.phase, self._watch.stops)
        if faults and (self._faults or self._watch) and not self._is_answering:
            self._is_answering = True
            faults.start_soon(self._answer_server)

    async def _answer_server(self) -> None:
        connection = self._channel.socket
        with self._answering, suppress(anyio.ClosedResourceError):
            async with anyio.create_task_group() as tasks:
                while connection.fileno() >= 0:
                    with suppress(anyio.ClosedResourceError):
                        await anyio.wait_readable(connection)
                    match self._channel.receive():
                        case ("operation", *operation):
                            tasks.start_soon(self._decide, *operation)
                        case ("open files", paths):
                            tasks.start_soon(self._drop_cached_pages, paths)
                        case ("point", *report):
                            self._forward_report(*report)
                        case _:
                            break

    def _forward_report(self, report_kind: str, *details: object) -> None:
        """Tell the volume's watcher what the server has reported."""
        if self._watch and (user := next(iter(self._users), None)):
            if report_kind == "reached":
                self.survivors = str(details[-1]) or "random"
            self._watch.on_report(user.pod, report_kind, *details)

    async def _drop_cached_pages(self, paths: list[str]) -> None:
        def drop() -> None:
            with suppress(OSError):
                order = {"uncache": [f"{self._place}{path}" for path in paths]}
                os.waitpid(self._launcher.ask(order)[0], 0)

        if paths:
            await run_in_thread(drop, abandon_on_cancel=True)

    async def _decide(
        self, number: int, thread: int, method: str, path: str, size: int, is_allocated: bool
    ) -> None:
        """Tell the server what the faults do to an operation, once its delays are over."""
        effect = FileEffect([], [], {}, [])
        if self._faults and (user := self._user(thread, path)):
            faults = self._faults.of(user.pod, user.container)
            seen = user.sees(path) or user.mount_path
            operation = Operation(method, seen, size, user.mount_path, False, is_allocated)
            effect = faults.effect(operation)
            self._has_failed |= bool(effect.errors or effect.damage)
            for fault, delay_s in effect.delays_s:
                with delayed_by_fault(thread):
                    await self._delay(delay_s, _is_over(faults, fault, thread))
        self._channel.send("effect", number, effect.errors, effect.attributes, effect.damage)

    async def _delay(self, delay_s: float, is_over: Callable[[], bool]) -> None:
        with anyio.move_on_after(delay_s):
            while not is_over():
                with anyio.move_on_after(_KILL_POLL_S):
                    await self._faults_changed.wait()

    def _user(self, thread: int, path: str) -> VolumeUser | None:
        """Return the mount through which a thread has reached a file."""
        if len(self._containers) > _THREADS_MAX:
            self._containers.clear()
        if thread not in self._containers and (found := container_of(thread)):
            self._containers[thread] = found
        container = self._containers.get(thread)
        own = [user for user in self._users if (user.pod_uid, user.container) == container]
        # A file that has been removed has no path.
        return next((user for user in own if user.sees(path) is not None), own[0] if own else None)


def _is_over(faults: FileFaults, fault: int, thread: int) -> Callable[[], bool]:
    """Return a test for the early end of a delay: its fault is healed, or its thread is killed."""
    return lambda: fault not in faults.active() or _is_killed(thread)


def _is_killed(thread: int) -> bool:
    try:
        status = Path(f"/proc/{thread}/status").read_bytes()
    except OSError:
        return True
    masks = (line[7:] for line in status.splitlines() if line[:7] in (b"SigPnd:", b"ShdPnd:"))
    return any(int(mask, 16) >> signal.SIGKILL - 1 & 1 for mask in masks)
