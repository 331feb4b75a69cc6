"""Translation of ``managedFields`` between a workload and its scale subresource. Pure.

A Scale is applied as an object of its own. Its entries are those of the workload that own the
replicas field, and changes to them are written back. Source: apimachinery's ``scalehandler.go``.
"""

from collections.abc import Sequence
from typing import Any

from kube_actors.api.apply.fields import Path, difference, has, only
from kube_actors.api.apply.managers import stored_entries, to_objects
from kube_actors.api.kinds import Kind, subresource_kind

Entry = dict[str, Any]

SCALE = subresource_kind("autoscaling", "Scale")
REPLICAS = ("spec", "replicas")
"""Path of the replicas field in a Scale and in every built-in workload."""


def of_scale(managed: Sequence[Entry], replicas: Sequence[str] = REPLICAS) -> list[Entry]:
    """Derive the ``managedFields`` of a Scale from those of its workload.

    Only managers that own the replicas field get an entry. ``replicas`` is that field's path in the
    workload.
    """
    path, held = _path(replicas), only(_path(REPLICAS))
    return [
        {**entry, "apiVersion": SCALE.api_version, "fieldsV1": held}
        for entry in managed
        if has(entry["fieldsV1"], path)
    ]


def of_workload(
    kind: Kind,
    managed: Sequence[Entry],
    scale: Sequence[Entry],
    replicas: Sequence[str] = REPLICAS,
) -> list[Entry]:
    """Update a workload's ``managedFields`` after a write to its scale subresource.

    ``managed`` holds the workload's entries and ``scale`` the Scale's new entries. Ownership of the
    replicas field is copied from the latter.
    """
    path, held = _path(replicas), only(_path(replicas))
    holders = {_name(entry): entry for entry in scale if has(entry["fieldsV1"], _path(REPLICAS))}
    made = []
    for entry in managed:
        fields = entry["fieldsV1"]
        if has(fields, path) and holders.pop(_name(entry), None) is None:
            fields = difference(fields, held)
        made.append({**entry, "fieldsV1": fields})
    # As in Kubernetes, an entry that is new to the workload has no time.
    new = {"apiVersion": kind.api_version, "fieldsV1": held, "time": ""}
    made += (entry | new for entry in holders.values())
    return to_objects(stored_entries(made))


def _path(fields: Sequence[str]) -> Path:
    return tuple(f"f:{name}" for name in fields)


def _name(entry: Entry) -> tuple[str, str, str]:
    return (entry["manager"], entry["operation"], entry.get("subresource", ""))
