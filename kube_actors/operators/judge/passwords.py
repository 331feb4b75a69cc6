"""Passwords that a restart replaces, which locks out whoever has read them. Pure."""

import re
from collections.abc import Iterator

from kube_actors.operators.judge.names import Names
from kube_actors.operators.record import Change, Difference, Key, Record, Started, is_custom

_CERTIFICATE = re.compile(r"(?i)(^|[-_.])(crt|cert|certificate|pem|p12|jks|csr)$|cert\.pem$")
_PRIVATE_KEY = re.compile(r"(?i)[-_.]key$|^key$")


def replaced_passwords(record: Record, names: Names) -> Iterator[tuple[Difference, bool]]:
    """Yield each replaced password of a user's resource, and whether a restart preceded that.

    The restart must come in a later step than the old value, so a user had time to read the value.
    """
    aliases: dict[Key, Key] = {}
    values: dict[tuple[Key, str], tuple[str, int]] = {}
    start_step = 0
    for _, step, event in record.moments:
        if isinstance(event, Started):
            start_step = step
        if not (isinstance(event, Change) and event.key[:2] == ("", "secrets") and event.after):
            continue
        aliases = aliases or names.aliases(record.objects)
        for name, value in _passwords(event):
            field = aliases[event.key], name
            old, old_step = values.setdefault(field, (value, step))
            if old != value and (old_step > 0 or _has_custom_owner(event)):
                yield Difference(field[0], f".data.{name}", value, old), start_step > old_step
                values[field] = value, step


def _passwords(change: Change) -> Iterator[tuple[str, str]]:
    """Yield the values of a Secret, except certificates and their keys: those may be reissued."""
    data = (change.after or {}).get("data") or {}
    has_certificate = any(map(_CERTIFICATE.search, data))
    for name, value in data.items():
        if not (_CERTIFICATE.search(name) or (has_certificate and _PRIVATE_KEY.search(name))):
            yield name, value


def _has_custom_owner(change: Change) -> bool:
    owners = (change.after or {})["metadata"].get("ownerReferences") or ()
    groups = (owner.get("apiVersion", "").rpartition("/")[0] for owner in owners)
    return any(is_custom(Key(group, "", "", "")) for group in groups)
