"""The file system of a node, in which ``hostPath`` and ``local`` volumes lie.

As in kind, it is not the machine's: it is a directory of the node, and shows only those paths of
the machine that the user has named as extra mounts. Symbolic links are resolved as in a chroot.
"""

import errno
import hashlib
import os
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Any, Final

from kube_actors.node.config import ExtraMount
from kube_actors.node.confinement import Escapes, inside_of, opened, place_link, write_new
from kube_actors.node.name_files import node_hosts_file
from kube_actors.node.pods.managed_files import node_resolver
from kube_actors.node.runtimes import Mount

_ROOT: Final = PurePosixPath("/")
_LINKS_MAX: Final = 40
"""Linux's limit on the symbolic links in one path."""
_TYPES: Final[Mapping[str, tuple[Callable[[Path], bool], str]]] = {
    "Directory": (Path.is_dir, "directory"),
    "DirectoryOrCreate": (Path.is_dir, "directory"),
    "File": (Path.is_file, "file"),
    "FileOrCreate": (Path.is_file, "file"),
    "Socket": (Path.is_socket, "socket"),
    "CharDevice": (Path.is_char_device, "character device"),
    "BlockDevice": (Path.is_block_device, "block device"),
}
_DIRECTORIES: Final = """
    dev/shm etc/cni/net.d etc/kubernetes etc/ssl/certs home lib/modules mnt opt/cni/bin proc root
    run srv tmp usr var/lib/kubelet/device-plugins var/lib/kubelet/plugins var/lib/kubelet/pods
    var/lib/kubelet/plugins_registry var/log/containers var/log/pods var/tmp
"""
"""The directories of a kind node that charts commonly mount. Here they start empty."""
_UTC: Final = (b"TZif2" + bytes(34) + b"\1\0\0\0\4" + bytes(6) + b"UTC\0") * 2 + b"\nUTC0\n"
"""The time zone UTC, in the format of RFC 8536."""
_KERNEL_PATHS: Final = (
    "/sys",
    *(f"/dev/{name}" for name in ("full", "null", "random", "urandom", "zero")),
    *(f"/proc/{name}" for name in ("cpuinfo", "diskstats", "loadavg", "meminfo", "stat", "uptime")),
)
"""What every container can read anyway. The rest of /proc leads to the machine's files."""


class NodeFileSystem:
    """The files of the node ``name``, in ``directory``, which is filled when it is first used.

    The methods block, and raise OSError.
    """

    def __init__(
        self, name: str, ip: str, directory: Path, extra_mounts: Sequence[ExtraMount] = ()
    ) -> None:
        self._name, self._ip = name, ip
        self._directory, self._extra_mounts = directory, extra_mounts
        self._mounted: dict[PurePosixPath, ExtraMount] = {}
        self._opening, self._is_open = threading.Lock(), False

    def prepare(self, source: Mapping[str, Any]) -> None:
        """Create a ``hostPath`` or ``local`` volume if its type asks for it, and check its type."""
        self._open()
        path, kind = self._resolve(source["path"]), source.get("type") or ""
        place = self._place(path)
        # Without a type nothing is checked, and a container engine creates a missing directory.
        if kind in ("", "DirectoryOrCreate", "FileOrCreate") and not place.exists():
            self._check_writable(path)
            if kind != "FileOrCreate":
                place.mkdir(0o755, parents=True, exist_ok=True)
            elif place.parent.is_dir():
                place.touch(0o644)
        if kind and not _TYPES[kind][0](place):
            raise OSError(
                f"hostPath type check failed: {source['path']} is not a {_TYPES[kind][1]} (a node "
                "has its own files; extra_mounts or --extra-mount adds those of the machine)"
            )

    def mounts(
        self, host_path: str, sub_path: str, target: str, *, read_only: bool, propagation: str
    ) -> list[Mount]:
        """Return the mounts that show a volume at ``target``, with the extra mounts below it.

        Raises Escapes if ``sub_path`` leads out of the volume.
        """
        self._open()
        volume = self._resolve(host_path)
        path = self._resolve(f"{volume}/{sub_path}")
        if (
            sub_path.startswith("/")
            or ".." in sub_path.split("/")
            or not path.is_relative_to(volume)
        ):
            raise Escapes(f"subPath {sub_path!r} must stay inside the volume")
        point = self._mount_point(path)
        top = point if point.is_relative_to(volume) else volume
        base = place = self._place(top)
        if path != top:
            if not self._place(path).exists():
                self._check_writable(path)
            place = inside_of(base, path.relative_to(top).parts)
        found = [
            Mount(target, place, read_only or self._mounted[point].read_only, base, propagation)
        ]
        for below, each in self._mounted.items():
            if path in below.parents:
                inner = str(_ROOT / target / below.relative_to(path))
                found.append(Mount(inner, each.host_path, read_only or each.read_only))
        return found

    def _open(self) -> None:
        with self._opening:
            if self._is_open and self._directory.exists():  # A reset between tests removes it.
                return
            self._fill()
            self._mounted = {_ROOT: ExtraMount(self._directory, _ROOT)}
            named = [each.node_path for each in self._extra_mounts]
            of_kernel = (
                ExtraMount(Path(path), PurePosixPath(path), True)
                for path in filter(os.path.exists, _KERNEL_PATHS)
                if not any(map(PurePosixPath(path).is_relative_to, named))
            )
            for each in sorted((*of_kernel, *self._extra_mounts), key=lambda e: e.node_path.parts):
                point = self._resolve(str(each.node_path))
                place = self._place(point)
                if place.is_relative_to(self._directory) and not place.exists():
                    place.parent.mkdir(0o755, parents=True, exist_ok=True)
                    place.mkdir(0o755) if each.host_path.is_dir() else place.touch(0o644)
                self._mounted[point] = each
            self._is_open = True

    def _fill(self) -> None:
        """Create the files of a new node, and keep those that it already has."""
        has_existed = self._directory.exists()
        if (mark := self._directory.with_suffix(".filled")).exists() and has_existed:
            return
        self._directory.mkdir(parents=True, exist_ok=True)
        self._directory.chmod(0o755)
        for name in _DIRECTORIES.split():
            with suppress(Escapes), opened(self._directory, name.split("/"), make=True) as made:
                os.fchmod(made, 0o1777 if name.endswith(("tmp", "shm")) else 0o755)
        for name, content in {
            "hostname": f"{self._name}\n".encode(),
            "hosts": node_hosts_file(self._name, self._ip).encode(),
            "localtime": _UTC,
            "machine-id": f"{hashlib.sha256(self._name.encode()).hexdigest()[:32]}\n".encode(),
            "resolv.conf": node_resolver().text().encode(),
            "timezone": b"Etc/UTC\n",
        }.items():
            with suppress(Escapes, FileExistsError):
                write_new(self._directory, ("etc", name), content, 0o644)
        with suppress(Escapes):
            place_link(self._directory, ("var", "run"), Path("../run"))
        if has_existed:  # The host paths that earlier versions stored have this prefix.
            place_link(self._directory, (".kube-actors", "node"), Path("/"))
        mark.touch()

    def _resolve(self, path: str) -> PurePosixPath:
        """Return a path of the node without symbolic links and ``..``. It need not exist."""
        found, ahead, links = _ROOT, path.split("/")[::-1], 0
        while ahead:
            name = ahead.pop()
            found = found.parent if name == ".." else found / name
            if found not in self._mounted and os.path.islink(place := self._place(found)):
                if (links := links + 1) > _LINKS_MAX:
                    raise OSError(errno.ELOOP, os.strerror(errno.ELOOP), path)
                target = os.readlink(place)
                found = _ROOT if target.startswith("/") else found.parent
                ahead += target.split("/")[::-1]
        return found

    def _mount_point(self, path: PurePosixPath) -> PurePosixPath:
        return next(each for each in (path, *path.parents) if each in self._mounted)

    def _place(self, path: PurePosixPath) -> Path:
        """Return where a resolved path of the node is on the machine."""
        point = self._mount_point(path)
        return self._mounted[point].host_path / path.relative_to(point)

    def _check_writable(self, path: PurePosixPath) -> None:
        if self._mounted[self._mount_point(path)].read_only:
            raise OSError(errno.EROFS, os.strerror(errno.EROFS), str(path))
