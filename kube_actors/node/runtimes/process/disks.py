"""Volumes that are file systems of their own: ext4 in an image file, on a loop device.

They are mounted only in the launcher's mount namespace, and the kernel detaches a loop device when
its last user ends. So nothing stays on the host, even if this process is killed. A power cut shuts
the file system down without flushing its journal, as the crash tests of xfstests do.
"""

import ctypes
import errno
import fcntl
import os
import struct
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

import anyio
from attrs import Factory

from kube_actors._base.frozen import define
from kube_actors.actor.loop import run_in_thread
from kube_actors.host import close_descriptor, close_on_fork, run_child
from kube_actors.host.features import LOOP_DEVICES, find_program, open_loop_device
from kube_actors.node.runtimes.process.sandbox import Isolation
from kube_actors.node.runtimes.protocol import Mount
from kube_actors.serialization import make_private_directory, remove_tree

SIZE_BYTES_MIN: Final = 4 << 20
"""A smaller file system would have no journal."""
# From linux/loop.h and linux/ext4.h.
_CONFIGURE, _AUTOCLEAR = 0x4C0A, 4
_LOOP_CONFIG: Final = struct.Struct("I56xI240x")
_SHUTDOWN, _NO_LOG_FLUSH = 0x8004587D, 2
_OPTIONS: Final = "commit=3600,noauto_da_alloc,noinit_itable"
"""These turn off the flushes with which ext4 protects programs that forget fsync."""
_DETACH_S_MAX: Final = 30.0


def disks_unavailable() -> str:
    """Return what this machine lacks for disk volumes, or ""."""
    lack = LOOP_DEVICES.lack()
    return lack.reason.removeprefix("it needs ") if lack else ""


@define
class _Attached:
    device: str
    descriptor: int
    launcher_life: int = 0
    pods: set[str] = Factory(set)


class DiskVolumes:
    """The disk volumes of one node, by the directory at which each is mounted."""

    def __init__(self, isolation: Isolation) -> None:
        self._isolation = isolation
        self._known: set[Path] = set()
        self._attached: dict[Path, _Attached] = {}
        self._changing = anyio.Lock()

    async def provide(self, place: Path, size_bytes: int) -> None:
        """Create a volume's file system, unless it exists. Raises OSError."""
        await self._isolation.open()
        launcher = self._isolation.launcher
        if launcher is None or "users" not in launcher.can:
            raise OSError("it needs root, and containers with mount namespaces of their own")
        if lacking := disks_unavailable():
            raise OSError(f"it needs {lacking}")
        async with self._changing:
            if not _image(place).exists():
                await run_in_thread(_format, _image(place), size_bytes)
        self._known.add(place)

    async def mount(self, pod_uid: str, mounts: Iterable[Mount]) -> None:
        """Mount the disk volumes among a container's mounts. Raises OSError."""
        for place in self._known.intersection(mount.volume for mount in mounts):
            async with self._changing:
                if place not in self._attached:
                    self._attached[place] = await _attach(_image(place))
                self._attached[place].pods.add(pod_uid)
                await run_in_thread(self._mount, place, self._attached[place])

    def _mount(self, place: Path, disk: _Attached) -> None:
        launcher = self._isolation.launcher
        assert launcher is not None
        if disk.launcher_life == launcher.lives:
            return
        make_private_directory(place)
        launcher.ask({"disk": (disk.device, str(place), _OPTIONS)})
        disk.launcher_life = launcher.lives
        # A new volume is empty and writable for all, like one of the class "standard".
        with self._root_of(place) as root, suppress(OSError):
            os.rmdir("lost+found", dir_fd=root)
            os.chmod(root, 0o777)
            os.fsync(root)

    async def release(self, pod_uid: str) -> None:
        """Unmount the volumes that only this pod used, which writes their data out."""
        for place in [place for place, disk in self._attached.items() if pod_uid in disk.pods]:
            async with self._changing:
                disk = self._attached[place]
                if disk.pods == {pod_uid}:
                    await run_in_thread(self._unmount, place)
                    close_descriptor(self._attached.pop(place).descriptor)
                disk.pods.discard(pod_uid)

    def _unmount(self, place: Path) -> None:
        assert self._isolation.launcher is not None
        with suppress(OSError):
            self._isolation.launcher.ask({"forget": str(place)})
        # Other containers' namespaces have copies of the mount, which end with the mount point.
        remove_tree(place)
        make_private_directory(place)

    async def write_back(self) -> None:
        """Write the mounted volumes' data to their disks, as the kernel does from time to time."""
        async with self._changing:
            for place in list(self._attached):
                await run_in_thread(self._sync, place)

    def _sync(self, place: Path) -> None:
        # KeyError: the node has stopped meanwhile.
        with suppress(OSError, KeyError), self._root_of(place) as root:
            ctypes.CDLL(None).syncfs(root)

    def cut_power(self) -> None:
        """Discard what has not reached the disks; each further access fails."""
        for place in self._attached:
            with suppress(OSError), self._root_of(place) as root:
                fcntl.ioctl(root, _SHUTDOWN, struct.pack("I", _NO_LOG_FLUSH))

    @contextmanager
    def _root_of(self, place: Path) -> Iterator[int]:
        """Open the root directory of a mounted volume. Raises OSError."""
        assert self._isolation.launcher is not None
        root = os.open(self._isolation.launcher.path_inside(place), os.O_RDONLY | os.O_DIRECTORY)
        try:
            # Without the mount this is a directory of the host, whose disk must never be shut down.
            if os.fstat(root).st_dev != os.fstat(self._attached[place].descriptor).st_rdev:
                raise OSError(f"the volume {place.name} is not mounted")
            yield root
        finally:
            os.close(root)

    def close(self) -> None:
        """Let go of the loop devices."""
        while self._attached:
            close_descriptor(self._attached.popitem()[1].descriptor)


def _image(place: Path) -> Path:
    return place.parent.with_name("disks") / place.name


def _format(image: Path, size_bytes: int) -> None:
    make_private_directory(image.parent)
    unfinished = image.with_name(".new")
    try:
        with unfinished.open("wb") as file:
            file.truncate(min(max(size_bytes, SIZE_BYTES_MIN), 1 << 62))
        lazy = "lazy_itable_init=1,lazy_journal_init=1"
        command = [str(find_program("mkfs.ext4")), "-qF", "-m0", "-E", lazy, str(unfinished)]
        done = run_child(command, env={})
        if done.returncode:
            words = done.stderr.decode(errors="replace").split()
            raise OSError(f"mkfs.ext4: {' '.join(words)[:300]}")
        unfinished.rename(image)
    finally:
        unfinished.unlink(missing_ok=True)


async def _attach(image: Path) -> _Attached:
    """Attach an image to a free loop device, once its previous device has let go of it."""
    backing = os.open(image, os.O_RDWR)
    try:
        with anyio.move_on_after(_DETACH_S_MAX):
            while True:
                try:
                    return await run_in_thread(_configure, backing)
                except OSError as error:
                    # EBUSY: another process has taken the free device first.
                    if error.errno not in (errno.EWOULDBLOCK, errno.EBUSY):
                        raise
                await anyio.sleep(0.05)
        raise OSError(f"the volume {image.name} is still in use")
    finally:
        os.close(backing)


def _configure(backing: int) -> _Attached:
    # The loop device keeps the open file, and so the lock, for as long as it is attached.
    fcntl.flock(backing, fcntl.LOCK_EX | fcntl.LOCK_NB)
    device, descriptor = open_loop_device()
    try:
        fcntl.ioctl(descriptor, _CONFIGURE, _LOOP_CONFIG.pack(backing, _AUTOCLEAR))
    except OSError:
        os.close(descriptor)
        raise
    close_on_fork(descriptor)
    return _Attached(device, descriptor)
