"""Applies suggested fixes, given as patches, to the user's manifests. Pure."""

from collections.abc import Iterable, Sequence

from kube_actors.api import BUILTIN, Object
from kube_actors.api.patches import strategic_merge_patch
from kube_actors.chaos.plan.application import name_of


def patched(manifests: Iterable[Object], patches: Sequence[Object], namespace: str) -> list[Object]:
    """Return the manifests with the patches applied. ``namespace`` is the default namespace."""
    found = []
    for obj in manifests:
        metadata = obj.get("metadata", {})
        name = (
            f"{obj['kind'].lower()}/{metadata.get('namespace') or namespace}/{metadata.get('name')}"
        )
        for patch in (patch for patch in patches if name_of(patch) == name):
            kind = BUILTIN.of(patch)
            obj = strategic_merge_patch(dict(obj), {"spec": patch["spec"]}, kind)
        found.append(obj)
    return found
