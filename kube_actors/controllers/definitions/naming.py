"""CRD naming controller: accepts the names of a whole API group in one reconcile.

Two CRDs therefore never get the same name, and a freed name passes at once to a waiting CRD.

The leader accepts the names of a whole group in one decision, and establishes a CRD in the same
write. Upstream waits some seconds for its API servers; ours catch up on demand instead.
"""

from kube_actors.api import Object
from kube_actors.api.definitions import accept_names, approval_condition
from kube_actors.controllers.definitions.record import KIND, definition_record
from kube_actors.controllers.loop import Controller, Effect, Key, Round, View, Watch, Whole


def _groups(record: Whole) -> tuple[str, ...]:
    return (record.name.partition(".")[2],)


def group_keys(_view: View, old: Whole | None, new: Whole | None) -> tuple[Key, ...]:
    """Enqueue the API group of a CRD that was added, changed or deleted."""
    record = new if new is not None else old
    return () if record is None or old == new else _groups(record)


def gather(view: View, key: Key) -> list[Whole] | None:
    """Collect the CRDs of an API group, sorted by name."""
    found = view.indexed(KIND, "group", key)
    return sorted(found, key=lambda each: each.name) or None


def reconcile(definitions: list[Whole], round_: Round) -> tuple[Effect, ...]:
    """Decide which names each CRD of an API group may use, and patch each status that changed."""
    objects = [each.object() for each in definitions]
    effects = []
    for record, obj, status in zip(
        definitions, objects, accept_names(objects, round_.timestamp), strict=True
    ):
        wanted = approval_condition(obj, status, round_.timestamp)
        if wanted != obj["status"]:
            effects.append(record.patch(KIND, "status", status=_changes(obj["status"], wanted)))
    return tuple(effects)


def _changes(old: Object, new: Object) -> Object:
    """Return the merge patch between two statuses, setting released names to null."""
    names = dict.fromkeys(old.get("acceptedNames") or {}) | (new.get("acceptedNames") or {})
    return {**new, "acceptedNames": names}


DEFINITION_NAMING: Controller[list[Whole]] = Controller(
    name="crd-naming",
    account="customresourcedefinition-controller",
    qps=None,  # In Kubernetes it is a part of kube-apiserver.
    watches=(Watch(KIND, definition_record, group_keys, {"group": _groups}),),
    gather=gather,
    reconcile=reconcile,
    workers=1,
)
