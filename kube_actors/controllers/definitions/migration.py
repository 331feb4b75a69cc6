"""Storage version migrator: rewrites a resource's objects at the storage version (KEP-4192).

An empty patch does this, and writes nothing if the object is current. Each reconcile handles one
page; a new leader or a change to the CRD restarts the pass. After a full pass the CRD's
``storedVersions`` is reduced to the storage version.
"""

from kube_actors._base.frozen import frozen
from kube_actors.api import Kind, Object, StatusError, is_true, new_condition, set_condition
from kube_actors.controllers.definitions.record import KIND as DEFINITIONS
from kube_actors.controllers.loop import (
    Controller,
    Discover,
    Effect,
    Fetch,
    Key,
    Look,
    Patch,
    Remember,
    RequeueAfter,
    Round,
    Together,
    View,
    Watch,
    Whole,
    own_key,
    seconds,
    whole,
)
from kube_actors.controllers.objects.statuses import write_status

MIGRATIONS = "storageversionmigrations"
PAGE = 200
PATIENCE_S = 60.0
"""Seconds a migration waits for its resource to be served; both may come from one manifest."""
_RETRY_S = 5.0
_REFUSALS = ("Invalid", "Forbidden", "BadRequest")
_REASONS = {"Running": "InProgress", "Succeeded": "Succeeded", "Failed": "Failed"}


@frozen
class _Position:
    """The position that a storage migration has reached in its paginated list of objects.

    It is valid only while ``about`` identifies the same migration and CRD. ``tried`` and
    ``following`` are the continue tokens of the current and the next page. The position is saved
    before the current page is written, because that write may fail.
    """

    about: tuple[object, ...]
    tried: str = ""
    following: str = ""


def gather(view: View, key: Key) -> Object | None:
    """Return the migration unless it has already succeeded or failed."""
    record: Whole | None = view.get(MIGRATIONS, "", key)
    if record is None:
        return None
    conditions = (record.object().get("status") or {}).get("conditions")
    ended = is_true(conditions, "Succeeded") or is_true(conditions, "Failed")
    return None if ended else record.object()


def reconcile(migration: Object, round_: Round) -> tuple[Effect, ...]:
    """Look up the migration's resource in discovery and migrate its next page."""
    named = migration.get("spec", {}).get("resource", {})
    wanted = (named.get("group", ""), named.get("resource"))
    kinds = round_.need(Discover())[0].all()
    kind = next((k for k in kinds if (k.group, k.plural) == wanted and "patch" in k.verbs), None)
    if kind is None:
        if (
            round_.now_s
            < (seconds(migration["metadata"].get("creationTimestamp")) or 0) + PATIENCE_S
        ):
            return (RequeueAfter(_RETRY_S),)
        return _set_state(migration, round_, "Failed", "resource does not exist in discovery")
    if round_.failure is not None and round_.failure.reason in _REFUSALS:
        return _set_state(migration, round_, "Failed", round_.failure.message)
    if not is_true((migration.get("status") or {}).get("conditions"), "Running"):
        return _set_state(migration, round_, "Running")
    (definition,) = round_.need(Look(DEFINITIONS, "", kind.group_resource))
    return _page(migration, kind, definition, round_)


def _page(
    migration: Object, kind: Kind, definition: Object | None, round_: Round
) -> tuple[Effect, ...]:
    defined = definition["metadata"] if definition else {}
    about = (migration["metadata"]["uid"], defined.get("uid"), defined.get("generation"))
    place = round_.memory if round_.memory and round_.memory.about == about else _Position(about)
    token = place.tried if round_.failure else place.following
    path = f"{kind.root_path}/{kind.plural}"
    (page,) = round_.need(Fetch(path, (("limit", str(PAGE)), ("continue", token))))
    if isinstance(page, StatusError):
        status_effects = _set_state(migration, round_, "Running", str(page))
        return (*status_effects, Remember(_Position(about)), RequeueAfter(_RETRY_S))
    name = kind.qualified
    metadata = [item["metadata"] for item in page["items"]]
    patches = Together(
        tuple(Patch(name, m.get("namespace", ""), m["name"], {}, gone_ok=True) for m in metadata)
    )
    if following := page["metadata"].get("continue"):
        return (patches, Remember(_Position(about, token, following)), RequeueAfter(0))
    trimmed: tuple[Effect, ...] = ()
    if definition is not None:
        stored = [each["name"] for each in definition["spec"]["versions"] if each["storage"]]
        trimmed = write_status(definition, {**definition["status"], "storedVersions": stored})
    return (
        patches,
        Remember(_Position(about, token)),
        *trimmed,
        *_set_state(migration, round_, "Succeeded"),
    )


def _set_state(
    migration: Object, round_: Round, state: str, message: str = ""
) -> tuple[Effect, ...]:
    status = migration.get("status") or {}
    conditions = status.get("conditions")
    for each in dict.fromkeys(("Running", state)):
        condition = new_condition(
            each,
            str(each == state),
            f"StorageVersionMigration{_REASONS[each]}",
            message if each == state else "",
            round_.timestamp,
        )
        conditions = set_condition(conditions, condition)
    began = status.get("resourceVersion") or migration["metadata"]["resourceVersion"]
    return write_status(migration, {"resourceVersion": began, "conditions": conditions})


STORAGE_MIGRATION: Controller[Object] = Controller(
    name="storage-version-migrator",
    account="storage-version-migrator-controller",
    watches=(Watch(MIGRATIONS, whole, own_key),),
    gather=gather,
    reconcile=reconcile,
    workers=1,
)
