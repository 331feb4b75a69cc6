"""HPA replica calculator: computes the desired replica count from measured usage.

The rules are those of kube-controller-manager's replica calculator (pkg/controller/podautoscaler).
Usage within the tolerance changes nothing. To avoid overshooting, starting pods are not counted
yet, and pods without metrics dampen the change. Amounts are in thousandths of the metric's unit.
"""

from collections.abc import Iterable, Mapping, Sequence
from math import ceil
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import (
    Object,
    find_condition,
    has_condition,
    parse_quantity,
    running_containers,
)
from kube_actors.controllers.loop import seconds

CPU_INITIALIZATION_S = 300.0
FIRST_READINESS_S = 30.0
NO_PODS = "no pods returned by selector while calculating replica count"


class NoReading(ValueError):
    """Raised when an HPA's metric has no usable value. The message uses Kubernetes' wording."""


@frozen
class Reading:
    """One pod's average usage over the ``window_s`` seconds before ``at_s``."""

    amount: int
    at_s: float
    window_s: float


@frozen
class Tolerance:
    """The fraction by which usage may differ from its target before the HPA scales."""

    down: float = 0.1
    up: float = 0.1

    def covers(self, ratio: float) -> bool:
        """Check whether the usage-to-target ``ratio`` is within the tolerance."""
        return 1.0 - self.down <= ratio <= 1.0 + self.up


@frozen
class Target:
    """Target usage per pod: an absolute ``amount``, or a ``percent`` of the pod's request."""

    amount: int = 0
    percent: int = 0


@frozen
class Use:
    """The measured average usage per pod, compared with the HPA's target.

    ``ratio`` is usage divided by target. ``percent`` is usage as a percentage of the pods'
    requests; it is set only for a utilization target.
    """

    ratio: float
    amount: int
    percent: int = 0


@frozen
class Pods:
    """A workload's pod names, grouped into ready, starting and missing metrics."""

    ready: frozenset[str]
    starting: frozenset[str]
    unmeasured: frozenset[str]


def sort_pods(
    pods: Iterable[Object], readings: Mapping[str, Reading], resource: str, now_s: float
) -> Pods:
    """Group an HPA target's pods into ready ones, starting ones, and ones without metrics.

    Terminating and failed pods are skipped.
    """
    ready, starting, unmeasured = set(), set(), set()
    for pod in pods:
        name, status = pod["metadata"]["name"], pod.get("status") or {}
        if pod["metadata"].get("deletionTimestamp") or status.get("phase") == "Failed":
            continue
        if status.get("phase") == "Pending":
            starting.add(name)
        elif name not in readings:
            unmeasured.add(name)
        elif resource == "cpu" and _starts(status, readings[name], now_s):
            starting.add(name)
        else:
            ready.add(name)
    return Pods(frozenset(ready), frozenset(starting), frozenset(unmeasured))


def _starts(status: Mapping[str, Any], reading: Reading, now_s: float) -> bool:
    """Check whether a pod's CPU reading still reflects its startup and should be ignored."""
    condition = find_condition(status.get("conditions"), "Ready")
    started_s = seconds(status.get("startTime"))
    if condition is None or started_s is None:
        return True
    unready = condition.get("status") == "False"
    changed_s = seconds(condition.get("lastTransitionTime")) or 0.0
    if started_s + CPU_INITIALIZATION_S > now_s:
        return unready or reading.at_s < changed_s + reading.window_s
    return unready and started_s + FIRST_READINESS_S > changed_s


def requests_of(pods: Iterable[Object], resource: str, container: str) -> dict[str, int]:
    """Return each pod's request for ``resource``, counting only ``container`` if given.

    Raises NoReading if a request is missing.
    """
    result = {}
    for pod in pods:
        name, spec = pod["metadata"]["name"], pod.get("spec") or {}
        whole = ((spec.get("resources") or {}).get("requests") or {}).get(resource)
        if whole is not None and not container:
            result[name] = parse_quantity(whole).milli()
            continue
        total = 0
        for one in running_containers(spec):
            if container and one["name"] != container:
                continue
            request = ((one.get("resources") or {}).get("requests") or {}).get(resource)
            if request is None:
                where = f"container {one['name']} of Pod {name}"
                raise NoReading(f"missing request for {resource} in {where}")
            total += parse_quantity(request).milli()
        result[name] = total
    return result


def use_of(amounts: Mapping[str, int], requests: Mapping[str, int], target: Target) -> Use:
    """Compare the pods' average usage with the target; raises NoReading if no pod matches."""
    if not target.percent:
        average = sum(amounts.values()) // len(amounts)
        return Use(average / target.amount, average)
    known = [name for name in amounts if name in requests]
    requested = sum(requests[name] for name in known)
    if not requested:
        raise NoReading("no metrics returned matched known pods")
    used = sum(amounts[name] for name in known)
    percent = used * 100 // requested
    return Use(percent / target.percent, used // len(known), percent)


def wanted_replicas(
    current: int,
    pods: Pods,
    readings: Mapping[str, Reading],
    requests: Mapping[str, int],
    target: Target,
    tolerance: Tolerance,
) -> tuple[int, Use]:
    """Compute the desired replica count for a per-pod metric.

    Returns the count and the ready pods' average usage. Raises NoReading if no ready pod has usable
    metrics.
    """
    amounts = {name: readings[name].amount for name in sorted(pods.ready)}
    if not amounts:
        raise NoReading("did not receive metrics for targeted pods (pods might be unready)")
    use = use_of(amounts, requests, target)
    growing = use.ratio > 1.0
    starting = pods.starting if growing else frozenset()
    if not starting and not pods.unmeasured:
        same = tolerance.covers(use.ratio)
        return current if same else ceil(use.ratio * len(pods.ready)), use
    # Assume that a pod without metrics uses nothing when scaling up, and its target or full request
    # when scaling down.
    if use.ratio != 1.0:
        full = max(100, target.percent)
        for name in sorted(pods.unmeasured):
            share = requests.get(name, 0) * full // 100 if target.percent else target.amount
            amounts[name] = 0 if growing else share
    amounts |= dict.fromkeys(sorted(starting), 0)
    ratio = use_of(amounts, requests, target).ratio
    if tolerance.covers(ratio) or (ratio > 1.0) != growing:
        return current, use
    wanted = ceil(ratio * len(amounts))
    return (max if growing else min)(current, wanted), use


def for_total(current: int, ready: int, ratio: float, tolerance: Tolerance) -> int:
    """Return the replica count for an Object or External metric with a Value target."""
    if current == 0:
        return ceil(ratio)
    return current if tolerance.covers(ratio) else ceil(ratio * ready)


def for_average_value(present: int, total: int, share: int, tolerance: Tolerance) -> int:
    """Return the replica count for an Object or External metric with an AverageValue target.

    ``total`` is the metric's value, ``share`` the target value per pod, and ``present`` the current
    replica count, which is kept if usage is within the tolerance.
    """
    if present and tolerance.covers(total / (share * present)):
        return present
    return ceil(total / share)


def count_ready(pods: Sequence[Object]) -> int:
    """Count the running pods that are ready; raises NoReading without pods."""
    if not pods:
        raise NoReading(NO_PODS)
    running = (pod for pod in pods if (pod.get("status") or {}).get("phase") == "Running")
    return sum(has_condition(pod, "Ready") for pod in running)
