"""A volume that is ext4 in an image file, on a loop device.

The kernel detaches a loop device when its last user ends. A power cut shuts the file system down
without flushing its journal, as the crash tests of xfstests do.
"""

import ctypes
import errno
import fcntl
import os
import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

import anyio

from kube_actors.actor.loop import run_in_thread
from kube_actors.host import close_descriptor, close_on_fork, run_child
from kube_actors.host.features import LOOP_DEVICES, find_program, open_loop_device
from kube_actors.node.runtimes.process.disks.files import unsynced_ranges
from kube_actors.node.runtimes.process.sandbox import Launcher
from kube_actors.serialization import make_private_directory, remove_tree
from kube_actors.simulation.files import Undone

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
    """Return what this machine lacks for ext4 volumes, or ""."""
    lack = LOOP_DEVICES.lack()
    return lack.reason.removeprefix("it needs ") if lack else ""


class Ext4Volume:
    """An image on the loop ``device``, to be mounted at ``place``. All methods block."""

    def __init__(self, place: Path, launcher: Launcher, device: str, descriptor: int) -> None:
        self._place, self._launcher = place, launcher
        self._device, self._descriptor = device, descriptor
        self._launcher_life = 0

    def mount(self) -> None:
        """Mount the volume, unless the present launcher has it. Raises OSError."""
        if self._launcher_life == self._launcher.lives:
            return
        make_private_directory(self._place)
        self._launcher.ask({"disk": (self._device, str(self._place), _OPTIONS)})
        self._launcher_life = self._launcher.lives
        # A new volume is empty and writable for all, like one of the class "standard".
        with self._root() as root, suppress(OSError):
            os.rmdir("lost+found", dir_fd=root)
            os.chmod(root, 0o777)
            os.fsync(root)

    def unmount(self) -> None:
        """Unmount the volume, which writes its data out."""
        with suppress(OSError):
            self._launcher.ask({"forget": str(self._place)})
        # Other containers' namespaces have copies of the mount, which end with the mount point.
        remove_tree(self._place)
        make_private_directory(self._place)

    def write_back(self) -> None:
        """Make everything durable."""
        with suppress(OSError), self._root() as root:
            ctypes.CDLL(None).syncfs(root)

    def stored_files(self) -> Path:
        """Return the path at which this process sees the files. Raises OSError."""
        return Path(self._launcher.path_inside(self._place))

    def cut_power(self, seed: str) -> list[Undone]:
        """Discard all that has not reached the disk, and return the pages that it loses."""
        lost: list[Undone] = []
        with suppress(OSError), self._root() as root:
            lost += unsynced_ranges(self.stored_files())
            fcntl.ioctl(root, _SHUTDOWN, struct.pack("I", _NO_LOG_FLUSH))
        return lost

    @contextmanager
    def _root(self) -> Iterator[int]:
        """Open the root directory of the mounted volume. Raises OSError."""
        root = os.open(self.stored_files(), os.O_RDONLY | os.O_DIRECTORY)
        try:
            # Without the mount this is a directory of the host, whose disk must never be shut down.
            if os.fstat(root).st_dev != os.fstat(self._descriptor).st_rdev:
                raise OSError(f"the volume {self._place.name} is not mounted")
            yield root
        finally:
            os.close(root)

    def close(self) -> None:
        """Let go of the loop device."""
        descriptor, self._descriptor = self._descriptor, -1
        if descriptor >= 0:
            close_descriptor(descriptor)


def image_of(place: Path) -> Path:
    """Return the file in which an ext4 volume is stored."""
    return place.parent.with_name("disks") / place.name


def format_image(image: Path, size_bytes: int) -> None:
    """Create an empty file system. It blocks. Raises OSError."""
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


async def attach(place: Path, launcher: Launcher) -> Ext4Volume:
    """Attach an image to a free loop device, once its previous device has let go of it."""
    image = image_of(place)
    backing = os.open(image, os.O_RDWR)
    try:
        with anyio.move_on_after(_DETACH_S_MAX):
            while True:
                try:
                    return Ext4Volume(place, launcher, *await run_in_thread(_configure, backing))
                except OSError as error:
                    # EBUSY: another process has taken the free device first.
                    if error.errno not in (errno.EWOULDBLOCK, errno.EBUSY):
                        raise
                await anyio.sleep(0.05)
        raise OSError(f"the volume {image.name} is still in use")
    finally:
        os.close(backing)


def _configure(backing: int) -> tuple[str, int]:
    # The loop device keeps the open file, and so the lock, for as long as it is attached.
    fcntl.flock(backing, fcntl.LOCK_EX | fcntl.LOCK_NB)
    device, descriptor = open_loop_device()
    try:
        fcntl.ioctl(descriptor, _CONFIGURE, _LOOP_CONFIG.pack(backing, _AUTOCLEAR))
    except OSError:
        os.close(descriptor)
        raise
    close_on_fork(descriptor)
    return device, descriptor
