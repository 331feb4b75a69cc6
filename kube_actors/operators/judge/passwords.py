"""Finds passwords that are replaced or lost, which locks out their users. Pure."""

import re
from collections.abc import Iterator
from typing import NamedTuple

from kube_actors.operators.judge.names import Names
from kube_actors.operators.record.events import Change, Key, Started
from kube_actors.operators.record.fields import Difference
from kube_actors.operators.record.record import OperatorRecord, digest, is_custom

_CERTIFICATE = re.compile(r"(?i)(^|[-_.])(crt|cert|certificate|pem|p12|jks|csr)$|cert\.pem$")
_PRIVATE_KEY = re.compile(r"(?i)[-_.]key$|^key$")
_SECRETS, _EMPTY = ("", "secrets"), ("", digest(b""))


class Replacement(NamedTuple):
    """A password that the operator changed in a later step, when clients may have the old one."""

    difference: Difference
    is_after_restart: bool

    @property
    def field(self) -> str:
        """The Secret and the password's field path as one string, as ``Mask.learned`` has them."""
        return f"{self.difference.key} {self.difference.path}"


def replaced_passwords(record: OperatorRecord, names: Names) -> Iterator[Replacement]:
    """Yield each password that the operator changed in a Secret of a user's custom resource."""
    aliases: dict[Key, Key] = {}
    values: dict[tuple[Key, str], tuple[str, int]] = {}
    start_step = 0
    for _, step, event in record.moments:
        if isinstance(event, Started):
            start_step = step
        if not (isinstance(event, Change) and event.key[:2] == _SECRETS and event.after):
            continue
        aliases = aliases or names.aliases(record.objects)
        for name, value in _passwords(event):
            field = aliases[event.key], name
            old, old_step = values.setdefault(field, (value, step))
            if old == value:
                continue
            values[field] = value, step
            if step > old_step and old not in _EMPTY and (old_step > 0 or _has_custom_owner(event)):
                difference = Difference(field[0], f".data.{name}", value, old)
                yield Replacement(difference, start_step > old_step)


def lost_values(
    record: OperatorRecord, expected: OperatorRecord, names: Names
) -> Iterator[Difference]:
    """Yield the Secret and ConfigMap keys that end empty or missing, but not in ``expected``."""
    actual, usual = (_data(run, names) for run in (record, expected))
    for key in sorted(actual.keys() & usual.keys()):
        for name, value in usual[key].items():
            if value not in _EMPTY and actual[key].get(name, "") in _EMPTY:
                yield Difference(key, f".data.{name}", "" if name in actual[key] else None, value)


def _data(record: OperatorRecord, names: Names) -> dict[Key, dict[str, str]]:
    """Return the data of the Secrets and ConfigMaps that have a fixed name."""
    keys = [key for key in record.end if key[:2] in (_SECRETS, ("", "configmaps"))]
    aliases = names.aliases(record.end, keys)
    return {key: record.end[key].get("data") or {} for key in keys if aliases[key] == key}


def _passwords(change: Change) -> Iterator[tuple[str, str]]:
    """Yield the values of a Secret, except certificates and their keys, which may be reissued."""
    data = (change.after or {}).get("data") or {}
    has_certificate = any(map(_CERTIFICATE.search, data))
    for name, value in data.items():
        if not (_CERTIFICATE.search(name) or (has_certificate and _PRIVATE_KEY.search(name))):
            yield name, value


def _has_custom_owner(change: Change) -> bool:
    owners = (change.after or {})["metadata"].get("ownerReferences") or ()
    groups = (owner.get("apiVersion", "").rpartition("/")[0] for owner in owners)
    return any(is_custom(Key(group, "", "", "")) for group in groups)
