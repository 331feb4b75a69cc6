"""What disk and I/O faults do to a container's file operations."""

import errno
import posixpath
from collections.abc import Callable, Iterable
from fnmatch import fnmatchcase
from random import Random
from typing import Final

from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.faults import (
    Fault,
    IoAttributes,
    IoDelay,
    IoError,
    IoFault,
    IoMistake,
)
from kube_actors.simulation.files import FileEffect, FileFaults, Operation

_ALLOCATING: Final = ("create", "write", "mkdir", "link", "symlink")
_READING: Final = ("open", "read", "getattr", "readdir")


class PodFileFaults(FileFaults):
    """The ``FileFaults`` of one container of the pod with the target name ``pod``."""

    def __init__(
        self, active: Callable[[], Iterable[FaultHandle]], random: Random, pod: str, container: str
    ) -> None:
        self._active, self._random, self._pod, self._container = active, random, pod, container

    def _handles(self) -> list[FaultHandle]:
        return [
            handle
            for handle in self._active()
            if self._pod in handle.remaining and handle.fault.spec.group in ("disk", "io")
            if handle.fault.spec.lasting
        ]

    def active(self) -> list[int]:
        """Return the ids of the faults on this pod's files."""
        return [handle.id for handle in self._handles()]

    def effect(self, operation: Operation) -> FileEffect:
        """Decide what the active faults do to an operation, and count it."""
        effect = FileEffect([], [], {}, [])
        for handle in self._handles():
            fault = handle.fault
            if not self._hits(fault, operation):
                continue
            handle.affected += 1
            if isinstance(fault, IoDelay):
                effect.delays_s.append((handle.id, fault.delay_s))
            elif isinstance(fault, IoAttributes):
                pairs = (text.split("=") for text in fault.attributes)
                effect.attributes.update((name, int(value, 0)) for name, value in pairs)
            elif isinstance(fault, IoMistake):
                count = self._random.randint(1, fault.max_occurrences)
                effect.damage.extend(self._mistake(fault, operation.size) for _ in range(count))
            elif isinstance(fault, IoError):
                effect.errors.append(fault.errno)
            if handle.effect.disk_delay_s:
                effect.delays_s.append((handle.id, handle.effect.disk_delay_s))
            if handle.effect.disk_errno:
                effect.errors.append(handle.effect.disk_errno)
        return effect

    def _hits(self, fault: Fault, operation: Operation) -> bool:
        method = operation.method
        if isinstance(fault, IoFault):
            return (
                bool(operation.volume)
                and (not fault.volume or posixpath.normpath(fault.volume) == operation.volume)
                and fault.container in ("", self._container)
                and method in (fault.methods or fault.possible_methods)
                and fnmatchcase(operation.path, fault.path.replace("/**/", "/*"))
                and (operation.size > 0 or not isinstance(fault, IoMistake))
                and self._random.random() < fault.probability
            )
        if operation.in_memory:
            return False
        error = fault.effect().disk_errno
        if error == errno.ENOSPC:
            return method in _ALLOCATING and not operation.is_allocated
        if not error:
            return method in ("write", "fsync")
        fails_reads = error == errno.EIO and bool(operation.volume)
        return method not in _READING or (method == "read" and fails_reads)

    def _mistake(self, fault: IoMistake, size: int) -> tuple[int, bytes]:
        start = self._random.randrange(size)
        length = self._random.randint(1, min(fault.max_length, size - start))
        return start, bytes(length) if fault.filling == "zero" else self._random.randbytes(length)
