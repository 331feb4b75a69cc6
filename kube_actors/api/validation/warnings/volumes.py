"""Warnings for a pod's volumes: overlapping file paths."""

from collections.abc import Iterator

from kube_actors.api.causes import Tree, quote
from kube_actors.api.validation.warnings import storage

_NOUNS = {
    "configMap": "ConfigMap",
    "secret": "Secret",
    "downwardAPI": "DownwardAPI",
    "serviceAccountToken": "ServiceAccountToken",
    "clusterTrustBundle": "ClusterTrustBundle",
}
_COMPARED_MAX = 64
"""The most files that are compared with each other; keeps the work linear."""


def volume(tree: Tree, path: str) -> Iterator[str]:
    """Yield the warnings for one volume of a pod.

    They cover overlapping file paths, projected volumes with an empty source, and fractional byte
    quantities in a claim template.
    """
    name = quote(tree["name"])
    if template := (tree.get("ephemeral") or {}).get("volumeClaimTemplate"):
        yield from storage.claim_spec(
            template["spec"], f"{path}.ephemeral.volumeClaimTemplate.spec"
        )
    for (one, source), (other, _) in _overlaps(list(_files(tree))):
        yield f"volume {name} ({source}): overlapping paths: {quote(one)} with {quote(other)}"
    sources = (tree.get("projected") or {}).get("sources") or ()
    if {} in sources:
        yield f"volume {name} (Projected) has no sources provided"
    for pair in _overlaps([file for source in sources for file in _files(source)]):
        both = " with ".join(f"{quote(file)} ({source})" for file, source in pair)
        yield f"volume {name} (Projected): overlapping paths: {both}"


def _files(holder: Tree) -> Iterator[tuple[str, str]]:
    """Yield (file path, source description) for each file of a volume or projection."""
    for key, source in holder.items():
        if key in _NOUNS:
            name = source.get("name") or source.get("secretName")
            description = f"{_NOUNS[key]} {quote(name)}" if name else _NOUNS[key]
            for item in (source,) if "path" in source else source.get("items") or ():
                yield item["path"].rstrip("/"), description


def _overlaps(files: list[tuple[str, str]]) -> Iterator[tuple[tuple[str, str], ...]]:
    for index, later in enumerate(files[:_COMPARED_MAX]):
        for earlier in files[:index]:
            short, long = sorted((earlier[0], later[0]), key=len)
            if long == short or long.startswith(f"{short}/"):
                yield later, earlier
