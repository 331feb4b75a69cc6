"""Describes a change of an object as a manifest, a merge patch or a condition to wait for. Pure."""

import re
from collections.abc import Iterator
from typing import Any

from kube_actors.api import Object
from kube_actors.operators.record.record import find_volatile

_KEPT_METADATA = ("name", "namespace", "labels", "annotations", "finalizers", "ownerReferences")
_LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
_MANAGED_BY = "app.kubernetes.io/managed-by"
_RELEASE = ("meta.helm.sh/release-name", "meta.helm.sh/release-namespace")
_WORD = re.compile(r"\w[\w.:/-]{0,39}", re.ASCII)
_KEY = re.compile(r"[A-Za-z][\w./-]*", re.ASCII)
_STATE = re.compile(r"(phase|state|status|ready|succeeded|replicas)$", re.IGNORECASE)
"""Matches the status fields that a recorded scenario may wait for.

Other fields, such as counters and messages, may differ after a fault.
"""


def manifest_of(sent: Object, stored: Object) -> Object:
    """Return the manifest with which a client created an object, minus fields the API pruned."""
    if sent.get("apiVersion", stored["apiVersion"]) == stored["apiVersion"]:
        sent = _within(sent, stored) | {key: sent[key] for key in sent.keys() & {"stringData"}}
    if sent.get("status") != stored.get("status") or not sent.get("status"):
        sent = {key: value for key, value in sent.items() if key != "status"}
    return _named(_portable(sent), stored)


def patch_of(before: Object, after: Object) -> Object | None:
    """Return a merge patch with the object's kind and name, or None if nothing has changed."""
    difference = _difference(_portable(before), _portable(after))
    return _named(difference, after) if difference else None


def with_release(obj: Object, name: str, namespace: str) -> Object:
    """Add the label and annotations of a Helm release, unless the object already has a release."""
    metadata = obj["metadata"]
    marks = dict(zip(_RELEASE, (name, namespace), strict=True))
    annotations = marks | (metadata.get("annotations") or {})
    labels = (metadata.get("labels") or {}) | {_MANAGED_BY: "Helm"}
    return obj | {"metadata": metadata | {"annotations": annotations, "labels": labels}}


def adopted(before: Object, after: Object) -> Object:
    """Return ``before`` with the label and annotations of ``after``'s Helm release, if any."""
    name, namespace = map((after["metadata"].get("annotations") or {}).get, _RELEASE)
    return with_release(before, name, namespace) if name and namespace else before


def meets(obj: Object | None, condition: str) -> bool:
    """Check whether an object meets a condition that ``condition_of`` returned."""
    return condition in _conditions(obj)


def condition_of(before: Object | None, seen: Object | None, later: Object | None) -> str:
    """Return the most specific condition that a client may have waited for on an object.

    The condition is false of the version ``before``, and true of the versions ``seen`` and
    ``later``.

    The result has the syntax of ``kubectl wait --for``, or is "".
    """
    lasting = set(_conditions(later)).difference(_conditions(before))
    new = (text for text in _conditions(seen) if text in lasting)
    return next(new, "")


def _conditions(obj: Object | None) -> Iterator[str]:
    if obj is None:
        yield "delete"
        return
    status = obj["status"] if isinstance(obj.get("status"), dict) else {}
    conditions = status["conditions"] if isinstance(status.get("conditions"), list) else []
    types = [
        str(each.get("type"))
        for each in reversed(conditions)
        if isinstance(each, dict) and each.get("status") == "True"
    ]
    types.sort(key=lambda name: name not in ("Ready", "Available", "Complete"))
    yield from (f"condition={name}" for name in types if _WORD.fullmatch(name))
    for path, value in _scalars(status, ".status"):
        if _STATE.search(path):
            yield f"jsonpath={{{path}}}={value}"
    yield "create"
    flags = {name: value for name, value in status.items() if value is True}
    yield from (f"jsonpath={{{path}}}=true" for path, _ in _scalars(flags, ".status"))
    if obj["kind"] != "Secret":
        content = {"metadata": {"labels": obj["metadata"].get("labels")}}
        content |= {key: obj[key] for key in ("spec", "data") if key in obj}
        yield from (f"jsonpath={{{path}}}={value}" for path, value in _scalars(content, ""))


def _scalars(value: Any, path: str) -> Iterator[tuple[str, str]]:
    if isinstance(value, dict):
        for key in filter(_KEY.fullmatch, value):
            yield from _scalars(value[key], f"{path}." + key.replace(".", r"\."))
    elif isinstance(value, str | int):
        text = str(value).lower() if isinstance(value, bool) else str(value)
        if _WORD.fullmatch(text) and not find_volatile(text):
            yield path, text


def _within(sent: Any, stored: Any) -> Any:
    if isinstance(sent, dict) and isinstance(stored, dict):
        kept = (key for key in sent if key in stored and sent[key] is not None)
        return {key: _within(sent[key], stored[key]) for key in kept}
    if isinstance(sent, list) and isinstance(stored, list) and len(sent) == len(stored):
        return list(map(_within, sent, stored, strict=False))
    return sent


def _portable(obj: Object) -> Object:
    """Leave out the metadata that is meaningful only in the cluster that was recorded."""
    metadata = dict(obj.get("metadata") or {})
    metadata["annotations"] = _without(metadata.get("annotations") or {}, _LAST_APPLIED)
    owners = metadata.get("ownerReferences") or ()
    metadata["ownerReferences"] = [_without(owner, "uid") for owner in owners]
    return obj | {"metadata": {key: metadata[key] for key in _KEPT_METADATA if metadata.get(key)}}


def _without(fields: Object, name: str) -> Object:
    return {key: value for key, value in fields.items() if key != name}


def _named(content: Object, stored: Object) -> Object:
    names = {key: value for key in ("name", "namespace") if (value := stored["metadata"].get(key))}
    metadata = names | content.get("metadata", {}) | names
    head = {"apiVersion": stored["apiVersion"], "kind": stored["kind"], "metadata": metadata}
    return head | _without(content, "metadata")


def _difference(before: Object, after: Object) -> Object:
    # In another run these maps may hold more, which the client has not removed.
    patch: Object = {
        key: dict.fromkeys(old) if key in ("labels", "annotations") and type(old) is dict else None
        for key, old in before.items()
        if key not in after
    }
    for key, value in after.items():
        if (old := before.get(key)) != value:
            is_nested = isinstance(old, dict) and isinstance(value, dict)
            patch[key] = _difference(before[key], value) if is_nested else value
    return patch
