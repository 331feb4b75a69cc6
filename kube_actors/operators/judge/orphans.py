"""The objects that outlive their owner. Pure."""

from kube_actors.operators.record.events import Change, Key
from kube_actors.operators.record.record import OperatorRecord, is_custom


def orphans(record: OperatorRecord) -> set[Key]:
    """Return the objects at the end of a run whose owners are all gone.

    An object may have no owner reference, like a StatefulSet's PVC. It then counts as owned by the
    objects that the user had changed most recently when it was created.
    """
    latest: dict[Key, str] = {}
    latest_step = 0
    implied_owners: dict[Key, list[str]] = {}
    for _, step, event in record.moments:
        if not (isinstance(event, Change) and step > 0):
            continue
        if event.key in record.supplied:
            if step != latest_step:
                latest, latest_step = {}, step
            latest[event.key] = (event.after or event.before or {})["metadata"].get("uid", "")
        elif event.before is None:
            custom = [uid for key, uid in latest.items() if is_custom(key)]
            implied_owners[event.key] = custom or list(latest.values())
    existing = {obj["metadata"].get("uid") for obj in record.end.values()}
    found = set()
    for key in implied_owners.keys() & record.end.keys():
        references = record.end[key]["metadata"].get("ownerReferences") or ()
        owners = [reference.get("uid") for reference in references] or implied_owners[key]
        if owners and existing.isdisjoint(owners):
            found.add(key)
    return found
