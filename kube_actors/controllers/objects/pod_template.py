"""Pod template hashing, and creation of pods from templates.

Two templates are equal if their digests are. The digest covers the normalized template, so it stays
the same for a template stored by an earlier release. It ignores nulls, empty fields and the
``pod-template-hash`` label.
"""

from collections.abc import Mapping
from typing import Any

import orjson

from kube_actors.api import BUILTIN, Object, remembered
from kube_actors.api.strategy import normalized
from kube_actors.controllers.loop import Reference
from kube_actors.controllers.objects.naming import safe_suffix

POD_TEMPLATE_HASH = "pod-template-hash"


def _bare(value: Any) -> Any:
    if isinstance(value, dict):
        pairs = ((key, _bare(member)) for key, member in value.items())
        return {key: member for key, member in pairs if member not in (None, {}, [], "")}
    if isinstance(value, list):
        return [_bare(member) for member in value]
    return value


def template_digest(template: Mapping[str, Any]) -> str:
    """Return the hash of a normalized pod template."""
    return _digest(orjson.dumps(template))


@remembered(256)
def _digest(template: bytes) -> str:
    holder = {"apiVersion": "v1", "kind": "PodTemplate", "template": orjson.loads(template)}
    bare = _bare(normalized(BUILTIN.find("podtemplates"), holder)["template"])
    meta = bare.get("metadata", {})
    labels = {key: text for key, text in meta.get("labels", {}).items() if key != POD_TEMPLATE_HASH}
    bare["metadata"] = {**meta, "labels": labels}
    return safe_suffix(orjson.dumps(bare, option=orjson.OPT_SORT_KEYS).decode(), 20)


def template_hash(digest: str, collisions: int = 0) -> str:
    """Return the 10-character ``pod-template-hash`` for a digest and a collision count."""
    return safe_suffix(f"{digest}/{collisions}" if collisions else digest, 10)


def pod_from(
    template: Mapping[str, Any],
    owner: Reference,
    name: str,
    *,
    generate_name: str = "",
    labels: Mapping[str, str] | None = None,
    annotations: Mapping[str, str] | None = None,
    spec: Mapping[str, Any] | None = None,
) -> Object:
    """Build a pod from a template; ``labels``, ``annotations`` and ``spec`` override it."""
    theirs = template.get("metadata") or {}
    meta: dict[str, Any] = {
        "name": name,
        "namespace": owner.namespace,
        "labels": {**(theirs.get("labels") or {}), **(labels or {})},
        "ownerReferences": [owner.as_controller()],
    }
    if generate_name:
        meta["generateName"] = generate_name
    notes = {**(theirs.get("annotations") or {}), **(annotations or {})}
    if notes:
        meta["annotations"] = notes
    if theirs.get("finalizers"):
        meta["finalizers"] = theirs["finalizers"]
    whole_spec = {**(template.get("spec") or {}), **(spec or {})}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": whole_spec}
