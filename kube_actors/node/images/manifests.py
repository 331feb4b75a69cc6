"""From an image's index or manifest to its parts, each as its digest says; and images in files."""

import hashlib
import platform
import tarfile
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack
from functools import partial
from itertools import filterfalse
from pathlib import Path
from typing import IO, Any

import orjson

from kube_actors.api import names as spelling
from kube_actors.node.images.catalogue import full_name
from kube_actors.node.images.layers import BadImage, within
from kube_actors.node.images.store import ImageStore, refusing, sha256_digest

Fetch = Callable[[str, str], AbstractContextManager[IO[bytes]]]
"""Opens one of the ``manifests`` or ``blobs`` by its digest or tag."""
ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
_DOCUMENT_BYTES_MAX = 4 << 20
_NAMED_BY = ("io.containerd.image.name", "org.opencontainers.image.ref.name")


def take(
    store: ImageStore, names: Sequence[str], reference: str, fetch: Fetch, *, pulled: bool = False
) -> None:
    """Store the image for this machine that a tag or digest leads to."""
    manifest = orjson.loads(_document(fetch, "manifests", reference))
    if "manifests" in manifest:
        for each in manifest["manifests"]:
            wanted = {"os": "linux", "architecture": ARCHITECTURE}
            if wanted.items() <= each.get("platform", wanted).items():
                return take(store, names, _digest(each), fetch, pulled=pulled)
        raise BadImage(f"it has nothing for linux/{ARCHITECTURE}")
    layers = [partial(fetch, "blobs", _digest(each)) for each in manifest["layers"]]
    config = _document(fetch, "blobs", _digest(manifest["config"]))
    return store.add(names, config, layers, pulled=pulled)


def load(store: ImageStore, path: Path, name: str = "") -> list[str]:
    """Store what an OCI layout has, an archive of one, or one of ``docker save``; return the names.

    ``name`` is in place of those that it brings. Raises BadImage.
    """
    with refusing(), ExitStack() as stack:
        archive = None if path.is_dir() else stack.enter_context(tarfile.open(path))
        members = {each.name.removeprefix("./"): each for each in archive or ()}

        def part(_: str, reference: str) -> Any:
            inside = reference.replace("sha256:", "blobs/sha256/")
            return (
                archive.extractfile(members[inside]) if archive else within(path, inside).open("rb")
            )

        loaded = []
        if "manifest.json" in members:
            for each in orjson.loads(_document(part, "", "manifest.json")):
                loaded += (names := _names([name] if name else each.get("RepoTags") or ()))
                layers = [partial(part, "", layer) for layer in each["Layers"]]
                store.add(names, _document(part, "", each["Config"]), layers)
            return loaded
        for each in orjson.loads(_document(part, "", "index.json"))["manifests"]:
            # A bare tag names nothing outside of its layout.
            said = [n for n in map(each.get("annotations", {}).get, _NAMED_BY) if n and ":" in n]
            loaded += (names := _names([name] if name else said[:1]))
            take(store, names, _digest(each), part)
        return loaded


def _names(given: Sequence[str]) -> list[str]:
    if not given:
        raise BadImage("it has no name that a pod could say: give it one, as in --name app:1")
    for wrong in filterfalse(spelling.is_image, given):
        raise BadImage(f"{wrong[:200]!r} is no name that a pod could say, as --name app:1 is")
    return list(map(full_name, given))


def _digest(descriptor: Mapping[str, str]) -> str:
    return sha256_digest(descriptor["digest"])


def _document(fetch: Fetch, kind: str, reference: str) -> bytes:
    with fetch(kind, reference) as source:
        data = source.read(_DOCUMENT_BYTES_MAX)
    found = f"sha256:{hashlib.sha256(data).hexdigest()}"
    if ":" in reference and found != reference:
        raise BadImage(f"what should be {reference} is {found}")
    return data
