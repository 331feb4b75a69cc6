"""Quota evaluator for pods: the usage of non-terminal pods, and scope matching."""

from collections.abc import Iterable
from datetime import datetime
from typing import Any

from kube_actors.api.amounts import (
    ONE,
    Amounts,
    added,
    of_pod,
    pod_amounts,
    read_amounts,
)
from kube_actors.api.kinds import Object
from kube_actors.api.quotas.scopes import Term, selects
from kube_actors.api.validation import is_extended, is_native

_MEASURED = ("cpu", "memory", "ephemeral-storage")
_SIDES = tuple(f"{side}.{name}" for side in ("requests", "limits") for name in _MEASURED)
_NAMES = frozenset(("count/pods", "pods", *_MEASURED, *_SIDES))
# If a quota limits one of these, every container must specify it (a legacy rule upstream).
_NEEDED = frozenset(
    name for each in ("cpu", "memory") for name in (each, f"requests.{each}", f"limits.{each}")
)
_ENDED = ("Succeeded", "Failed")


def covers(name: str) -> bool:
    """Check whether a resource name in a ResourceQuota, such as ``limits.cpu``, applies to pods."""
    vendors = name.startswith("requests.") and not is_native(name)
    return name in _NAMES or name.startswith(("hugepages-", "requests.hugepages-")) or vendors


def usage(pod: Object, now_s: float) -> Amounts:
    """Return how much quota a pod uses. A terminated pod counts only towards ``count/pods``."""
    counted = {"count/pods": ONE}
    if _is_over(pod, now_s):
        return counted
    spec = pod.get("spec") or {}
    overhead = read_amounts(spec.get("overhead"))
    requests = added(pod_amounts(spec, "requests"), overhead)
    limits = pod_amounts(spec, "limits")
    limits = added(limits, {name: n for name, n in overhead.items() if name in limits})
    return {**counted, **_measured(requests, limits)}


def _measured(requests: Amounts, limits: Amounts) -> Amounts:
    found = {"pods": ONE}
    for name, amount in requests.items():
        if name in _MEASURED or name.startswith("hugepages-"):
            found[name] = found[f"requests.{name}"] = amount
        elif is_extended(name):
            found[f"requests.{name}"] = amount
    return found | {f"limits.{name}": limits[name] for name in _MEASURED if name in limits}


def _is_over(pod: Object, now_s: float) -> bool:
    if (pod.get("status") or {}).get("phase") in _ENDED:
        return True
    metadata = pod["metadata"]
    due, grace_s = metadata.get("deletionTimestamp"), metadata.get("deletionGracePeriodSeconds")
    if not due or grace_s is None:
        return False
    # A pod stuck terminating, e.g. on a lost node, must not block its replacement.
    return now_s > datetime.fromisoformat(due).timestamp() + float(grace_s)


def missing(pod: Object, names: Iterable[str]) -> str:
    """Describe the requests and limits that a ResourceQuota requires but a pod does not set.

    The result is "" if there are none.
    """
    spec = pod.get("spec") or {}
    whole = spec.get("resources") or {}
    if any(of_pod(name) for side in ("requests", "limits") for name in whole.get(side) or ()):
        return ""
    silent: dict[str, set[str]] = {}
    wanted = _NEEDED.intersection(names)
    for container in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ())):
        given = container.get("resources") or {}
        specified = _measured(
            read_amounts(given.get("requests")), read_amounts(given.get("limits"))
        )
        for name in wanted.difference(specified):
            silent.setdefault(name, set()).add(container["name"])
    parts = [f"{name} for: {','.join(sorted(silent[name]))}" for name in sorted(silent)]
    return f"must specify {'; '.join(parts)}" if parts else ""


def has_deadline(pod: Object) -> bool:
    """Check whether a pod is in scope ``Terminating``."""
    deadline = (pod.get("spec") or {}).get("activeDeadlineSeconds")
    return deadline is not None and deadline >= 0


def in_scope(pod: Object, term: Term) -> bool:
    """Check whether a pod matches a quota scope."""
    spec = pod.get("spec") or {}
    best_effort = (pod.get("status") or {}).get("qosClass") == "BestEffort"
    if term.scope == "PriorityClass":
        name = spec.get("priorityClassName")
        return selects(term, [name] if name else [])
    return {
        "Terminating": has_deadline(pod),
        "NotTerminating": not has_deadline(pod),
        "BestEffort": best_effort,
        "NotBestEffort": not best_effort,
        "CrossNamespacePodAffinity": _looks_elsewhere(spec.get("affinity") or {}),
    }.get(term.scope, False)


def _looks_elsewhere(affinity: dict[str, Any]) -> bool:
    terms: list[dict[str, Any]] = []
    for side in ("podAffinity", "podAntiAffinity"):
        given = affinity.get(side) or {}
        terms += given.get("requiredDuringSchedulingIgnoredDuringExecution") or ()
        preferred = given.get("preferredDuringSchedulingIgnoredDuringExecution") or ()
        terms += [each.get("podAffinityTerm") or {} for each in preferred]
    return any(each.get("namespaces") or "namespaceSelector" in each for each in terms)
