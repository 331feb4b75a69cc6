"""CRD name acceptance (NamesAccepted) and the approval of protected API groups.

Names are decided for a whole group at once. If two CRDs want the same name, the current holder
keeps it, and otherwise the older CRD gets it. Reasons and messages are those of upstream's naming
and approval controllers.
"""

from collections.abc import Iterable, Sequence
from typing import Any
from urllib.parse import urlsplit

from kube_actors.api.causes import aggregate, quote
from kube_actors.api.conditions import find_condition, is_true
from kube_actors.api.definitions.conditions import with_condition
from kube_actors.api.kinds import Object

Names = dict[str, Any]
APPROVAL = "api-approved.kubernetes.io"
_SEE = "see https://github.com/kubernetes/enhancements/pull/1111"
_OF_RESOURCE = (("plural", "Plural"), ("singular", "Singular"))
_OF_KIND = (("kind", "Kind"), ("listKind", "ListKind"))
_PROTECTED = ("k8s.io", "kubernetes.io")


def accept_names(definitions: Sequence[Object], now: str) -> list[Object]:
    """Decide which names the CRDs of one API group get, resolving conflicts between them.

    Returns the new status (``acceptedNames`` and conditions) of each CRD, in the order given.
    """
    order = sorted(
        range(len(definitions)),
        key=lambda at: (
            definitions[at]["metadata"].get("creationTimestamp") or "",
            definitions[at]["metadata"]["name"],
        ),
    )
    statuses = [each.get("status") or {} for each in definitions]
    for at in order:
        others = [status for index, status in enumerate(statuses) if index != at]
        statuses[at] = _accepted(definitions[at], statuses[at], others, now)
    return statuses


def _taken(statuses: Iterable[Object]) -> tuple[set[str], set[str]]:
    resources: set[str] = set()
    kinds: set[str] = set()
    for status in statuses:
        names = status.get("acceptedNames") or {}
        resources.update(names[key] for key, _ in _OF_RESOURCE if names.get(key))
        resources.update(names.get("shortNames") or ())
        kinds.update(names[key] for key, _ in _OF_KIND if names.get(key))
    return resources, kinds


def _accepted(definition: Object, status: Object, others: list[Object], now: str) -> Object:
    wanted: Names = definition["spec"]["names"]
    had: Names = status.get("acceptedNames") or {}
    if wanted == had and is_true(status.get("conditions"), "NamesAccepted"):
        return status
    resources, kinds = _taken(others)
    names, fault = dict(had), ("", "")

    def check(key: str, word: str, taken: set[str]) -> None:
        nonlocal fault
        if wanted.get(key) != had.get(key) and wanted.get(key) in taken:
            fault = (f"{word}Conflict", f"{quote(wanted[key])} is already in use")
        elif wanted.get(key):
            names[key] = wanted[key]

    for key, word in _OF_RESOURCE:
        check(key, word, resources)
    short = [each for each in wanted.get("shortNames") or () if each in resources]
    new = [each for each in short if each not in (had.get("shortNames") or ())]
    if new:
        text = aggregate(f"{quote(each)} is already in use" for each in new)
        fault = ("ShortNamesConflict", text)
    else:
        _copy(names, wanted, "shortNames")
    for key, word in _OF_KIND:
        check(key, word, kinds)
    _copy(names, wanted, "categories")
    result = {**status, "acceptedNames": names}
    if fault[0]:
        result = with_condition(result, "NamesAccepted", False, *fault, now)
        if find_condition(result.get("conditions"), "Established") is None:
            text = "not all names are accepted"
            result = with_condition(result, "Established", False, "NotAccepted", text, now)
        return result
    found = ("NoConflicts", "no conflicts found")
    result = with_condition(result, "NamesAccepted", True, *found, now)
    if is_true(result.get("conditions"), "Established"):
        return result
    text = "the initial names have been accepted"
    return with_condition(result, "Established", True, "InitialNamesAccepted", text, now)


def _copy(names: Names, wanted: Names, key: str) -> None:
    if wanted.get(key):
        names[key] = wanted[key]
    else:
        names.pop(key, None)


def is_protected(group: str) -> bool:
    """Check whether an API group is reserved for the Kubernetes project."""
    return any(group == each or group.endswith(f".{each}") for each in _PROTECTED)


def approval(definition: Object) -> tuple[str, str]:
    """Return the approval state of a CRD in a protected group, and a message that explains it.

    The state follows from the approval annotation: Approved, Unapproved (stated explicitly),
    Missing or Invalid.
    """
    given = (definition["metadata"].get("annotations") or {}).get(APPROVAL) or ""
    needed = f"protected groups must have approval annotation {quote(APPROVAL)}"
    if not given:
        return "Missing", f"{needed}, {_SEE}"
    if given.startswith("unapproved"):
        return "Unapproved", f"not approved: {quote(given)}"
    url = urlsplit(given)
    if url.scheme and url.netloc:
        return "Approved", f"approved in {given}"
    text = f'{needed} with either a URL or a reason starting with "unapproved", {_SEE}'
    return "Invalid", text


def approval_condition(definition: Object, status: Object, now: str) -> Object:
    """Set the API approval condition in ``status`` if the CRD's group is protected."""
    if not is_protected(definition["spec"]["group"]):
        return status
    state, reason = approval(definition)
    type_ = "KubernetesAPIApprovalPolicyConformant"
    return with_condition(status, type_, state == "Approved", f"{state}Annotation", reason, now)
