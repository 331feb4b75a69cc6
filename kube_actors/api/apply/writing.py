"""Maintenance of ``metadata.managedFields`` on create, update and server-side apply. Pure."""

from contextlib import suppress
from functools import partial
from typing import Any

from kube_actors.api.apply.comparison import fields_of
from kube_actors.api.apply.configuration import mistakes, plainly_stated
from kube_actors.api.apply.elements import Nameless
from kube_actors.api.apply.fields import LEAF, Fields, MalformedFields
from kube_actors.api.apply.managers import UPDATE, given_entries, stored_entries, to_objects
from kube_actors.api.apply.migration import KUBECTL, foreign, kept_in_step
from kube_actors.api.apply.ownership import (
    Conflicts,
    Entries,
    Writer,
    after_apply,
    after_update,
    at_birth,
    before_first_apply,
    conflict_error,
)
from kube_actors.api.apply.shapes import newborn, shape_of
from kube_actors.api.apply.versions import Convert, unconverted, up_to_date
from kube_actors.api.errors import StatusError, bad_request, unexpected
from kube_actors.api.kinds import Kind, Object
from kube_actors.api.patches import same

MANAGED = "managedFields"


def created(kind: Kind, obj: Object, writer: Writer) -> Object:
    """Return a newly created object with its ``managedFields`` filled in.

    The writing manager owns the fields that it set. Entries that the client supplied itself are
    kept.
    """
    try:
        held = at_birth(kind, obj)
    except Nameless:
        held = LEAF
    entry = writer.entry(kind, UPDATE, held, writer.time)
    if given := _entries(obj["metadata"].get(MANAGED), [], writer):
        bare = _bare(obj)
        with suppress(Nameless):
            after = after_update(kind, newborn(kind), bare, given, writer, unconverted)
            return _managed(obj, to_objects(after))
    return _managed(obj, [entry.to_object()] if held else [])


def updated(
    kind: Kind, old: Object, new: Object, writer: Writer, convert: Convert = unconverted
) -> Object:
    """Return an updated object with its ``managedFields`` brought up to date.

    The writing manager takes ownership of the fields in which ``new`` differs from the stored
    ``old``. A client may set the entries itself through the main resource: they then replace the
    stored ones, and an empty list ends the tracking.
    """
    before = old["metadata"].get(MANAGED) or []
    entries = _entries(new["metadata"].get(MANAGED), before, writer)
    if kind.definition is not None:
        entries = up_to_date(kind, old, entries, convert)
    if not entries:
        # An existing object without entries is not tracked until its first apply.
        return _managed(new, [])
    try:
        after = after_update(kind, _bare(old), _bare(new), entries, writer, convert)
    except Nameless:
        return _managed(new, before)
    return _managed(new, to_objects(after))


def _entries(given: Any, before: list[dict[str, Any]], writer: Writer) -> Entries:
    if given is None or given == before or writer.subresource:
        return stored_entries(before)
    if given in ([], [{}]):
        return ()
    try:
        return given_entries(given) or stored_entries(before)
    except MalformedFields:
        return stored_entries(before)


def rechecked(changed: Object, before: Object) -> tuple[Object, str]:
    """Validate an object's ``managedFields`` after mutating admission may have changed them.

    Returns the object and an error message, which is "" if they are valid. Invalid entries are
    replaced by those of ``before``, the object before admission.
    """
    given, held = (each["metadata"].get(MANAGED) or [] for each in (changed, before))
    if given == held:
        return changed, ""
    try:
        return _managed(changed, to_objects(given_entries(given))), ""
    except MalformedFields as error:
        return _managed(changed, held), str(error)


def applied(
    kind: Kind,
    live: Object | None,
    wanted: Object,
    writer: Writer,
    convert: Convert = unconverted,
    *,
    force: bool = False,
) -> Object:
    """Perform a server-side apply and return the resulting object with its ``managedFields``.

    ``wanted`` is the apply configuration. ``live`` is the stored object, or None if the apply
    creates it.

    Raises ``StatusError``: 400 if the configuration has ``managedFields``, 409 for conflicts, and,
    as upstream, 500 for a configuration that does not match the kind's schema.
    """
    metadata = wanted.get("metadata")
    if isinstance(metadata, dict) and metadata.get(MANAGED) is not None:
        raise bad_request("metadata.managedFields must be nil")
    stated = plainly_stated(shape_of(kind), wanted)
    if stated is None:
        if wrong := mistakes(shape_of(kind), wanted):
            raise _unusable(kind, wanted, "typed patch object", wrong)
        stated = fields_of(shape_of(kind), wanted)
    bare = {} if live is None else _managed(live, [])
    entries: Entries = () if live is None else stored_entries(live["metadata"].get(MANAGED) or ())
    if kind.definition is not None:
        entries = up_to_date(kind, bare, entries, convert)
    try:
        if live is not None and not entries:
            entries = before_first_apply(kind, bare, writer, convert)
        merged, after = _merged(kind, bare, wanted, stated, entries, writer, convert, force)
    except Nameless as error:
        raise _unusable(kind, wanted, "typed live object", str(error)) from None
    if writer.manager == KUBECTL:
        merged = kept_in_step(merged, wanted)
    return _managed(merged, to_objects(after))


def _merged(
    kind: Kind,
    live: Object,
    wanted: Object,
    stated: Fields,
    entries: Entries,
    writer: Writer,
    convert: Convert,
    force: bool,
) -> tuple[Object, Entries]:
    attempt = partial(after_apply, kind, live, wanted, stated, entries, writer, convert)
    try:
        return attempt(force=force)
    except Conflicts as found:
        conflicts = found.conflicts
        if writer.manager == KUBECTL:
            conflicts = foreign(kind, live, conflicts)
        if conflicts:
            raise conflict_error(conflicts) from None
    return attempt(force=True)


def _unusable(kind: Kind, obj: Object, what: str, why: str) -> StatusError:
    metadata = obj.get("metadata") or {}
    name = f"{metadata.get('namespace', '')}/{metadata.get('name', '')}"
    version = f"{kind.group}/{kind.version}, Kind={kind.kind}"
    text = f"failed to create {what} ({name}; {version}): {why}"
    return unexpected(text)


def is_same(kind: Kind, old: Object, new: Object) -> bool:
    """Check whether a write is a no-op, ignoring the timestamps in ``managedFields``."""
    if {**old, "metadata": None} != {**new, "metadata": None} or _untimed(old) != _untimed(new):
        return False
    old, new = _bare(old), _bare(new)
    return old == new and (not shape_of(kind).loose or same(old, new))


def _untimed(obj: Object) -> dict[tuple[str, ...], Fields]:
    """Return each manager's fields, without the times and the order that follows from them."""
    entries = stored_entries(obj["metadata"].get(MANAGED) or ())
    return {(*each.key, each.api_version): each.fields for each in entries}


def _bare(obj: Object) -> Object:
    """Return the object without ``managedFields`` and ``resourceVersion``."""
    metadata = dict(obj.get("metadata") or ())
    metadata.pop(MANAGED, None)
    metadata.pop("resourceVersion", None)
    return {**obj, "metadata": metadata}


def _managed(obj: Object, entries: list[dict[str, Any]]) -> Object:
    """Return the object with these entries and no others."""
    metadata = dict(obj.get("metadata") or ())
    metadata.pop(MANAGED, None)
    if entries:
        metadata[MANAGED] = entries
    return {**obj, "metadata": metadata}
