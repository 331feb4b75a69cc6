"""One run's objects as flat fields, without the fields that a mask ignores. Pure."""

import re
from collections.abc import Collection
from typing import Any, Protocol

from kube_actors.api import Object
from kube_actors.campaign import Exemption
from kube_actors.operators.judge.bookkeeping import is_redundant
from kube_actors.operators.judge.constants import VaryingLines, constant_parts
from kube_actors.operators.judge.exemptions import (
    BOOKKEEPING,
    HISTORY,
    IGNORED,
    ISSUED,
    OPAQUE_FILE,
    REPORTED,
    VARIES,
)
from kube_actors.operators.judge.histories import Histories, is_log
from kube_actors.operators.judge.names import Names
from kube_actors.operators.judge.patterns import is_ignored, is_insisted_on
from kube_actors.operators.judge.provenance import is_assigned
from kube_actors.operators.record.events import Key, State
from kube_actors.operators.record.fields import Fields, fields_of
from kube_actors.operators.record.instants import clock_of
from kube_actors.operators.record.record import OperatorRecord, mask_volatile

RULES = (ISSUED, IGNORED, BOOKKEEPING, HISTORY, OPAQUE_FILE, REPORTED, VARIES)
"""The reasons to ignore a field when runs are compared; the first that applies is reported."""
_UNORDERED = re.compile(r"^\.status\.|^\.metadata\.(finalizers|ownerReferences)$")
_UNSORTABLE = re.compile(r"\d+(\.\d+){3}|(?<![\w-])\d+\b")
"""Matches addresses and revisions, which differ between runs and so must not affect sorting."""
_KOPF_RETRIES = re.compile(r'(?<="retries":)\d+(?=,"success":)')
_COPIED_TYPE = re.compile(r'(?<=^\{)"kind":"\w+","apiVersion":"[^"]+",(?="metadata":\{.*"uid":)')
"""Matches the ``kind`` and ``apiVersion`` of an object embedded as JSON, which are ignored.

client-go keeps them in an object from a list, and clears them in an object from a watch.
"""
_AUTHORITIES = ("kube-root-ca.crt", "extension-apiserver-authentication")
_ALIASED_MIN = 5
"""A shorter generated name is not replaced inside values, where it may occur by chance."""


class Masking(Protocol):
    """The attributes of a ``Mask`` that decide what is compared."""

    @property
    def ignored(self) -> tuple[str, ...]:
        """The user's patterns of fields to ignore."""

    @property
    def learned(self) -> frozenset[str]:
        """The fields that vary without faults."""

    @property
    def varying_lines(self) -> VaryingLines:
        """The constant parts of the texts that vary between fault-free runs."""

    @property
    def reported(self) -> frozenset[str]:
        """The fields that are wrong without faults, so that no fault is blamed for them."""

    @property
    def alternatives(self) -> frozenset[tuple[Key, str, str]]:
        """The other final values of fields that runs without faults have reached."""

    @property
    def nameless(self) -> frozenset[str]:
        """The resources whose names are never compared."""

    @property
    def names(self) -> Names:
        """The patterns of generated names."""

    @property
    def given(self) -> frozenset[str]:
        """The values in the user's manifests, which are compared even if they look generated."""


class View:
    """One run's objects as they are compared: without the names and fields that a ``Mask`` hides.

    With the run's ``record``, times far from the run's clock are kept, and so are the constant
    parts of texts that vary between runs.
    """

    def __init__(
        self,
        mask: Masking,
        objects: State,
        histories: Histories | None = None,
        rules: Collection[Exemption] = RULES,
        record: OperatorRecord | None = None,
    ) -> None:
        self._record = record
        self._mask = mask
        self._clock_s = clock_of(record.end) if record else None
        self._lasted_s = record.moments[-1].at_s if record and record.moments else 0.0
        self._hides_issued = ISSUED in rules
        self._hides_ignored = IGNORED in rules
        self._hides_bookkeeping = BOOKKEEPING in rules
        self._hides_history = HISTORY in rules
        self._hides_varying = VARIES in rules
        self._reported = mask.reported if REPORTED in rules else ()
        self._histories = (histories or {}) if self._hides_history else {}
        self.aliases = {
            key: alias._replace(name="*") if key.resource in mask.nameless else alias
            for key, alias in mask.names.aliases(objects).items()
        }
        self._renamed = {
            key.name: alias.name
            for key, alias in self.aliases.items()
            if key.name != alias.name and len(key.name) >= _ALIASED_MIN
        }
        longest_first = sorted(self._renamed, key=len, reverse=True)
        self._generated = re.compile("|".join(map(re.escape, longest_first)) or "(?!)")
        self._maps = tuple(field[:-1] for field in mask.learned if field.endswith(".*"))
        self._texts: dict[str, str] = {}

    def fields(self, key: Key, obj: Object) -> Fields:
        """Flatten an object to normalized values by path, without the fields that are ignored."""
        mask = self._mask
        alias = self.aliases[key]
        normal = self._normalize(obj, key.resource, "")
        ignored = mask.ignored if self._hides_ignored else ()
        is_overridden = any(pattern.startswith("!") for pattern in mask.ignored)
        unmasked = dict(fields_of(obj)) if is_overridden else {}
        compared = {}
        for path, value in sorted(fields_of(normal), key=lambda field: field[0]):
            if path in unmasked and is_insisted_on(key, path, mask.ignored):
                value = unmasked[path]
            elif self._hides_issued and is_assigned(key, path):
                continue
            if self._hides_bookkeeping and is_redundant(path):
                continue
            field = f"{alias} {path}"
            varies = self._hides_varying and (field in mask.learned or field.startswith(self._maps))
            if varies:
                if not (self._record and (lines := mask.varying_lines.get(field))):
                    continue
                value = constant_parts(value, lines, self._record.secret_lines)
            if not (field in self._reported or is_ignored(key, path, ignored)):
                compared[path] = value
        return compared

    def _normalize(self, value: Any, resource: str, path: str) -> Any:
        """Replace volatile values with ``*``, and sort the lists whose order has no meaning."""
        if history := self._histories.get((resource, path)):
            value = history.latest(value)
        if isinstance(value, dict):
            normal: dict[str, Any] = {}
            for name, item in value.items():
                alias = self._normalize(name, "", "")
                while alias in normal:  # Several generated keys have the same alias.
                    alias += "'"
                normal[alias] = self._normalize(item, resource, f"{path}.{name}")
            return normal
        if isinstance(value, list):
            # Outside a status a history may be a ledger, whose newest line must not get lost.
            may_be_log = self._hides_history and (not history or path.startswith(".status."))
            if may_be_log and is_log(value, path, self._mask.given):
                return "*"
            items = [self._normalize(item, resource, f"{path}[]") for item in value]
            is_unordered = self._hides_history and _UNORDERED.search(path)
            return sorted(items, key=_sort_key) if is_unordered else items
        if isinstance(value, str):
            return self._normalize_text(value)
        is_issued = self._hides_issued and self._without_volatile(str(value)) == "*"
        return "*" if is_issued else value

    def _without_volatile(self, text: str) -> str:
        return mask_volatile(text, self._mask.given, self._clock_s, self._lasted_s)

    def _normalize_text(self, text: str) -> str:
        if text not in self._texts:
            normal = text
            if self._hides_bookkeeping:
                normal = _COPIED_TYPE.sub("", _KOPF_RETRIES.sub("*", normal))
            if self._hides_issued:
                normal = self._generated.sub(lambda match: self._renamed[match[0]], normal)
                normal = self._without_volatile(normal)
            self._texts[text] = normal
        return self._texts[text]


def _sort_key(item: Any) -> tuple[str, str]:
    return _UNSORTABLE.sub("", mask_volatile(repr(item))), repr(item)


def is_compared(key: Key, resources: Collection[str]) -> bool:
    """Check whether an object is compared between runs.

    It is if its resource is in ``resources``, unless it holds the cluster's own CA.
    """
    is_authority = key.resource == "configmaps" and key.name in _AUTHORITIES
    return key.resource in resources and not is_authority
