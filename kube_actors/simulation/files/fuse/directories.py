"""The requests that find, list, create, rename and remove files. Changes go into the journal."""

import errno
import os
import stat
from contextlib import suppress
from itertools import count
from typing import Final

from kube_actors.simulation.files.fuse import protocol
from kube_actors.simulation.files.fuse.attributes import Attributes, extended_names
from kube_actors.simulation.files.fuse.contents import SAVED_BYTES_MAX
from kube_actors.simulation.files.fuse.protocol import NUMBER, TWO_WORDS, Request
from kube_actors.simulation.files.fuse.tree import Node, Tree
from kube_actors.simulation.files.journal import Backup, Journal, Metadata

_NAME_CACHE_S: Final = 3600
_CREATE_BYTES: Final = 16
"""The size of the fixed arguments of CREATE and MKNOD."""


class Directories:
    """Answers the FUSE requests for directories, one method for each. Failures raise OSError.

    The kernel has checked the caller's permissions, and has applied its umask.
    """

    def __init__(self, tree: Tree, journal: Journal, attributes: Attributes) -> None:
        self._tree, self._journal, self._attributes = tree, journal, attributes
        self._listings: dict[int, list[bytes]] = {}
        self._handles = count(1)

    def lookup(self, directory: Node, request: Request) -> bytes:
        """Find an entry."""
        return self._entry(directory, request.names(0)[0])

    def _entry(self, directory: Node, name: str) -> bytes:
        node, status = self._tree.find(directory, name)
        node.lookups += 1
        header = protocol.ENTRY.pack(node.number, _NAME_CACHE_S, self._attributes.cache_s)
        return header + protocol.pack_attributes(status, {})

    def readlink(self, node: Node, request: Request) -> bytes:
        """Read a symbolic link."""
        if node.remnant >= 0:
            return os.readlink(b"", dir_fd=node.remnant)
        return os.fsencode(os.readlink(node.location))

    def create(self, directory: Node, request: Request) -> bytes:
        """Create a regular file, and open it."""
        name, mode = request.names(_CREATE_BYTES)[0], TWO_WORDS.unpack_from(request.body)[1]
        flags = os.O_RDWR | os.O_CREAT | os.O_EXCL
        descriptor = os.open(f".{directory.child_path(name)}", flags, stat.S_IMODE(mode))
        node = self._adopt(directory, name, request)
        node.descriptor, node.opens = descriptor, 1
        return self._entry(directory, name) + protocol.OPENED.pack(0)

    def mknod(self, directory: Node, request: Request) -> bytes:
        """Create a FIFO, a socket or an empty file. A volume has no devices."""
        name, mode = request.names(_CREATE_BYTES)[0], TWO_WORDS.unpack_from(request.body)[0]
        if stat.S_ISCHR(mode) or stat.S_ISBLK(mode):
            raise OSError(errno.EPERM, "a volume has no devices")
        os.mknod(f".{directory.child_path(name)}", mode)
        self._adopt(directory, name, request)
        return self._entry(directory, name)

    def mkdir(self, directory: Node, request: Request) -> bytes:
        """Create a directory."""
        name, mode = request.names(TWO_WORDS.size)[0], TWO_WORDS.unpack_from(request.body)[0]
        os.mkdir(f".{directory.child_path(name)}", stat.S_IMODE(mode))
        self._adopt(directory, name, request)
        return self._entry(directory, name)

    def symlink(self, directory: Node, request: Request) -> bytes:
        """Create a symbolic link."""
        name, target = request.names(0)
        os.symlink(target, f".{directory.child_path(name)}")
        self._adopt(directory, name, request)
        return self._entry(directory, name)

    def _adopt(self, directory: Node, name: str, request: Request) -> Node:
        """Record a new file, and give it to the caller."""
        path = directory.child_path(name)
        self._journal.create(path)
        node, status = self._tree.find(directory, name)
        node.has_new_layout = True
        inherits_group = self._tree.status(directory).st_mode & stat.S_ISGID
        owner = (request.uid, status.st_gid if inherits_group else request.gid)
        if owner != (status.st_uid, status.st_gid):
            os.lchown(f".{path}", *owner)
            if status.st_mode & (stat.S_ISUID | stat.S_ISGID):  # The change has cleared them.
                os.chmod(f".{path}", stat.S_IMODE(status.st_mode))
        return node

    def link(self, directory: Node, request: Request) -> bytes:
        """Give a file another name."""
        node = self._tree.nodes[NUMBER.unpack_from(request.body)[0]]
        name = request.names(NUMBER.size)[0]
        source, path = node.existing_path(), directory.child_path(name)
        os.link(f".{source}", f".{path}", follow_symlinks=False)
        self._journal.link(path, source)
        node.has_new_layout = True
        return self._entry(directory, name)

    def unlink(self, directory: Node, request: Request) -> bytes:
        """Remove a file or an empty directory."""
        name = request.names(0)[0]
        path = directory.child_path(name)
        with self._tree.removing(directory, name) as status:
            backup = _backup(f".{path}", status)
            (os.rmdir if stat.S_ISDIR(status.st_mode) else os.unlink)(f".{path}")
            self._journal.remove(path, *backup)
        return b""

    rmdir = unlink

    def rename(self, directory: Node, request: Request) -> bytes:
        """Move a file, in place of any that has the new name."""
        destination = self._tree.nodes[NUMBER.unpack_from(request.body)[0]]
        old_name, name = rename_names(request)
        source, path = directory.child_path(old_name), destination.child_path(name)
        moved = self._tree.find(directory, old_name)[0]
        if os.path.lexists(f".{path}"):
            with self._tree.removing(destination, name) as status:
                backup = _backup(f".{path}", status)
                os.rename(f".{source}", f".{path}")
                self._journal.rename(path, source, *backup)
        else:
            os.rename(f".{source}", f".{path}")
            self._journal.rename(path, source, None)
        moved.names[moved.names.index((directory, old_name))] = (destination, name)
        moved.has_new_layout = True
        return b""

    def rename2(self, directory: Node, request: Request) -> bytes:
        """Move a file with flags. The kernel has already enforced RENAME_NOREPLACE."""
        if protocol.RENAME2.unpack_from(request.body)[1] & ~protocol.RENAME_NOREPLACE:
            raise OSError(errno.EINVAL, "files cannot be exchanged")
        return self.rename(directory, request)

    def opendir(self, directory: Node, request: Request) -> bytes:
        """Open a directory."""
        return protocol.OPENED.pack(next(self._handles))

    def readdir(self, directory: Node, request: Request) -> bytes:
        """List a part of the entries that a directory had when its listing began."""
        handle, offset, size, _ = protocol.TRANSFER.unpack_from(request.body)
        if not offset or handle not in self._listings:
            self._listings[handle] = _listing(f".{directory.existing_path()}")
        entries, reply = self._listings[handle], bytearray()
        while offset < len(entries) and len(reply) + len(entries[offset]) <= size:
            reply += entries[offset]
            offset += 1
        return bytes(reply)

    def releasedir(self, directory: Node, request: Request) -> bytes:
        """Close a directory."""
        self._listings.pop(NUMBER.unpack_from(request.body)[0], None)
        return b""

    def fsyncdir(self, directory: Node, request: Request) -> bytes:
        """Make all names of the volume durable, as the commit of ext4's journal does."""
        if (path := directory.path) is not None:
            descriptor = os.open(f".{path}", os.O_RDONLY)
            try:
                os.fsync(descriptor)
            finally:
                os.close(descriptor)
            self._journal.history.add("fsync", path)
        self._journal.sync_names()
        return b""


def rename_names(request: Request) -> list[str]:
    """Return the old and the new name in a request of either kind of rename."""
    has_flags = request.opcode == protocol.Opcode.RENAME2
    return request.names(protocol.RENAME2.size if has_flags else NUMBER.size)


def changed_name(request: Request) -> str | None:
    """Return the entry that a request creates, moves or removes, or None if it does not."""
    opcode = protocol.Opcode
    match request.opcode:
        case opcode.CREATE | opcode.MKNOD:
            return request.names(_CREATE_BYTES)[0]
        case opcode.MKDIR | opcode.LINK:
            return request.names(NUMBER.size)[0]
        case opcode.UNLINK | opcode.RMDIR | opcode.SYMLINK:
            return request.names(0)[0]
        case opcode.RENAME | opcode.RENAME2:
            return rename_names(request)[0]
    return None


def _backup(path: str, status: os.stat_result) -> tuple[Backup, Metadata]:
    content: bytes | None = b""
    if stat.S_ISLNK(status.st_mode):
        content = os.fsencode(os.readlink(path))
    elif status.st_size > SAVED_BYTES_MAX:
        content = None
    elif stat.S_ISREG(status.st_mode):
        with open(path, "rb") as file:
            content = file.read()
    extended = {}
    with suppress(OSError):  # The host's file system may have none.
        extended = {name: os.getxattr(path, name) for name in extended_names(path, False)}
    return (status.st_mode, status.st_mtime_ns, content), (status.st_uid, status.st_gid, extended)


def _listing(path: str) -> list[bytes]:
    entries = []
    for number, name in enumerate((".", "..", *os.listdir(path)), 1):
        status, encoded = os.lstat(f"{path}/{name}"), os.fsencode(name)
        kind = stat.S_IFMT(status.st_mode) >> 12
        header = protocol.DIRECTORY_ENTRY.pack(status.st_ino, number, len(encoded), kind)
        entries.append(header + encoded + bytes(-len(encoded) % 8))
    return entries
