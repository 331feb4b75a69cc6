"""Declarative changes: manifests are applied on the server, by the manager ``kube-actors``.

The server merges each object into what is there, knows which fields this manager stated before, and
takes out what it no longer states. Fields that it does not know are refused, not dropped.
"""

from collections.abc import Iterable, Sequence
from pathlib import Path

from kube_actors.api import Object
from kube_actors.api.manifest import dump_json, parse_manifest
from kube_actors.client.verbs import Verbs

MANAGER = "kube-actors"
_SUFFIXES = (".yaml", ".yml", ".json")


def _read(path: Path) -> list[Object]:
    if path.is_dir():
        files = sorted(each for each in path.iterdir() if each.suffix in _SUFFIXES)
        return [obj for file in files for obj in _read(file)]
    return parse_manifest(path.read_bytes())


def objects_of(manifest: Object | Sequence[Object] | str | Path) -> list[Object]:
    """Give the objects of a manifest; raises ``MalformedManifest``, ``OSError`` or TypeError."""
    if isinstance(manifest, Path):
        return _read(manifest)
    if isinstance(manifest, str):
        # No object can be written without a colon.
        is_path = "\n" not in manifest and (manifest.endswith(_SUFFIXES) or ":" not in manifest)
        return _read(Path(manifest)) if manifest and is_path else parse_manifest(manifest)
    if isinstance(manifest, dict):
        try:
            return parse_manifest(dump_json(manifest))
        except TypeError as error:
            raise TypeError(f"a manifest holds what JSON can say: {error}") from None
    if not isinstance(manifest, Iterable) or isinstance(manifest, memoryview | bytes):
        raise TypeError(
            f"a manifest is an object, several, YAML or JSON text, or a path, not {manifest!r}"
        )
    return [obj for each in manifest for obj in objects_of(each)]


async def apply_all(
    client: Verbs,
    manifest: Object | Sequence[Object] | str | Path,
    namespace: str | None,
    *,
    force: bool,
) -> list[Object]:
    """Apply in order; the first failure ends it, and what was applied stays."""
    return [await _apply(client, obj, namespace, force) for obj in objects_of(manifest)]


async def _apply(client: Verbs, obj: Object, namespace: str | None, force: bool) -> Object:
    kind = await client.kind_of(obj)
    metadata = dict(obj.get("metadata") or {})
    place = None
    if kind.namespaced:
        place = metadata["namespace"] = metadata.get("namespace") or namespace or client.namespace
    wanted = {**obj, "metadata": metadata}
    name = metadata.get("name", "")
    if not name:
        return await client.create(wanted, validation="Strict")
    return await client.patch(kind, name, wanted, place, type="apply", manager=MANAGER, force=force)
