"""Manifest loading: flattens JSON or YAML documents, Lists included, into one list of objects.

Every object must specify ``apiVersion`` and ``kind``; the items of a typed list such as ``PodList``
inherit both from the list, as in API responses. As in kubectl, the last duplicate key wins.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from kube_actors.api.causes import shortened
from kube_actors.api.manifest.json_text import malformed
from kube_actors.serialization import (
    Document,
    InputError,
    list_files,
    parse_documents,
    read_documents,
    shown,
)

Object = dict[str, Any]
MANIFEST_SUFFIXES = (".yaml", ".yml", ".json")


class ManifestObject:
    """An object from a manifest, with its source location."""

    instance: object = None
    """The instance of a resource class that the object was made from, if any."""

    def __init__(self, value: Object, document: Document, keys: tuple[str | int, ...]) -> None:
        self.value, self._document, self._keys = value, document, keys

    def location(self) -> str:
        """Return ``FILE, line N``, or an empty string if the manifest is not a file."""
        source = self._document.source
        return source and f"{source}, line {self._document.line_of(*self._keys)}"


def _flatten(
    value: Any, document: Document, number: int, keys: tuple[str | int, ...] = ()
) -> Iterator[ManifestObject]:
    def error(problem: str, *below: str) -> InputError:
        return document.error(f"document {number}: {problem}", *keys, *below)

    if not isinstance(value, dict):
        found = "a list" if isinstance(value, list) else shortened(repr(value), 60)
        raise error(f"expected an object, found {found}")
    kind, version = value.get("kind"), value.get("apiVersion")
    if not isinstance(kind, str) or not kind:
        raise error("Object 'kind' is missing")
    if not isinstance(version, str) or not version:
        raise error("Object 'apiVersion' is missing")
    if not isinstance(metadata := value.get("metadata") or {}, dict):
        raise error(f"metadata: expected an object, found {shown(metadata)}", "metadata")
    for field in ("name", "namespace"):
        if not isinstance(name := metadata.get(field), str | None):
            problem = f"metadata.{field}: expected a string, found {shown(name)}; put it in quotes"
            raise error(problem, "metadata", field)
    if not kind.endswith("List") or not isinstance(value.get("items"), list):
        yield ManifestObject(value, document, keys)
        return
    for index, item in enumerate(value["items"]):
        if isinstance(item, dict) and kind != "List":
            item = {"apiVersion": version, "kind": kind.removesuffix("List"), **item}
        yield from _flatten(item, document, number, (*keys, "items", index))


def _objects(documents: list[Document]) -> list[ManifestObject]:
    return [
        each
        for number, document in enumerate(documents, start=1)
        if document.value is not None
        for each in _flatten(document.value, document, number)
    ]


@contextmanager
def _as_malformed() -> Iterator[None]:
    try:
        yield
    except InputError as error:
        if isinstance(error.__cause__, OSError):
            raise error.__cause__ from None
        raise malformed(str(error), error.line, error.column) from None


def load_manifest(path: Path) -> list[ManifestObject]:
    """Load the objects of a file, or of a directory's manifest files sorted by name.

    Raises ``OSError``, and ``MalformedManifest`` naming the file and the line.
    """
    with _as_malformed():
        files = list_files(path, MANIFEST_SUFFIXES)
        return [o for f in files for o in _objects(read_documents(f, allow_duplicates=True))]


def flatten_manifest(value: Any) -> list[ManifestObject]:
    """Return the objects of an already parsed document; raises ``MalformedManifest``."""
    with _as_malformed():
        return _objects([Document(value, "", 0, "")])


def parse_manifest(text: str | bytes) -> list[Object]:
    """Return the objects of all documents in order; raises ``MalformedManifest``."""
    with _as_malformed():
        return [each.value for each in _objects(parse_documents(text, allow_duplicates=True))]
