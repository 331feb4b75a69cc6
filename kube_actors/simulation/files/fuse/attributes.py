"""The requests that read and change a file's attributes. Only a change of size can be lost."""

import errno
import os
import stat
from collections.abc import Mapping
from typing import Final

from kube_actors.simulation.files.fuse import protocol
from kube_actors.simulation.files.fuse.contents import Contents, drop_privileges
from kube_actors.simulation.files.fuse.protocol import TWO_WORDS, Request
from kube_actors.simulation.files.fuse.tree import Node, Tree

CACHE_S: Final = 3600
_EXTENDED_PREFIX: Final = "user."


class Attributes:
    """Answers the FUSE requests for attributes, one method for each. Failures raise OSError.

    Attributes:
        cache_s: For how long the kernel may keep the attributes that it is told.
    """

    def __init__(self, tree: Tree, contents: Contents) -> None:
        self._tree, self._contents = tree, contents
        self.cache_s = CACHE_S

    def getattr(
        self, node: Node, request: Request, overrides: Mapping[str, int] | None = None
    ) -> bytes:
        """Report a file's status."""
        attributes = protocol.pack_attributes(self._tree.status(node), overrides or {})
        return protocol.ATTRIBUTES_HEADER.pack(self.cache_s) + attributes

    def setattr(self, node: Node, request: Request) -> bytes:
        """Change a file's size, owner, mode or times."""
        valid, size, *times, mode, uid, gid = protocol.SETATTR.unpack_from(request.body)
        atime_s, mtime_s, atime_ns, mtime_ns = times
        target, follows, status = node.target, node.follows, self._tree.status(node)
        if valid & protocol.SET_SIZE:
            self._contents.truncate(node, size)
        if valid & (protocol.SET_USER | protocol.SET_GROUP):
            uid = uid if valid & protocol.SET_USER else -1
            gid = gid if valid & protocol.SET_GROUP else -1
            os.chown(target, uid, gid, follow_symlinks=follows)
        if valid & protocol.SET_MODE and not stat.S_ISLNK(status.st_mode):
            os.chmod(target, stat.S_IMODE(mode))
        # Before fallocate, and for chown(-1, -1), the kernel asks for this with no field at all.
        elif valid & protocol.SET_DROPS_PRIVILEGES or not valid & protocol.SET_ANY:
            drop_privileges(node, status, request)
        if valid & (protocol.SET_ATIME | protocol.SET_MTIME):
            status = self._tree.status(node)
            accessed_ns, modified_ns = status.st_atime_ns, status.st_mtime_ns
            if valid & protocol.SET_ATIME:
                accessed_ns = atime_s * 10**9 + atime_ns
            if valid & protocol.SET_MTIME:
                modified_ns = mtime_s * 10**9 + mtime_ns
            os.utime(target, ns=(accessed_ns, modified_ns), follow_symlinks=follows)
        node.has_new_data = True
        return self.getattr(node, request)

    def getxattr(self, node: Node, request: Request) -> bytes:
        """Read an extended attribute."""
        name = _extended(request.names(TWO_WORDS.size)[0], errno.ENODATA)
        return _fit(os.getxattr(node.target, name, follow_symlinks=node.follows), request)

    def listxattr(self, node: Node, request: Request) -> bytes:
        """List the extended attributes."""
        listed = "".join(f"{name}\0" for name in extended_names(node.target, node.follows))
        return _fit(os.fsencode(listed), request)

    def setxattr(self, node: Node, request: Request) -> bytes:
        """Write an extended attribute."""
        flags = TWO_WORDS.unpack_from(request.body)[1]
        name, _, value = request.body[TWO_WORDS.size :].partition(b"\0")
        checked = _extended(os.fsdecode(name), errno.EOPNOTSUPP)
        os.setxattr(node.target, checked, value, flags, follow_symlinks=node.follows)
        return b""

    def removexattr(self, node: Node, request: Request) -> bytes:
        """Remove an extended attribute."""
        name = _extended(request.names(0)[0], errno.ENODATA)
        os.removexattr(node.target, name, follow_symlinks=node.follows)
        return b""


def extended_names(target: int | str, follows: bool) -> list[str]:
    """Return the names of the extended attributes that a volume shows. Raises OSError."""
    names = os.listxattr(target, follow_symlinks=follows)
    return [name for name in names if name.startswith(_EXTENDED_PREFIX)]


def _extended(name: str, error: int) -> str:
    if not name.startswith(_EXTENDED_PREFIX):
        raise OSError(error, "a volume has only the extended attributes of users")
    return name


def _fit(value: bytes, request: Request) -> bytes:
    """Return a value, or its length if the caller asks for that."""
    if not (room := TWO_WORDS.unpack_from(request.body)[0]):
        return TWO_WORDS.pack(len(value), 0)
    if len(value) > room:
        raise OSError(errno.ERANGE, "the buffer is too small")
    return value
