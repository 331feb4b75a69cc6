"""Resolves OCI indexes and manifests, verifying digests."""

import hashlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from functools import partial
from typing import IO, Any

import orjson

from kube_actors.node.images.errors import FETCH_AGAIN, BadImage
from kube_actors.node.images.platforms import ARCHITECTURE, rank
from kube_actors.node.images.progress import Meter
from kube_actors.node.images.resolution import Origin
from kube_actors.node.images.store import ImageStore
from kube_actors.node.images.unpacking import sha256_digest

Fetch = Callable[[str, str], AbstractContextManager[IO[bytes]]]
"""A function that opens a manifest or blob, given ``manifests`` or ``blobs`` and a reference."""
MEDIA_TYPES = (
    "application/vnd.oci.image.index.v1+json",
    "application/vnd.oci.image.manifest.v1+json",
    "application/vnd.docker.distribution.manifest.list.v2+json",
    "application/vnd.docker.distribution.manifest.v2+json",
)
_CONFIG_TYPES = (
    "application/vnd.oci.image.config.v1+json",
    "application/vnd.docker.container.image.v1+json",
    "application/octet-stream",
)
_LAYER_TYPES = ("application/vnd.oci.image.layer.", "application/vnd.docker.image.rootfs.")
_DOCUMENT_BYTES_MAX = 4 << 20
_MANIFESTS_MAX = 32
"""The maximum number of manifests and nested indexes read to find one image."""
_Json = Mapping[str, Any]


def take(
    store: ImageStore,
    names: Sequence[str],
    reference: str,
    fetch: Fetch,
    *,
    origin: Origin,
    meter: Meter | None = None,
) -> None:
    """Fetch the image that a tag or digest refers to, and add it to ``store`` under ``names``.

    From a multi-platform index, the image for this machine is chosen. ``fetch`` is a function that
    opens a manifest or blob.
    """
    document = read_document(fetch, "manifests", reference)
    manifest = orjson.loads(document)
    if "manifests" in manifest:
        manifest = _choose(manifest["manifests"], fetch)
    if manifest.get("schemaVersion") == 1:
        raise BadImage("Docker schema 1 is not supported: push the image again with a current tool")
    if not _is_image(manifest):
        raise BadImage(
            f"the name refers to an artifact of type {manifest['config']['mediaType']}, "
            "not to a container image; check the name"
        )
    layers = [partial(fetch, "blobs", digest_in(each)) for each in _layers(manifest)]
    config = read_document(fetch, "blobs", digest_in(manifest["config"]))
    sizes = [each.get("size") or 0 for each in _layers(manifest)]

    def note(layer: int, read_bytes: int) -> None:
        if meter:
            meter(sum(sizes[:layer]) + min(read_bytes, sizes[layer]), sum(sizes))

    store.add(names, config, layers, origin=origin, manifest_digest=_digest_of(document), note=note)


def _choose(descriptors: Sequence[_Json], fetch: Fetch) -> _Json:
    """Return the manifest that suits this machine best, looking into nested indexes."""
    pending = candidates(descriptors)
    for _ in range(_MANIFESTS_MAX):
        if not pending:
            break
        descriptor = pending.pop(0)
        manifest: _Json = orjson.loads(read_document(fetch, "manifests", digest_in(descriptor)))
        if "manifests" in manifest:
            pending[:0] = candidates(manifest["manifests"])
        elif _is_image(manifest) and (descriptor.get("platform") or _is_runnable(manifest, fetch)):
            return manifest
    offered = (each["platform"] for each in descriptors if each.get("platform"))
    names = ("/".join(filter(None, map(e.get, ("os", "architecture", "variant")))) for e in offered)
    listed = ", ".join(sorted(set(names) - {"unknown/unknown"}))[:500]
    raise BadImage(
        f"no image is available for linux/{ARCHITECTURE}{listed and f', only {listed}'}; "
        f"build the image with --platform linux/{ARCHITECTURE}"
    )


def candidates(descriptors: Sequence[_Json]) -> list[_Json]:
    """Sort the descriptors that may suit this machine; entries without a platform come last."""
    known = [each for each in descriptors if each.get("mediaType") in (None, *MEDIA_TYPES)]
    ranked = [each for each in known if each.get("platform") and rank(each["platform"]) is not None]
    ranked.sort(key=lambda each: rank(each["platform"]) or 0)
    return ranked + [each for each in known if not each.get("platform")]


def _is_image(manifest: _Json) -> bool:
    return manifest["config"].get("mediaType") in (None, *_CONFIG_TYPES)


def _is_runnable(manifest: _Json, fetch: Fetch) -> bool:
    return (
        rank(orjson.loads(read_document(fetch, "blobs", digest_in(manifest["config"])))) is not None
    )


def _layers(manifest: _Json) -> Iterator[_Json]:
    """Yield the file system layers; a manifest may list other blobs among them."""
    for each in manifest["layers"] or ():
        media_type = each.get("mediaType") or _LAYER_TYPES[0]
        if media_type.endswith("+encrypted"):
            raise BadImage("the image's layers are encrypted; push the image without encryption")
        if media_type.startswith(_LAYER_TYPES):
            yield each


def digest_in(descriptor: Mapping[str, str]) -> str:
    """Return a descriptor's digest. Raises BadImage."""
    return sha256_digest(descriptor["digest"])


def _digest_of(data: bytes) -> str:
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def read_document(fetch: Fetch, kind: str, reference: str) -> bytes:
    """Read a manifest or a configuration, and verify its digest if known. Raises BadImage."""
    with fetch(kind, reference) as source:
        data = source.read(_DOCUMENT_BYTES_MAX + 1)
    if len(data) > _DOCUMENT_BYTES_MAX:
        raise BadImage(
            f"the manifest or configuration {reference} has over {_DOCUMENT_BYTES_MAX} bytes; "
            "check that the name refers to a container image"
        )
    found = _digest_of(data)
    if ":" in reference and found != reference:
        raise BadImage(
            f"a manifest or configuration is damaged: expected {reference}, got {found}; "
            f"{FETCH_AGAIN}"
        )
    return data
