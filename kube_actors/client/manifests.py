"""Reads a manifest in any form: dicts, instances of resource classes, YAML or JSON, and paths."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import orjson

from kube_actors.actor.loop import run_in_thread_or_inline, work_takes_time
from kube_actors.api import Object
from kube_actors.api.manifest import (
    MANIFEST_SUFFIXES,
    ManifestObject,
    dump_json,
    flatten_manifest,
    load_manifest,
    malformed,
    parse_manifest,
)
from kube_actors.api.resource_classes import (
    Model,
    is_model,
    is_official,
    is_resource,
    to_object,
    without_models,
)
from kube_actors.serialization import has_suffix, read_text

Manifest = Object | Model | ManifestObject | str | Path
Manifests = Manifest | Iterable[Manifest | Iterable[Any]]


def objects_of(manifest: Object | Sequence[Object] | str | Path) -> list[Object]:
    """Return the objects of a manifest; raises ``MalformedManifest``, ``OSError`` or TypeError.

    Files and strings without any object are malformed; an empty sequence is not.
    """
    return [each.value for each in read_manifest(manifest)]


def read_manifest(manifest: Any) -> list[ManifestObject]:
    """Parse a manifest into its objects, each with the file and line that it came from.

    The manifest may be objects, YAML or JSON text, or paths. The result can be passed to ``apply``.
    """
    parts = list(_parts(manifest))
    objects = [each for part in parts for each in _read(part)]
    if not objects and any(isinstance(part, str | Path) for part in parts):
        names = ", ".join(str(part) for part in parts if isinstance(part, Path))
        raise malformed(f"{names or 'the manifest'}: no objects to apply")
    return objects


def _parts(manifest: Any) -> Iterator[Manifest]:
    if isinstance(manifest, str):
        # No object can be written without a colon.
        is_name = has_suffix(manifest, MANIFEST_SUFFIXES) or ":" not in manifest
        yield Path(manifest) if manifest and "\n" not in manifest and is_name else manifest
    elif isinstance(manifest, Path | ManifestObject) or _is_instance(manifest):
        yield manifest
    elif isinstance(manifest, Mapping):
        yield dict(manifest)
    elif isinstance(manifest, Iterable) and not (
        isinstance(manifest, memoryview | bytes) or is_model(type(manifest))
    ):
        for each in manifest:
            yield from _parts(each)
    else:
        raise TypeError(
            "a manifest must be an object, a list of objects, YAML or JSON text, or a path, not "
            f"{manifest!r}"
        )


def _read(part: Manifest) -> list[ManifestObject]:
    if isinstance(part, ManifestObject):
        return [part]
    if isinstance(part, Path):
        return load_manifest(part)
    if isinstance(part, str):
        return [each for obj in parse_manifest(part) for each in flatten_manifest(obj)]
    data = part if isinstance(part, dict) else to_object(part)
    objects = flatten_manifest(orjson.loads(json_of(data, "a manifest")))
    if data is not part and len(objects) == 1 and objects[0].value["kind"] == data["kind"]:
        objects[0].instance = part
    return objects


def json_of(value: Any, noun: str) -> bytes:
    """Serialize data that may contain models of the official client. Raises TypeError."""
    try:
        try:
            return dump_json(value)
        except TypeError:
            return dump_json(without_models(value))
    except TypeError as error:
        raise TypeError(f"{noun} must be JSON-serializable: {error}") from None


async def load(manifest: Any) -> list[ManifestObject]:
    """Call ``read_manifest``, in a thread where PyYAML or a long file would hold the event loop."""
    if isinstance(manifest, str | Path) and work_takes_time():
        return await run_in_thread_or_inline(partial(read_manifest, manifest))
    return read_manifest(manifest)


async def one_object(manifest: Any) -> Any:
    """Return the data of a manifest that has one object. A plain dict is not copied."""
    if isinstance(manifest, dict):
        has_model = type(manifest.get("metadata", manifest)) is not dict
        return without_models(manifest) if has_model else manifest
    if _is_instance(manifest):
        return to_object(manifest)
    objects = await load(manifest)
    if len(objects) != 1:
        raise ValueError(f"the manifest has {len(objects)} objects: pass one, or use apply")
    return objects[0].value


async def patch_data(patch: Any) -> Any:
    """Return the data of a patch. Unlike a manifest, it may be a list, and need not name a kind."""
    if type(patch) is dict or type(patch) is list:
        return patch
    if isinstance(patch, str | Path):
        from kube_actors.api.manifest import decode_yaml

        is_file = isinstance(patch, Path) or (
            ":" not in patch and has_suffix(patch, MANIFEST_SUFFIXES)
        )
        return decode_yaml(read_text(Path(patch)) if is_file else str(patch)).value
    return to_object(patch) if is_resource(patch) else without_models(patch)


def _is_instance(value: object) -> bool:
    return is_resource(value) or is_official(type(value))
