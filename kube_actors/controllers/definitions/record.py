"""Cache record of a CustomResourceDefinition, reduced to the fields its controllers read."""

from kube_actors.api import Object
from kube_actors.controllers.loop import Whole, whole

KIND = "customresourcedefinitions"
_METADATA = (
    "name",
    "uid",
    "resourceVersion",
    "creationTimestamp",
    "deletionTimestamp",
    "finalizers",
    "annotations",
)


def definition_record(obj: Object) -> Whole:
    """Build a CRD's cache record: metadata, group, names, version names and status."""
    spec, metadata = obj.get("spec") or {}, obj["metadata"]
    versions = [
        {"name": each["name"], "served": each.get("served", False)}
        for each in spec.get("versions") or ()
    ]
    kept = {
        "metadata": {key: metadata[key] for key in _METADATA if key in metadata},
        "spec": {
            "group": spec.get("group", ""),
            "names": spec.get("names") or {},
            "versions": versions,
        },
        "status": obj.get("status") or {},
    }
    return whole(kept)
