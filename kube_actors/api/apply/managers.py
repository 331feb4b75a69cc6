"""Field managers: the entries of ``metadata.managedFields``. Pure.

An Apply manager has one entry per subresource, an Update manager one per subresource and version.
The ten newest Update entries are kept and older ones are merged (apimachinery's
``capmanagers.go``).
"""

from collections.abc import Iterable, Sequence
from typing import Any

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api.apply.fields import Fields, MalformedFields, read, union

APPLY, UPDATE = "Apply", "Update"
UPDATERS_MAX = 10
_ANCIENT = "ancient-changes"


@frozen(kw_only=True)
class Entry:
    """One entry of ``metadata.managedFields``: a field manager and the fields that it owns.

    ``time`` is when the manager last changed something, or "" if it never did.
    """

    manager: str
    operation: str
    api_version: str
    subresource: str = ""
    time: str = ""
    fields: Fields = attrs.field(repr=False)

    @property
    def key(self) -> tuple[str, str, str, str]:
        """The entry's identity: manager, operation, version (for Update only) and subresource."""
        version = "" if self.operation == APPLY else self.api_version
        return (self.manager, self.operation, version, self.subresource)

    def holding(self, fields: Fields) -> "Entry":
        """Return a copy of this entry that owns the given fields instead.

        It is written out by hand because ``attrs.evolve`` costs ten times as much.
        """
        return Entry(
            manager=self.manager,
            operation=self.operation,
            api_version=self.api_version,
            subresource=self.subresource,
            time=self.time,
            fields=fields,
        )

    def to_object(self) -> dict[str, Any]:
        """Return the entry in its ``managedFields`` form."""
        made: dict[str, Any] = {"manager": self.manager, "operation": self.operation}
        made["apiVersion"] = self.api_version
        if self.time:
            made["time"] = self.time
        made["fieldsType"] = "FieldsV1"
        made["fieldsV1"] = self.fields
        if self.subresource:
            made["subresource"] = self.subresource
        return made


def stored_entries(managed: Iterable[dict[str, Any]]) -> tuple[Entry, ...]:
    """Parse a stored object's ``managedFields`` entries, without validating them."""
    return tuple(
        Entry(
            manager=each.get("manager", ""),
            operation=each["operation"],
            api_version=each["apiVersion"],
            subresource=each.get("subresource", ""),
            time=each.get("time") or "",
            fields=each["fieldsV1"],
        )
        for each in managed
    )


def given_entries(managed: Iterable[dict[str, Any]]) -> tuple[Entry, ...]:
    """Parse and validate the ``managedFields`` entries that a client sent.

    Raises ``MalformedFields``.
    """
    found: dict[tuple[str, str, str, str], Entry] = {}
    for index, each in enumerate(managed):
        if each.get("operation") not in (APPLY, UPDATE):
            raise MalformedFields("operation must be `Apply` or `Update`")
        if not each.get("apiVersion"):
            raise MalformedFields("apiVersion must not be empty")
        if not each.get("fieldsType"):
            raise MalformedFields(f"missing fieldsType in managed fields entry {index}")
        if each["fieldsType"] != "FieldsV1":
            text = f'invalid fieldsType "{each["fieldsType"]}" in managed fields entry {index}'
            raise MalformedFields(text)
        entry = stored_entries([{**each, "fieldsV1": read(each.get("fieldsV1") or {})}])[0]
        found[entry.key] = entry
    return tuple(found.values())


def to_objects(entries: Iterable[Entry]) -> list[dict[str, Any]]:
    """Serialize entries as a ``managedFields`` list, leaving out those that own no field.

    Apply entries come first; the rest of the order is by time and manager name.
    """
    kept = [entry for entry in entries if entry.fields]
    kept.sort(key=lambda e: (e.operation, e.time, e.manager, e.api_version, e.subresource))
    return [entry.to_object() for entry in kept]


def capped(entries: Sequence[Entry]) -> Sequence[Entry]:
    """Limit the number of ``managedFields`` entries with the operation Update.

    The oldest entries of each API version are merged until at most ``UPDATERS_MAX`` remain.
    """
    updaters = [entry for entry in entries if entry.operation == UPDATE]
    surplus = len(updaters) - UPDATERS_MAX
    if surplus <= 0:
        return entries
    kept = {entry.key: entry for entry in entries}
    first: dict[str, Entry] = {}
    for entry in sorted(updaters, key=lambda e: (e.time, e.key)):
        if surplus <= 0:
            break
        older = first.get(entry.api_version)
        if older is None:
            first[entry.api_version] = entry
            continue
        joined = Entry(
            manager=_ANCIENT,
            operation=UPDATE,
            api_version=entry.api_version,
            time=entry.time,
            fields=union(older.fields, entry.fields),
        )
        kept.pop(older.key, None)
        kept.pop(entry.key, None)
        kept[joined.key] = first[entry.api_version] = joined
        surplus -= 1
    return tuple(kept.values())
