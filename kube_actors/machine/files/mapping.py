"""A container's files as a mapping, for code that runs in the simulation's own process."""

from collections.abc import Callable, Iterator, MutableMapping
from pathlib import Path

from kube_actors.machine.files.file_system import FileSystem, absolute
from kube_actors.machine.files.volume import write_file


class Files(MutableMapping[str, bytes]):
    """Maps the absolute paths of a container's files to their contents.

    Files outside any volume last as long as the container. An assignment is durable at once.
    Changing a file of a read-only mount raises OSError.
    """

    def __init__(self, system: FileSystem, now: Callable[[], float]) -> None:
        self._system, self._now = system, now

    def _existing(self, path: str, *, writing: bool = False) -> Path:
        source = self._system.source(path, writing=writing)
        if not source.is_file():
            raise KeyError(path)
        return source

    def __getitem__(self, path: str) -> bytes:
        return self._existing(path).read_bytes()

    def __setitem__(self, path: str, data: bytes) -> None:
        if not isinstance(data, bytes):
            raise TypeError(f"{path}: a file holds bytes, not {type(data).__name__}")
        write_file(self._system.source(path, writing=True), data, self._now())

    def __delitem__(self, path: str) -> None:
        self._existing(path, writing=True).unlink()

    def __iter__(self) -> Iterator[str]:
        paths = []
        for mount in self._system.mounts:
            top = mount.source()
            for file in filter(Path.is_file, (top, *top.rglob("*"))):
                path = absolute(f"{mount.path}/{file.relative_to(top).as_posix()}")
                if self._system.locate(path)[0] is mount:
                    paths.append(path)
        return iter(sorted(paths))

    def __len__(self) -> int:
        return sum(1 for _ in self)
