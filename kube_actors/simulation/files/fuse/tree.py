"""The files of a served directory: their numbers, names and descriptors, and the space they use."""

import errno
import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from typing import Final

from kube_actors.simulation.files.fuse.protocol import ROOT

BLOCK_BYTES: Final = 512


class Node:
    """A file or a directory.

    Attributes:
        names: The directory and the name of each of its hard links.
        lookups: How many references the kernel holds.
        descriptor: Is shared by its ``opens``; -1 if it is not open.
        remnant: An ``O_PATH`` descriptor once it has no name, or -1. The kernel may still use the
            file, as when it opens a name that a rename has just given to another.
        has_new_layout: Whether its size, blocks or names have changed since it was synced.
        has_new_data: Whether it has been written since it was synced.
        reserved: The ranges of bytes for which ``fallocate`` has reserved space.
    """

    def __init__(self, number: int) -> None:
        self.number = number
        self.names: list[tuple[Node, str]] = []
        self.lookups = self.opens = self.used_bytes = 0
        self.descriptor = self.remnant = -1
        self.has_new_layout = self.has_new_data = False
        self.reserved: list[range] = []

    @property
    def path(self) -> str | None:
        """The path in the volume, in the journal's form; None if the file has been removed."""
        if self.number == ROOT:
            return ""
        if not self.names:
            return None
        directory, name = self.names[0]
        return f"{directory.path}/{name}"

    def child_path(self, name: str) -> str:
        """Return the path of an entry of this directory. Raises OSError."""
        return f"{self.existing_path()}/{name}"

    def existing_path(self) -> str:
        """Return ``path``. Raises OSError if the file has been removed."""
        if (path := self.path) is None:
            raise OSError(errno.ENOENT, "the file has been removed")
        return path

    @property
    def target(self) -> int | str:
        """The argument with which the functions of ``os`` reach the file. Raises OSError."""
        return self.descriptor if self.opens else self.location

    @property
    def location(self) -> str:
        """The server's own path to the stored file, even after its removal. Raises OSError."""
        return f"/proc/self/fd/{self.remnant}" if self.remnant >= 0 else f".{self.existing_path()}"

    @property
    def follows(self) -> bool:
        """The value of ``follow_symlinks`` that goes with ``target``."""
        return self.opens > 0 or self.remnant >= 0


class Tree:
    """The nodes of the working directory, by their numbers."""

    def __init__(self) -> None:
        self.nodes = {ROOT: Node(ROOT)}
        self.used_bytes = 0
        self._by_inode: dict[int, Node] = {}
        self._numbers = count(ROOT + 1)

    def scan(self) -> Iterator[tuple[str, str]]:
        """Find all files. Yield the path of each further hard link, with the file's first path."""
        directories = [self.nodes[ROOT]]
        while directories:
            directory = directories.pop()
            for name in sorted(os.listdir(directory.target)):
                node, status = self.find(directory, name)
                if stat.S_ISDIR(status.st_mode):
                    directories.append(node)
                elif len(node.names) > 1:
                    yield directory.child_path(name), node.existing_path()

    def find(self, directory: Node, name: str) -> tuple[Node, os.stat_result]:
        """Return the node and the status of an entry. Raises OSError."""
        status = os.lstat(f".{directory.child_path(name)}")
        if (node := self._by_inode.get(status.st_ino)) is None:
            node = self._by_inode[status.st_ino] = Node(next(self._numbers))
            self.nodes[node.number] = node
        if (directory, name) not in node.names:
            node.names.append((directory, name))
        self._account(node, status.st_blocks * BLOCK_BYTES)
        return node, status

    def status(self, node: Node) -> os.stat_result:
        """Return a file's status, and note the space that it uses. Raises OSError."""
        status = os.stat(node.target, follow_symlinks=node.follows)
        self._account(node, status.st_blocks * BLOCK_BYTES)
        return status

    def _account(self, node: Node, used_bytes: int) -> None:
        self.used_bytes += used_bytes - node.used_bytes
        node.used_bytes = used_bytes

    @contextmanager
    def removing(self, directory: Node, name: str) -> Iterator[os.stat_result]:
        """Yield the status of an entry, which the block removes or replaces. Raises OSError."""
        node, status = self.find(directory, name)
        remnant = os.open(node.location, os.O_PATH | os.O_NOFOLLOW)
        try:
            yield status
            node.names.remove((directory, name))
            node.has_new_layout = True
            if not node.names:
                node.remnant = os.dup(remnant)
                del self._by_inode[status.st_ino]
                self.forget(node, 0)
        finally:
            os.close(remnant)

    def open(self, node: Node) -> None:
        """Count an open of a regular file. Raises OSError."""
        if not node.opens:
            flags = os.O_RDWR if node.follows else os.O_RDWR | os.O_NOFOLLOW
            node.descriptor = os.open(node.location, flags)
        node.opens += 1

    def close(self, node: Node) -> None:
        """Count the end of an open."""
        self.status(node)
        node.opens -= 1
        if not node.opens:
            os.close(node.descriptor)
            node.descriptor = -1
            self.forget(node, 0)

    def forget(self, node: Node, lookups: int) -> None:
        """Drop references of the kernel, and free a removed file that nothing uses."""
        node.lookups -= lookups
        if not (node.names or node.opens or node.number == ROOT):
            self._account(node, 0)
            if node.lookups <= 0:
                os.close(self.nodes.pop(node.number).remnant)
