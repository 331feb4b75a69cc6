"""Finds a sample of the operator's custom resource: a manifest, or a code block of the docs."""

import json
import re
from collections.abc import Iterator, Sequence
from itertools import islice
from pathlib import Path
from textwrap import dedent

from kube_actors.api import Object
from kube_actors.operators.definition import has_custom_group
from kube_actors.operators.deployment import defined_kinds
from kube_actors.operators.discovery.repository import Choice, Repository, objects_in
from kube_actors.operators.scenarios import required_of

_FILES_MAX, _CHARACTERS_MAX = 200, 100_000
_OTHER_KINDS_MAX = 3
_BLOCKS = {
    ".md": re.compile(r"^ *```[^\n]*\n(.*?)^ *```", re.DOTALL | re.MULTILINE),
    ".rst": re.compile(r"::[ a-z]*\n(?: +:.*\n)*\n(( +)\S.*\n?(?:\2.*\n?|\n)*)"),
}
_SECONDARY = re.compile(r"Backup|Restore|Snapshot|Schedule|Autoscaler|Config(uration)?$")
_UNSUITABLE = re.compile(r"invalid|bad|broken|fail|assert|patch|template")


def find_sample(
    repository: Repository, definitions: Sequence[Object], namespace: str
) -> Choice | None:
    """Choose the simplest sample of the main kind, or else make one from its schema.

    Without CRDs, the operator is taken to install those whose groups its source names. The sample
    is moved to ``namespace``, unless that is "".
    """
    served = {pair: crd for crd in definitions for pair in defined_kinds(crd)}
    sources = [] if served else [*repository.sources(".py"), *repository.sources(".go")]

    def is_own(obj: Object) -> bool:
        if not has_custom_group(obj) or obj["kind"].endswith("KopfPeering"):
            return False
        group = obj["apiVersion"].partition("/")[0]
        mentions_group = (group in repository.text(path) for path in sources)
        return (obj["apiVersion"], obj["kind"]) in served or any(mentions_group)

    ranked = []
    kinds = "|".join(re.escape(str(kind)) for _, kind in served) or r"\w+"
    for path, objects in _candidates(repository, kinds):
        if not (custom_objects := list(filter(is_own, objects))):
            continue
        usable = [obj for obj in objects if obj in custom_objects or not has_custom_group(obj)]
        if any(obj["kind"] == "CustomResourceDefinition" for obj in objects):
            usable = custom_objects
        usable = [_in_namespace(obj, namespace) for obj in usable]
        is_whole = usable == objects and path.suffix not in _BLOCKS
        value = path.as_posix() if is_whole else " ".join(map(json.dumps, usable))
        reason = f"a sample of {custom_objects[0]['kind']}" + (
            "" if is_whole else f", from {path.as_posix()}"
        )
        choice = Choice("example", value, reason)
        ranked.append(
            (_rank(path, custom_objects[0]), choice, custom_objects[0]["kind"], path.as_posix())
        )
    if not ranked:
        for (version, kind), crd in served.items():
            generated = _in_namespace(_from_schema(version, kind, crd), namespace)
            reason = "no sample was found, so this is made up"
            choice = Choice("example", json.dumps(generated), reason)
            ranked.append((_rank(Path(), generated), choice, kind, "no sample"))
    if not ranked:
        return None
    source_by_kind: dict[str, str] = {}
    for _, _, kind, source in sorted(ranked):
        source_by_kind.setdefault(kind, f"{kind} ({source})")
    best = min(ranked)[1]
    others = ", ".join(islice(source_by_kind.values(), 1, 1 + _OTHER_KINDS_MAX))
    return best._replace(reason=f"{best.reason}; test separately: {others}") if others else best


def _in_namespace(obj: Object, namespace: str) -> Object:
    if not namespace or obj["kind"] == "Namespace":
        return obj
    return obj | {"metadata": obj["metadata"] | {"namespace": namespace}}


def _from_schema(api_version: str, kind: str, crd: Object) -> Object:
    """Make up a minimal custom resource from the fields that its CRD requires."""
    versions = {version["name"]: version for version in crd["spec"]["versions"]}
    version = versions[api_version.rpartition("/")[2]]
    schema = (version.get("schema") or {}).get("openAPIV3Schema") or {}
    body = required_of(schema)
    if spec := (schema.get("properties") or {}).get("spec"):
        # Schemas often fail to require the image, without which no pod can be created.
        image = {"image"}.intersection(spec.get("properties") or ())
        body["spec"] = required_of(spec | {"required": [*(spec.get("required") or ()), *image]})
    head = {"apiVersion": api_version, "kind": kind, "metadata": {"name": "sample"}}
    return head | body | head  # The head's keys come first, and its values win.


def _candidates(repository: Repository, kinds: str) -> Iterator[tuple[Path, list[Object]]]:
    """Yield the path and objects of each manifest or docs code block with one of ``kinds``.

    ``kinds`` is a regular expression. Large manifests are skipped.
    """

    def is_small(path: Path) -> bool:
        return len(repository.text(path)) < _CHARACTERS_MAX

    for path in islice(repository.manifests(kinds, is_small), _FILES_MAX):
        yield path, repository.objects(path)
    for path in repository.named(r".+\.(md|rst)"):
        for block in _BLOCKS[path.suffix].finditer(repository.text(path)):
            if re.search(rf"kind: *({kinds})\b", block[1]):
                yield path, objects_in(dedent(block[1]))


def _rank(path: Path, obj: Object) -> tuple[int, ...]:
    """Return a sort key that puts the most suitable sample first."""
    path_text = path.as_posix().lower()
    return (
        bool(_UNSUITABLE.search(path_text)),
        not any(
            value for key, value in obj.items() if key not in ("apiVersion", "kind", "metadata")
        ),
        bool(_SECONDARY.search(obj["kind"])),
        path.suffix in _BLOCKS,
        not re.search(r"example|sample|\bcr\b|readme", path_text),
        not re.search(r"simple|minim|basic|quick", path_text),
        not obj["kind"].endswith("Cluster"),
        len(obj["kind"]),
        len(path.parts),
        len(repr(obj)),
    )
