"""Checks that ResourceQuotas are enforced and that their usage is right.

It covers object counts and CPU requests. A terminating pod counts until its grace period ends,
which the history does not show.
"""

from collections.abc import Iterator

from kube_actors.selftest.cluster.checkers.objects import (
    active_pods,
    is_terminating,
    quantity_value,
    requests,
)
from kube_actors.selftest.cluster.history import Change, History, Object

QUOTAS = "core/resourcequotas"
_COUNT = "count/"
_CPU_REQUESTS = "requests.cpu"


def quota_kept(history: History, change: Change) -> Iterator[str]:
    """Checks ``quota-kept`` when an object is created.

    The limits are those in the quota's status. A quota that was lowered may be exceeded, but then
    nothing may be created.
    """
    if change.object is None or change.before is not None:
        return
    namespace = (change.object.get("metadata") or {}).get("namespace", "")
    for quota in history.within(QUOTAS, namespace):
        yield from _exceeded(history, change, quota)


def _exceeded(history: History, change: Change, quota: Object) -> Iterator[str]:
    """Report each limit of ``quota`` that a new object exceeds.

    Limits without a usage in the status are skipped.
    """
    status = quota.get("status") or {}
    for limit, amount in (status.get("hard") or {}).items():
        if limit not in (status.get("used") or {}) or not _applies_to(limit, change.resource):
            continue
        usage = _actual_usage(history, quota, limit)
        hard_limit = quantity_value(amount)
        if usage > hard_limit:
            yield (
                f"{change.key} was made at revision {change.revision}: there is {usage:g} of"
                f" {limit}, {quota['metadata']['name']} allows {hard_limit:g}"
            )


def miscounted_quotas(history: History) -> list[str]:
    """List the quotas whose status has wrong limits or wrong usage."""
    problems = []
    for key, quota in history.of(QUOTAS).items():
        hard = (quota.get("spec") or {}).get("hard") or {}
        status = quota.get("status") or {}
        if status.get("hard") != hard:
            problems.append(f"{key} was not counted as it is now")
            continue
        for limit in filter(_is_checked, hard):
            used = (status.get("used") or {}).get(limit)
            usage = _actual_usage(history, quota, limit)
            has_terminating_pods = limit == _CPU_REQUESTS and any(
                map(is_terminating, history.of("core/pods").values())
            )
            if used is None or (quantity_value(used) != usage and not has_terminating_pods):
                problems.append(f"{key} counts {used} of {limit}, there is {usage:g}")
    return problems


def _is_checked(limit: str) -> bool:
    return limit == _CPU_REQUESTS or limit.startswith(_COUNT)


def _applies_to(limit: str, resource: str) -> bool:
    return resource == ("core/pods" if limit == _CPU_REQUESTS else _counted_resource(limit))


def _counted_resource(limit: str) -> str:
    """Return ``apps/deployments`` for ``count/deployments.apps``; "" if it is no object count."""
    plural, _, group = limit.removeprefix(_COUNT).partition(".")
    return f"{group or 'core'}/{plural}" if limit.startswith(_COUNT) else ""


def _actual_usage(history: History, quota: Object, limit: str) -> float:
    """Compute a limit's usage in the quota's namespace from the objects, not from its status.

    The result is an object count, or the CPU cores that active pods request.
    """
    namespace = quota["metadata"]["namespace"]
    if limit != _CPU_REQUESTS:
        return float(len(history.within(_counted_resource(limit), namespace)))
    return round(sum(requests(pod).get("cpu", 0.0) for pod in active_pods(history, namespace)), 6)
