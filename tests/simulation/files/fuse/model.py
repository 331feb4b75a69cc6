"""The states in which a power cut may leave a file system. It shares no code with the journal.

Each byte, size and attribute has a value that it has had since it was last synced. The names are
those of one moment, no earlier than the last change that was synced. POSIX does not ask for that
order, but ext4 keeps it, and it implies that renames are atomic.
"""

import stat
from typing import NamedTuple


class Attributes(NamedTuple):
    mode: int
    uid: int
    gid: int
    extended: tuple[tuple[str, bytes], ...]


class Found(NamedTuple):
    """A file of a real tree. ``first_path`` is the same for all its hard links."""

    attributes: Attributes
    content: bytes
    first_path: str
    links: int


class Inode:
    """The values that a file has had since it was synced; the last are current."""

    def __init__(self, attributes: Attributes, content: bytes, born: int) -> None:
        self.attributes, self.contents = [attributes], [content]
        self.born = self.entries_changed = born

    @property
    def kind(self) -> int:
        return stat.S_IFMT(self.attributes[-1].mode)

    def write(self, offset: int, data: bytes) -> None:
        self.contents.append(_patched(self.contents[-1], offset, data))

    def truncate(self, size: int) -> None:
        self.contents.append(self.contents[-1][:size].ljust(size, b"\0"))

    def objection(self, found: Found) -> str | None:
        for field, value in found.attributes._asdict().items():
            if value not in (allowed := [getattr(each, field) for each in self.attributes]):
                return f"has the {field} {value}, not any of {allowed}"
        size, sizes = len(found.content), [len(content) for content in self.contents]
        if not min(sizes) <= size <= max(sizes):
            return f"has the size {size}, outside {sizes}"
        if found.content not in self.contents:
            padded = [content.ljust(size, b"\0") for content in self.contents]
            for offset, (byte, *allowed) in enumerate(zip(found.content, *padded, strict=False)):
                if byte not in allowed:
                    return f"has {byte} at {offset}, not any of {allowed}"
        return None


class Model:
    """Follows the operations that have succeeded. The root's path is "".

    Attributes:
        moments: The inodes by their paths, after each change of names.
    """

    def __init__(self, root: Attributes) -> None:
        self.moments = [{"": Inode(root, b"", 0)}]
        self._durable = 0

    @property
    def names(self) -> dict[str, Inode]:
        return self.moments[-1]

    def create(self, path: str, attributes: Attributes, content: bytes = b"") -> None:
        self.link(path, Inode(attributes, content, len(self.moments)))

    def link(self, path: str, inode: Inode) -> None:
        self._change({**self.names, path: inode}, path)

    def remove(self, path: str) -> None:
        self._change({name: inode for name, inode in self.names.items() if name != path}, path)

    def rename(self, source: str, path: str) -> None:
        if self.names.get(path) is self.names[source]:
            return
        names = {
            path + name[len(source) :] if f"{name}/".startswith(f"{source}/") else name: inode
            for name, inode in self.names.items()
            if name != path
        }
        self._change(names, source, path)

    def _change(self, names: dict[str, Inode], *paths: str) -> None:
        for path in paths:
            self.names[path.rpartition("/")[0]].entries_changed = len(self.moments)
        self.moments.append(names)

    def fsync(self, inode: Inode, *, is_data_only: bool = False) -> None:
        self._durable = max(self._durable, inode.entries_changed)
        del inode.contents[:-1]
        if not is_data_only:
            del inode.attributes[:-1]

    def sync_range(self, inode: Inode, offset: int, length: int) -> None:
        self._durable = max(self._durable, inode.born)
        data = inode.contents[-1][offset : offset + length]
        inode.contents = [_patched(content, offset, data) for content in inode.contents]

    def sync_all(self) -> None:
        for inode in self.names.values():
            self.fsync(inode)
        self._durable = len(self.moments) - 1

    def explain(self, tree: dict[str, Found]) -> list[int]:
        """Return the moments whose names a recovered tree may have. Fail if there are none."""
        objections = {
            moment: _objection(names, tree)
            for moment, names in enumerate(self.moments)
            if moment >= self._durable and names.keys() == tree.keys()
        }
        assert objections, f"no allowed moment has these names: {tree.keys() ^ self.names.keys()}"
        assert None in objections.values(), f"no allowed moment has these files: {objections}"
        return [moment for moment, objection in objections.items() if objection is None]


def _objection(names: dict[str, Inode], tree: dict[str, Found]) -> str | None:
    for path, found in tree.items():
        links = [name for name, inode in names.items() if inode is names[path]]
        if (found.first_path, found.links) != (min(links), len(links)):
            return f"{path} does not have the hard links {links}"
        if objection := names[path].objection(found):
            return f"{path} {objection}"
    return None


def _patched(content: bytes, offset: int, data: bytes) -> bytes:
    if not data:
        return content
    return content[:offset].ljust(offset, b"\0") + data + content[offset + len(data) :]
