"""Validation of pod updates, which may change only a few fields of the spec.

The main ones are container images, ``activeDeadlineSeconds`` and additional tolerations.
"""

import json
from typing import Any

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.copy_on_write import dropped
from kube_actors.api.validation.numbers import each_at, named, repeated, unchanged
from kube_actors.api.validation.pods.annotations import MIRROR, annotations_update
from kube_actors.api.validation.pods.pods import pod_spec
from kube_actors.api.validation.pods.resources import resized

_FORBIDDEN = (
    "pod updates may not change fields other than `spec.containers[*].image`,"
    "`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` "
    "(only additions to existing tolerations),`spec.terminationGracePeriodSeconds` "
    "(allow it to be set to 1 if it was previously negative)"
)
_COUNT = "pod updates may not add or remove containers"
_LISTS = ("containers", "initContainers")
_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
_DIFFERENCES_MAX = 20


def pod_update(new: Tree, old: Tree) -> Causes:
    """Validate a pod update made through the main resource, not a subresource."""
    spec, before = new.get("spec") or {}, old.get("spec") or {}
    yield from annotations_update(new, old)
    if spec == before:
        return
    yield from pod_spec(spec, "spec")
    for name in _LISTS:
        if len(spec.get(name) or ()) != len(before.get(name) or ()):
            yield Cause.forbidden(f"spec.{name}", _COUNT)
            return
    yield from _deadline(spec.get("activeDeadlineSeconds"), before.get("activeDeadlineSeconds"))
    yield from _only_added(spec.get("tolerations") or [], before.get("tolerations") or [])
    yield from _gates(spec, before)
    if before.get("schedulingGates"):
        yield from _narrowed(spec, before)
    munged = _munged(spec, before)
    if munged != before:
        lines = differences(before, munged, "spec")
        yield Cause.forbidden("spec", "\n".join([_FORBIDDEN, *lines]))


def _munged(spec: Tree, before: Tree) -> Tree:
    # Reset the mutable fields to their old values; any remaining difference is forbidden.
    munged = dict(spec)
    for name in _LISTS:
        if before.get(name):
            pairs = zip(spec[name], before[name], strict=True)
            munged[name] = [{**each, "image": old.get("image")} for each, old in pairs]
    kept = ["activeDeadlineSeconds", "tolerations", "schedulingGates"]
    grace = "terminationGracePeriodSeconds"
    if spec.get(grace) == 1 and before.get(grace, 0) < 0:
        kept.append(grace)
    if before.get("schedulingGates"):
        others = [dropped(each.get("affinity") or {}, "nodeAffinity") for each in (spec, before)]
        kept += ["nodeSelector", "affinity"] if others[0] == others[1] else ["nodeSelector"]
    for key in kept:
        munged.pop(key, None)
        if key in before:
            munged[key] = before[key]
    return munged


def _narrowed(spec: Tree, before: Tree) -> Causes:
    """Check that a pod with scheduling gates only narrows its node selection."""
    selector, only = (
        spec.get("nodeSelector"),
        "only additions{} are allowed (no mutations or deletions)",
    )
    if not (before.get("nodeSelector") or {}).items() <= (selector or {}).items():
        yield Cause.invalid("spec.nodeSelector", selector, only.format(" to spec.nodeSelector"))
    now, were = _required_terms(spec), _required_terms(before)
    path = f"spec.affinity.nodeAffinity.{_REQUIRED}.nodeSelectorTerms"
    if were and len(now) != len(were):
        detail = "no additions/deletions to non-empty NodeSelectorTerms list are allowed"
        yield Cause.invalid(path, now or None, detail)
        return
    for index, (term, was) in enumerate(zip(now, were, strict=False)):
        kept = all(
            term.get(key, [])[: len(old_requirements)] == old_requirements
            for key, old_requirements in was.items()
        )
        # An empty term matches no node, so adding to it would widen the selection.
        if not kept or (term and not was):
            yield Cause.invalid(f"{path}[{index}]", term, only.format(""))


def _required_terms(spec: Tree) -> list[Tree]:
    affinity = (spec.get("affinity") or {}).get("nodeAffinity") or {}
    return (affinity.get(_REQUIRED) or {}).get("nodeSelectorTerms") or []


def _deadline(new: int | None, old: int | None) -> Causes:
    path = "spec.activeDeadlineSeconds"
    if old is None or new == old:
        return
    if new is None:
        yield Cause.invalid(path, None, "must not update from a positive integer to nil value")
    elif new > old:
        yield Cause.invalid(path, new, "must be less than or equal to previous value")


def _only_added(new: list[Tree], old: list[Tree]) -> Causes:
    kept = [dropped(each, "tolerationSeconds") for each in new]
    if any(dropped(each, "tolerationSeconds") not in kept for each in old):
        detail = "existing toleration can not be modified except its tolerationSeconds"
        yield Cause.forbidden("spec.tolerations", detail)


def _gates(spec: Tree, before: Tree) -> Causes:
    old = [gate.get("name") for gate in before.get("schedulingGates") or ()]
    for index, gate in enumerate(spec.get("schedulingGates") or ()):
        if gate.get("name") not in old:
            detail = f"only deletion is allowed, but found new scheduling gate '{gate.get('name')}'"
            yield Cause.forbidden(f"spec.schedulingGates[{index}].name", detail)


def differences(old: Any, new: Any, path: str) -> list[str]:
    """Return a diff of two values as at most 40 ``- path: value`` and ``+ path: value`` lines."""
    if isinstance(old, dict) and isinstance(new, dict):
        found = []
        for key in [*old, *(key for key in new if key not in old)]:
            found += differences(old.get(key), new.get(key), f"{path}.{key}")
        return found[: 2 * _DIFFERENCES_MAX]
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        found = []
        for index, (before, after) in enumerate(zip(old, new, strict=True)):
            found += differences(before, after, f"{path}[{index}]")
        return found[: 2 * _DIFFERENCES_MAX]
    if old == new:
        return []
    sides = (("-", old), ("+", new))
    return [f"{sign} {path}: {_shown(side)}" for sign, side in sides if side is not None]


def _shown(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def pod_status_update(new: Tree, old: Tree) -> Causes:
    """Validate a pod update made through the status subresource."""
    spec, before = new.get("spec") or {}, old.get("spec") or {}
    yield from annotations_update(new, old)
    if spec.get("nodeName") != before.get("nodeName"):
        yield Cause.forbidden("status.nodeName", "may not be changed directly")
    finished = (old.get("status") or {}).get("phase") in {"Succeeded", "Failed"}
    phase = (new.get("status") or {}).get("phase")
    if finished and phase not in {"Succeeded", "Failed"} and not before.get("nodeName"):
        yield Cause.forbidden("status.phase", "a finished pod may not run again")
    status, was = new["status"], old.get("status") or {}
    yield from unchanged(status.get("qosClass"), was.get("qosClass"), "status.qosClass")
    yield from named(
        status.get("nominatedNodeName"), "status.nominatedNodeName", names.dns1123_subdomain
    )
    conditions = list(each_at(status, "conditions", "status"))
    for condition, here in conditions:
        yield from named(condition["type"], f"{here}.Type", names.qualified_name)
    for part, here in ((status, "status"), *conditions):
        if part.get("observedGeneration", 0) < 0:
            yield Cause.invalid(
                f"{here}.observedGeneration",
                part["observedGeneration"],
                "must be a non-negative integer",
            )
    for key in ("podIPs", "hostIPs"):
        if status.get(key) != was.get(key):
            yield from _addresses(status, key)
    claims = {each["name"] for each in spec.get("resourceClaims") or ()}
    for claim, here in each_at(status, "resourceClaimStatuses", "status"):
        if claim["name"] not in claims:
            detail = "must match the name of an entry in `spec.resourceClaims`"
            yield Cause.invalid(f"{here}.name", claim["name"], detail)


def _addresses(status: Tree, key: str) -> Causes:
    for each, here in each_at(status, key, "status"):
        yield from named(each["ip"], here, names.ip_address)
    if any(repeated(":" in each["ip"] for each in status.get(key) or ())):
        yield Cause.invalid(
            f"status.{key}", status[key], "may specify no more than one IP for each IP family"
        )


def resize_update(new: Tree, old: Tree) -> Causes:
    """Validate a pod update made through the resize subresource."""
    yield from annotations_update(new, old)
    yield from pod_spec(new["spec"], "spec")
    yield from resized(new, old)


def ephemeral_containers_update(new: Tree, old: Tree) -> Causes:
    """Validate an update of a pod's ``ephemeralcontainers`` subresource, which may only add."""
    spec, before = new.get("spec") or {}, old.get("spec") or {}
    if MIRROR in (old["metadata"].get("annotations") or {}):
        yield Cause.forbidden("[]", "static pods do not support ephemeral containers")
        return
    yield from annotations_update(new, old)
    yield from pod_spec(spec, "spec")
    found = {each.get("name"): each for each in spec.get("ephemeralContainers") or ()}
    for each in before.get("ephemeralContainers") or ():
        name = each.get("name")
        if name not in found:
            detail = f"existing ephemeral containers {json.dumps(name)} may not be removed\n"
            yield Cause.forbidden("spec.ephemeralContainers", detail)
        elif found[name] != each:
            detail = f"existing ephemeral containers {json.dumps(name)} may not be changed\n"
            yield Cause.forbidden("spec.ephemeralContainers", detail)
