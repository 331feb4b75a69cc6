"""Local image store with garbage collection, shared by all clusters on the machine.

``images/ID`` is created atomically; ``names/NAME`` is a symbolic link to it, and
``images/ID/origins/NAME`` says where that name got it. An image is locked while in use, and is
garbage-collected once it is neither named nor in use. When the disk is nearly full (the kubelet's
default thresholds), unused pulled images are deleted before the next pull.
"""

import errno
import gzip
import hashlib
import os
import re
import shutil
import sys
import tarfile
import tempfile
import zlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, suppress
from functools import partial
from http.client import HTTPException
from importlib import import_module
from pathlib import Path
from signal import Signals
from typing import IO, Any
from urllib.parse import quote, unquote

import orjson
from attrs import asdict

from kube_actors._base.frozen import frozen
from kube_actors.node.confinement import read_some
from kube_actors.node.images.catalogue import HUB, HUB_ALIAS, Image, full_name
from kube_actors.node.images.layers import Allowance, BadImage, lay, unpack, within
from kube_actors.node.images.resolution import Named, Origin, pick_stored
from kube_actors.node.images.spellings import spellings
from kube_actors.serialization import StrictConverter, make_private_directory, remove_tree

with suppress(ImportError):  # Only real pods use images, and they need Linux.
    import fcntl

Layer = Callable[[], AbstractContextManager[IO[bytes]]]
Meter = Callable[[int, int], None]
"""Is told how many bytes of how many have arrived."""
_PIECE, _BLOCK_BYTES = 1 << 20, 4096
_LINKS_MAX = 16_000
_FULL, _ROOMY, _YOUNG_S = 0.85, 0.80, 120.0
_PULLED = "pulled"
"""Marker file of an image none of whose names was loaded; its mtime is the last use."""
LOADED = Origin("load")
_CONVERTER = StrictConverter()
_ORIGINS = "origins"
_MANIFESTS = "manifests"
"""An image's subdirectory with one empty file per manifest digest that resolved to it."""
_RTMIN, _RTMAX = 34, 64
# Magic numbers of zstd frames and skippable frames (RFC 8878); peek may return only a prefix.
_ZSTD = (b"\x28\xb5\x2f\xfd", *(b"%c\x2a\x4d\x18" % first for first in range(0x50, 0x60)))


@contextmanager
def refusing() -> Iterator[None]:
    """Convert errors caused by untrusted image data to BadImage."""
    try:
        yield
    except (LookupError, TypeError, AttributeError, OverflowError, RecursionError) as error:
        raise BadImage(f"malformed image: {error!r}") from None
    except (OSError, ValueError, EOFError, tarfile.TarError, zlib.error, HTTPException) as error:
        raise BadImage(str(error)) from None


def is_disk_full(message: str) -> bool:
    """Check whether the text of a BadImage says that the store's disk has no room."""
    return any(words in message for words in ("No space left", "quota exceeded", "free space"))


def _program(config: bytes) -> tuple[Image, str, tuple[str, ...]]:
    said = orjson.loads(config).get("config") or {}
    env = dict(each.partition("=")[::2] for each in said.get("Env") or ())
    entry, arguments = (tuple(map(str, said.get(key) or ())) for key in ("Entrypoint", "Cmd"))
    number = _stop_signal(str(said.get("StopSignal")))
    program = Image(entry, arguments, env, str(said.get("WorkingDir") or ""), stop_signal=number)
    return program, str(said.get("User") or 0), tuple(said.get("Volumes") or ())


def _stop_signal(text: str) -> int:
    """Parse ``SIGQUIT``, ``quit``, ``3`` or ``SIGRTMIN+3``; default to SIGTERM."""
    name = text.upper().removeprefix("SIG")
    if found := re.fullmatch(r"([0-9]{1,2})|RTMIN(\+[0-9]{1,2})?|RTMAX(-[0-9]{1,2})?", name):
        base = {"RTMIN": _RTMIN, "RTMAX": _RTMAX}.get(name[:5], 0)
        number = base + int(found[1] or found[2] or found[3] or 0)
        return number if 0 < number <= _RTMAX else Signals.SIGTERM
    return Signals.__members__.get(f"SIG{name}", Signals.SIGTERM)


def _id(text: str) -> int:
    if not 0 <= int(text) < 1 << 31:
        raise ValueError(text)
    return int(text)


@frozen
class HeldImage:
    """A locally available image: its names and size."""

    names: tuple[str, ...]
    size_bytes: int


class StoredImage:
    """A handle to an image in the local store, which prevents its garbage collection until closed.

    ``volumes`` are its ``VOLUME`` paths. Creating one raises OSError if it is missing.
    """

    def __init__(self, place: Path) -> None:
        self.id, self.root = f"sha256:{place.name}", place / "root"
        self._held = (place / "config.json").open("rb")
        try:
            fcntl.flock(self._held, fcntl.LOCK_SH | fcntl.LOCK_NB)
            config = (place / "config.json").read_bytes()
            self.program, self._user, self.volumes = _program(config)
        except OSError:
            self._held.close()
            raise

    def user(self, uid: int | None, gid: int | None) -> tuple[int, int, list[int]]:
        """Return the UID, GID and supplementary groups that a container of this image runs with.

        The arguments override the image's own user and group, unless they are None. Raises
        BadImage.
        """
        name, _, group = (self._user if uid is None else str(uid)).partition(":")
        user = next((e for e in self._table("passwd") if name in (e[0], e[2])), ["", "", name, "0"])
        groups = self._table("group")
        group = next((each[2] for each in groups if each[0] == group), group) or user[3]
        try:
            others = [_id(each[2]) for each in groups if user[0] and user[0] in each[3].split(",")]
            return _id(user[2]), _id(group) if gid is None else gid, others
        except ValueError:
            raise BadImage(f"the image has no user {self._user!r} in /etc/passwd") from None

    @property
    def user_name(self) -> str:
        """Its ``USER`` if that is a name, and else ""."""
        name = self._user.partition(":")[0]
        return "" if name.isdecimal() else name

    def home(self, uid: int) -> str:
        """Return a user's home directory."""
        users = (each for each in self._table("passwd") if len(each) > 5)
        return next((each[5] for each in users if each[2] == str(uid)), "/")

    def find(self, path: str) -> Path:
        """Resolve a path in the image to a host path inside its root. Raises BadImage."""
        return within(self.root, path)

    def close(self) -> None:
        """Release the image's lock, so that it can be garbage-collected."""
        with suppress(OSError):
            os.utime(self.root.with_name(_PULLED))
        self._held.close()

    def _table(self, name: str) -> list[list[str]]:
        with suppress(OSError):
            path = self.find(f"etc/{name}")
            lines = (
                read_some(path.parent, (path.name,), _PIECE).decode(errors="replace").splitlines()
            )
            return [line.split(":") for line in lines if line.count(":") >= 3]
        return []


class ImageStore:
    """The image store in $KUBE_ACTORS_IMAGES or the user's cache, created on first use."""

    def __init__(self) -> None:
        cache = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
        chosen = os.environ.get("KUBE_ACTORS_IMAGES") or f"{cache}/kube-actors/images"
        self.directory = Path(chosen).absolute()
        self._sizes: dict[str, int] = {}

    def names(self) -> dict[str, str]:
        """Return the images' ids by their full names."""
        links = sorted(self.directory.glob("names/*"))
        return {unquote(each.name): f"sha256:{each.resolve().name}" for each in links}

    def held(self) -> list[HeldImage]:
        """Return the named images, each with the size of its unpacked layers.

        Raises OSError if one is removed concurrently.
        """
        called: dict[str, list[str]] = {}
        for name, image in self.names().items():
            called.setdefault(image, []).append(name)
        self._sizes = {image: self._sizes.get(image) or self._size(image) for image in called}
        return [HeldImage(tuple(names), self._sizes[image]) for image, names in called.items()]

    def _size(self, image: str) -> int:
        return sum(each.stat().st_size for each in self._place(image).glob("layers/*/*"))

    def lookup(self, name: str) -> Named | None:
        """Return the entry that a pod's image name stands for."""
        entries = map(self._entry, {full_name(name), *spellings(name)})
        return pick_stored(name, sorted(filter(None, entries), key=lambda each: each.name))

    def _entry(self, name: str) -> Named | None:
        link = self._link(name)
        try:
            place = link.parent / link.readlink()
            named_ns = link.lstat().st_mtime_ns
        except OSError:
            return None
        image_id = f"sha256:{place.name}"
        try:
            data = orjson.loads((place / _ORIGINS / link.name).read_bytes())
            origin = _CONVERTER.read(Origin, data)
        except (OSError, ValueError):
            # Earlier releases tell only whether the image has ever been loaded.
            origin = Origin("registry") if (place / _PULLED).exists() else LOADED
        return Named(name, image_id, origin, named_ns)

    def _entries_of(self, image_id: str) -> list[Named]:
        names = (name for name, found in self.names().items() if found == image_id)
        return list(filter(None, map(self._entry, names)))

    def open(self, name: str) -> StoredImage | None:
        """Open the image that a name stands for. Close it."""
        return self.open_id(entry.image_id) if (entry := self.lookup(name)) else None

    def open_id(self, image_id: str) -> StoredImage | None:
        """Open an image, whether or not it still has a name. Close it."""
        with suppress(OSError):
            return StoredImage(self._place(image_id).resolve())
        return None

    def amend(self, entry: Named, origin: Origin | None) -> None:
        """Give an entry another origin, or remove it, unless it has changed. Raises BadImage."""
        if origin == entry.origin:
            return
        with refusing(), self._changing() as scratch:
            if self._entry(entry.name) != entry:
                return
            if origin:
                self._record(entry.name, entry.image_id, origin, scratch)
            else:
                self._unname(entry.name)

    def _record(self, name: str, image_id: str, origin: Origin, scratch: Path) -> None:
        (origins := self._place(image_id) / _ORIGINS).mkdir(exist_ok=True)
        (scratch / "origin").write_bytes(orjson.dumps(asdict(origin)))
        (scratch / "origin").replace(origins / self._link(name).name)

    def _unname(self, name: str) -> None:
        link = self._link(name)
        record = link.resolve() / _ORIGINS / link.name
        link.unlink()
        record.unlink(missing_ok=True)

    def _mark(self, image_id: str) -> None:
        """Let a full disk take an image only if none of its names was loaded."""
        mark = self._place(image_id) / _PULLED
        if any(each.origin.source == "load" for each in self._entries_of(image_id)):
            mark.unlink(missing_ok=True)
        elif mark.parent.exists() and not mark.exists():
            mark.touch()

    def _place(self, image_id: str) -> Path:
        return self.directory / "images" / image_id.removeprefix("sha256:")

    def spool(self) -> IO[bytes]:
        """Return a nameless file on the store's disk, since /tmp may be small."""
        make_private_directory(self.directory)
        return tempfile.TemporaryFile(dir=self.directory)

    def manifest_digests(self, name: str) -> set[str]:
        """Return the digests of the manifests and indexes that are known to resolve to an image."""
        if (image := self.open(name)) is None:
            return set()
        with closing(image):
            return {f"sha256:{each.name}" for each in image.root.parent.glob(f"{_MANIFESTS}/*")}

    def add(
        self,
        names: Sequence[str],
        config: bytes,
        layers: Sequence[Layer],
        *,
        origin: Origin = LOADED,
        manifest_digest: str = "",
        note: Callable[[int, int], None] = lambda layer, read_bytes: None,
    ) -> None:
        """Store an image under ``names``, reading only layers not yet stored. Raises BadImage.

        ``note`` is told the index of the layer that is being read, and how much of it has been.
        """
        place = self._place(image_id := f"sha256:{hashlib.sha256(config).hexdigest()}")
        # Lock by ID prefix: nodes fetch an image once, and a slow pull rarely blocks others.
        with refusing(), self._alone(place.name[:2]) as own, ExitStack() as held:
            try:
                held.callback(StoredImage(place).close)
            except OSError:
                if origin.source != "load":
                    self._make_room()
                _build(config, layers, own / "new", place.parent, note)
            with self._changing():
                if not place.exists():
                    (own / "new").rename(place)
                # The origin of an earlier release's name rests on the marker, which may change now.
                for each in self._entries_of(image_id):
                    self._record(each.name, image_id, each.origin, own)
                if manifest_digest:
                    (place / _MANIFESTS).mkdir(exist_ok=True)
                    (place / _MANIFESTS / manifest_digest.removeprefix("sha256:")).touch()
                for name in names:
                    self._record(name, image_id, origin, own)
                    (own / "link").symlink_to(f"../images/{place.name}")
                    (own / "link").replace(self._link(name))
                self._mark(image_id)

    def remove(self, name: str) -> list[str]:
        """Remove a name (untag), or all names of an ID. Returns the full names. Raises OSError.

        Only a name without a registry may mean Podman's spelling, if the store lacks the usual one.
        """
        with self._changing():
            known = self.names()
            if not (meant := _meant(name, known)):
                raise FileNotFoundError(errno.ENOENT, name)
            for each in meant:
                self._unname(each)
                self._mark(known[each])
        return meant

    def collect(self) -> None:
        """Remove the images that are neither named nor in use. Raises OSError."""
        if self._nameless():
            with self._alone("names") as scratch:
                self._collect(scratch)

    def _make_room(self) -> None:
        if _used_share(self.directory) < _FULL:
            return
        with self._alone("names") as scratch:
            now, marks = scratch.stat().st_mtime, self.directory.glob(f"images/*/{_PULLED}")
            for used_at, place in sorted((each.stat().st_mtime, each.parent) for each in marks):
                if now - used_at < _YOUNG_S or _used_share(scratch) <= _ROOMY:
                    break
                with suppress(OSError), _unused(place):
                    # Remove its names first, so it is still collected after a crash here.
                    for name, image in self.names().items():
                        if image == f"sha256:{place.name}":
                            self._unname(name)
                    remove_tree(place.rename(scratch / place.name))

    def _link(self, name: str) -> Path:
        return self.directory / "names" / quote(full_name(name), safe="")

    @contextmanager
    def _changing(self) -> Iterator[Path]:
        with self._alone("names") as scratch:
            try:
                yield scratch
            finally:
                self._collect(scratch)

    @contextmanager
    def _alone(self, name: str) -> Iterator[Path]:
        """Take the machine-wide lock ``name`` and yield an empty scratch directory."""
        scratch = self.directory / "scratch" / name
        for each in ("images", "names", "scratch"):
            make_private_directory(self.directory / each)
        with scratch.with_suffix(".lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            remove_tree(scratch)
            scratch.mkdir()
            try:
                yield scratch
            finally:
                remove_tree(scratch)

    def _nameless(self) -> list[Path]:
        named = set(self.names().values())
        return [e for e in self.directory.glob("images/*") if f"sha256:{e.name}" not in named]

    def _collect(self, scratch: Path) -> None:
        for place in self._nameless():
            with suppress(OSError), _unused(place):
                place.rename(scratch / place.name)


def _meant(text: str, known: Mapping[str, str]) -> list[str]:
    """Return the full names that ``text`` means among those ``known``, each with its ID."""
    is_full = text.startswith((f"{HUB}/", f"{HUB_ALIAS}/"))
    for name in (full_name(text), *spellings(text)[: 1 if is_full else None]):
        if name in known:
            return [name]
    if not re.fullmatch("(sha256:)?[0-9a-f]{12,64}", text):
        return []
    prefix = "sha256:" + text.removeprefix("sha256:")
    found = {name: image_id for name, image_id in known.items() if image_id.startswith(prefix)}
    return list(found) if len(set(found.values())) == 1 else []


@contextmanager
def _unused(place: Path) -> Iterator[None]:
    """Lock an image exclusively; raises OSError if it is in use."""
    with (place / "config.json").open() as held:
        fcntl.flock(held, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield


def _used_share(path: Path) -> float:
    usage = shutil.disk_usage(path)
    return 1 - usage.free / max(1, usage.total)


def _build(config: bytes, layers: Sequence[Layer], place: Path, images: Path, note: Meter) -> None:
    _program(config)
    digests = orjson.loads(config)["rootfs"].get("diff_ids") or ()
    if len(digests) != len(layers):
        raise BadImage(
            f"the image has {len(layers)} layers, but its configuration lists {len(digests)}"
        )
    (place / "root").mkdir(parents=True)
    (place / "root").chmod(0o755)
    left = Allowance()
    left.bytes = min(left.bytes, shutil.disk_usage(place).free // 3)
    left.files = min(left.files, left.bytes // _BLOCK_BYTES)
    for number, (layer, digest) in enumerate(zip(layers, digests, strict=True)):
        unpacked = place / "layers" / sha256_digest(digest).removeprefix("sha256:")
        if not unpacked.exists() and not _borrowed(images, unpacked):
            # Verify the layer's digest against the configuration before unpacking it.
            with (
                layer() as packed,
                inflating(packed) as source,
                tempfile.TemporaryFile(dir=place) as plain,
            ):
                found = _inflate(source, plain, left.bytes, packed, partial(note, number))
                if found != digest:
                    raise BadImage(f"layer digest mismatch: got {found}, expected {digest}")
                plain.seek(0)
                unpacked.mkdir(parents=True)
                unpack(plain, unpacked, left)
        lay(unpacked, place / "root", left)
    (place / "config.json").write_bytes(config)


def sha256_digest(text: str) -> str:
    """Return ``text`` if it is a valid SHA-256 digest; otherwise raise BadImage."""
    if not re.fullmatch("sha256:[0-9a-f]{64}", text):
        raise BadImage(f"{text[:80]!r} is not a SHA-256 digest")
    return text


def _borrowed(images: Path, layer: Path) -> bool:
    """Hard-link a layer's files from another image that has it; return whether that succeeded."""
    for found in images.glob(f"*/layers/{layer.name}"):
        with suppress(OSError), closing(StoredImage(found.parents[1])):
            shutil.copytree(found, layer, copy_function=_link)
            return True
        remove_tree(layer)
    return False


def _link(source: str, target: str) -> None:
    """Hard-link a file; raise OSError if it has too many links, so the layer is unpacked again."""
    if os.stat(source).st_nlink > _LINKS_MAX:
        raise OSError(errno.EMLINK, source)
    os.link(source, target)


@contextmanager
def inflating(packed: Any) -> Iterator[Any]:
    """Yield the content of a stream with ``peek`` that may be gzip or zstd. Raises BadImage."""
    if (magic := packed.peek(4)[:4]) and any(each.startswith(magic) for each in _ZSTD):
        try:
            zstd = import_module(
                "compression.zstd" if sys.version_info >= (3, 14) else "backports.zstd"
            )
        except ImportError:
            raise BadImage("its layers need an extra: pip install 'kube-actors[zstd]'") from None
        try:
            yield zstd.ZstdFile(packed)
        except zstd.ZstdError as error:
            raise BadImage(str(error)) from None
    else:
        yield gzip.GzipFile(fileobj=packed) if magic[:1] == b"\x1f" else packed


def _inflate(
    source: IO[bytes], plain: IO[bytes], most: int, packed: IO[bytes], note: Callable[[int], None]
) -> str:
    digest = hashlib.sha256()
    while piece := source.read(_PIECE):
        digest.update(piece)
        plain.write(piece)
        with suppress(OSError):  # Not every stream knows its position.
            note(packed.tell())
        if plain.tell() > most:
            limit = "the limit, or a third of the free space of the image store's disk"
            raise BadImage(f"a layer unpacks to more than {most} bytes, which is {limit}")
    return f"sha256:{digest.hexdigest()}"
