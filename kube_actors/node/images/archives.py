"""Loads images from the archives and directories that image builders such as Docker write."""

import bz2
import hashlib
import lzma
import os
import shutil
import tarfile
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from io import BufferedReader, BytesIO
from itertools import filterfalse
from pathlib import Path
from typing import IO, Any

import orjson

from kube_actors.api import names as spelling
from kube_actors.node.images.catalogue import full_name
from kube_actors.node.images.errors import BadImage, refusing
from kube_actors.node.images.layers import within
from kube_actors.node.images.manifests import candidates, digest_in, read_document, take
from kube_actors.node.images.platforms import ARCHITECTURE
from kube_actors.node.images.resolution import Origin
from kube_actors.node.images.store import LOADED, ImageStore
from kube_actors.node.images.unpacking import inflating

_NAMED_BY = ("io.containerd.image.name", "org.opencontainers.image.ref.name")
_DECOMPRESSORS: Mapping[bytes, Callable[[Any], Any]] = {b"BZh": bz2.open, b"\xfd7z": lzma.open}
_NO_IMAGE = (
    "the archive or directory has neither manifest.json nor index.json; create it with "
    "`docker save`, not `docker export`"
)
_Json = Mapping[str, Any]


def load(store: ImageStore, source: Path | IO[bytes], name: str = "") -> list[str]:
    """Load images from an OCI layout or a ``docker save`` archive: a directory, file or pipe.

    Returns their names; ``name`` overrides the names in the file. Raises BadImage.
    """
    with refusing(), ExitStack() as stack:
        if isinstance(source, Path) and source.is_dir():
            root = source
            parts = _Parts(lambda p: within(root, p).exists(), lambda p: within(root, p).open("rb"))
            return _load(store, parts, name, LOADED)
        stream: Any = stack.enter_context(source.open("rb")) if isinstance(source, Path) else source
        stream = stream if hasattr(stream, "peek") else BufferedReader(stream)
        if not (magic := stream.peek(3)[:3]):
            raise BadImage("the archive is empty; check that `docker save` succeeded")
        decompress = _DECOMPRESSORS.get(magic)
        plain = stack.enter_context(decompress(stream) if decompress else inflating(stream))
        if plain is not stream or not stream.seekable():
            # The archive's files are not read in the order in which they are stored.
            try:
                shutil.copyfileobj(plain, plain := stack.enter_context(store.spool()))
            except lzma.LZMAError as error:
                raise BadImage(f"the xz archive is damaged ({error}); create it again") from None
            plain.seek(0)
        return load_tar(store, plain, name)


def load_tar(
    store: ImageStore,
    file: IO[bytes],
    name: str,
    origin: Origin = LOADED,
    unpacked: Callable[[int], None] = lambda read_bytes: None,
) -> list[str]:
    """Load images from an uncompressed archive.

    ``unpacked`` is called with the number of layer bytes that have been read.
    """
    try:
        archive = tarfile.open(fileobj=file, mode="r:")  # noqa: SIM115
    except tarfile.ReadError:
        raise BadImage(
            "the data is not a tar archive; create the archive with `docker save`"
        ) from None
    with archive:
        members = {os.path.normpath(each.name).lstrip("/"): each for each in archive}
        parts = _Parts(members.__contains__, lambda path: archive.extractfile(members[path]))
        return _load(store, parts, name, origin, unpacked)


class _Parts:
    """The files of an archive or a directory."""

    def __init__(self, has: Callable[[str], bool], open_file: Callable[[str], Any]) -> None:
        self.has, self._open = has, open_file

    def fetch(self, _: str, reference: str) -> Any:
        """Open a file by its name, or by its digest under any of the names that builders use."""
        hexadecimal = reference.removeprefix("sha256:")
        for path in (os.path.normpath(reference), f"blobs/sha256/{hexadecimal}", hexadecimal):
            if self.has(path):
                return self._open(path)
        raise BadImage(
            f"the image archive lacks {reference[:200]}; remove the image from its engine under "
            "all its names, and then build or pull it again"
        )

    def read(self, name: str) -> bytes:
        return read_document(self.fetch, "", name)


def _load(
    store: ImageStore,
    parts: _Parts,
    name: str,
    origin: Origin,
    unpacked: Callable[[int], None] = lambda read_bytes: None,
) -> list[str]:
    add = partial(take, store, origin=origin, meter=lambda done, total: unpacked(done))
    read_by_layer: dict[int, int] = {}

    def note(layer: int, read_bytes: int) -> None:
        read_by_layer[layer] = read_bytes
        unpacked(sum(read_by_layer.values()))

    listing = orjson.loads(parts.read("manifest.json")) if parts.has("manifest.json") else None
    if isinstance(listing, dict):  # The directories of Skopeo and Podman have one manifest.
        document = parts.read("manifest.json")
        digest = f"sha256:{hashlib.sha256(document).hexdigest()}"

        def fetch(kind: str, reference: str) -> Any:
            return BytesIO(document) if reference == digest else parts.fetch(kind, reference)

        add(names := _names([name] if name else ()), digest, fetch)
        return names
    is_named = name or all(each.get("RepoTags") for each in listing or ())
    if listing and (is_named or not parts.has("index.json")):
        if name and len({each["Config"] for each in listing}) > 1:
            raise BadImage(
                "the archive has several images, but --name names only one; save a single image"
            )
        loaded = []
        for each in listing:
            loaded += (names := _names([name] if name else each.get("RepoTags") or ()))
            layers = [partial(parts.fetch, "", layer) for layer in each["Layers"]]
            config = parts.read(each["Config"])
            store.add(names, config, layers, origin=origin, note=note)
        return loaded
    if not parts.has("index.json"):
        raise BadImage(_NO_IMAGE)
    by_name = _index_entries(orjson.loads(parts.read("index.json"))["manifests"], name)
    for found, entries in by_name.items():
        # Entries with the same name are either platforms, or versions with the newest last.
        suitable = candidates(entries[::-1]) if len(entries) > 1 else entries
        if not suitable:
            raise BadImage(
                f"{found} has no image for this machine; build it for linux/{ARCHITECTURE}"
            )
        add([found], digest_in(suitable[0]), parts.fetch)
    return list(by_name)


def _index_entries(entries: Sequence[_Json], name: str) -> dict[str, list[_Json]]:
    by_name: dict[str, list[_Json]] = {}
    for each in entries:
        annotations = each.get("annotations", {})
        # Ignore a bare tag: it has no meaning outside its layout.
        references = [n for n in map(annotations.get, _NAMED_BY) if n and ":" in n]
        is_attestation = (each.get("platform") or {}).get("os") == "unknown"
        if not (is_attestation or "io.containerd.manifest.subject" in annotations):
            by_name.setdefault(_names([name] if name else references[:1])[0], []).append(each)
    return by_name


def _names(given: Sequence[str]) -> list[str]:
    if not given:
        raise BadImage(
            "the image has no name that a pod could refer to; name it, as in --name app:1"
        )
    for wrong in filterfalse(spelling.is_image, given):
        raise BadImage(
            f"{wrong[:200]!r} is not a valid image reference; write it as in --name app:1"
        )
    return list(map(full_name, given))
