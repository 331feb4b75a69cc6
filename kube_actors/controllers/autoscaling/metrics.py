"""What each kind of metric says: where it is read, and how many pods it calls for.

``Resource`` and ``ContainerResource`` are what the pods use, ``Pods`` and ``Object`` are told by
``custom.metrics.k8s.io``, ``External`` by ``external.metrics.k8s.io``. Reasons and messages are
Kubernetes' (pkg/controller/podautoscaler/horizontal.go).
"""

from collections.abc import Mapping, Sequence
from typing import Any

from attrs import frozen

from kube_actors.api import Kinds, Object, StatusError, UnknownKind, parse_quantity
from kube_actors.api.schedules import duration_s
from kube_actors.api.selectors import from_label_selector
from kube_actors.controllers.autoscaling.replicas import (
    NoReading,
    Reading,
    Target,
    Tolerance,
    count_ready,
    for_shares,
    for_total,
    requests_of,
    sort_pods,
    wanted_replicas,
)
from kube_actors.controllers.loop import Fetch, Round, seconds

SOURCES = {
    "ContainerResource": "containerResource",
    "External": "external",
    "Object": "object",
    "Pods": "pods",
    "Resource": "resource",
}
_FAILED = {
    "ContainerResource": "FailedGetContainerResourceMetric",
    "External": "FailedGetExternalMetric",
    "Object": "FailedGetObjectMetric",
    "Pods": "FailedGetPodsMetric",
    "Resource": "FailedGetResourceMetric",
}
_WINDOW_S = 60.0


class NoProposal(ValueError):
    """A metric cannot be counted with; ``reason`` is its event's and its condition's.

    ``within`` goes before the message where the metric must be named.
    """

    def __init__(self, reason: str, message: str, within: str = "") -> None:
        super().__init__(message)
        self.reason, self.within = reason, within


@frozen
class Scale:
    """A workload's size: how many pods it wants and has, and which they are."""

    namespace: str
    wanted: int
    present: int
    selector: str


@frozen
class Proposal:
    """How many pods a metric calls for, how it is named, and its place in the status."""

    replicas: int
    name: str
    status: Mapping[str, Any]


def questions(metric: Mapping[str, Any], scale: Scale, kinds: Kinds) -> tuple[Fetch, ...]:
    """Give what must be read to judge a metric: the pods first, then the measurements."""
    within, pods = f"namespaces/{scale.namespace}", ("labelSelector", scale.selector)
    listed = Fetch(f"/api/v1/{within}/pods", (pods,))
    type_, source = metric["type"], metric[SOURCES[metric["type"]]]
    if type_ in ("Resource", "ContainerResource"):
        return listed, Fetch(f"/apis/metrics.k8s.io/v1beta1/{within}/pods", (pods,))
    name = source["metric"]["name"]
    selector = str(from_label_selector(source["metric"].get("selector") or {}))
    if type_ == "External":
        where = f"/apis/external.metrics.k8s.io/v1beta1/{within}/{name}"
        return listed, Fetch(where, (("labelSelector", selector),) if selector else ())
    chosen = (("metricLabelSelector", selector),) if selector else ()
    about = f"/apis/custom.metrics.k8s.io/v1beta2/{within}"
    if type_ == "Pods":
        return listed, Fetch(f"{about}/pods/*/{name}", (pods, *chosen))
    described = source["describedObject"]
    try:
        kind = kinds.of({"apiVersion": described.get("apiVersion", "v1"), **described})
    except UnknownKind as error:
        raise NoProposal(_FAILED[type_], f'no matches for kind "{error}"') from None
    return listed, Fetch(f"{about}/{kind.group_resource}/{described['name']}/{name}", chosen)


def propose(
    metric: Mapping[str, Any], scale: Scale, kinds: Kinds, tolerance: Tolerance, round_: Round
) -> Proposal:
    """Judge a metric whose questions are answered; raises NoProposal."""
    type_ = metric["type"]
    listed, measured = (round_.answers[each] for each in questions(metric, scale, kinds))
    try:
        pods, items = _items(listed, "pods"), _items(measured, "metrics")
        if type_ in ("Resource", "ContainerResource", "Pods"):
            return _of_pods(metric, scale, pods, items, tolerance, round_.now_s)
        return _of_total(metric, scale, pods, items, tolerance)
    except NoReading as error:
        text = f"failed to get {_described(metric)}: {error}"
        raise NoProposal(_FAILED[type_], text, _within(metric)) from None


def _within(metric: Mapping[str, Any]) -> str:
    sort = {"Resource": "resource", "ContainerResource": "container"}.get(metric["type"])
    name = metric[SOURCES[metric["type"]]].get("name")
    return f"failed to get {name} {sort} metric value: " if sort else ""


def _described(metric: Mapping[str, Any]) -> str:
    type_, source = metric["type"], metric[SOURCES[metric["type"]]]
    if type_ in ("Resource", "ContainerResource"):
        return f"{source['name']} {'utilization' if _percent(source) else 'usage'}"
    return f"{type_.lower()} metric value"


def _percent(source: Mapping[str, Any]) -> int:
    return int((source.get("target") or {}).get("averageUtilization") or 0)


def _items(answer: Any, what: str) -> Sequence[Object]:
    if isinstance(answer, StatusError):
        raise NoReading(f"unable to get {what}: {answer.message}")
    items: Sequence[Object] = answer.get("items") or ()
    if not items:
        raise NoReading(f"no {what} returned")
    return items


def _amount(target: Mapping[str, Any], member: str) -> int:
    amount = parse_quantity(target[member]).milli() if target.get(member) else 0
    if amount <= 0:
        raise NoReading(f"the metric's target has no {member} above zero")
    return amount


def _of_pods(
    metric: Mapping[str, Any],
    scale: Scale,
    pods: Sequence[Object],
    items: Sequence[Object],
    tolerance: Tolerance,
    now_s: float,
) -> Proposal:
    type_, source = metric["type"], metric[SOURCES[metric["type"]]]
    percent, container = _percent(source), source.get("container", "")
    resource = "" if type_ == "Pods" else source["name"]
    readings = _told(items) if type_ == "Pods" else _used(items, resource, container)
    requests = requests_of(pods, resource, container) if percent and type_ != "Pods" else {}
    target = Target(percent=percent) if requests else Target(_amount(source["target"], _AVERAGE))
    sorted_ = sort_pods(pods, readings, resource, now_s)
    replicas, use = wanted_replicas(scale.wanted, sorted_, readings, requests, target, tolerance)
    current: dict[str, Any] = {_AVERAGE: _quantity(use.amount)}
    if use.percent or target.percent:
        current["averageUtilization"] = use.percent
    if type_ == "Pods":
        name = f"pods metric {source['metric']['name']}"
        return Proposal(replicas, name, _status(metric, current, metric=source["metric"]))
    name = f"{resource} {'container ' if container else ''}resource"
    name += " utilization (percentage of request)" if target.percent else ""
    more = {"container": container} if container else {}
    return Proposal(replicas, name, _status(metric, current, name=resource, **more))


_AVERAGE = "averageValue"


def _used(items: Sequence[Object], resource: str, container: str) -> dict[str, Reading]:
    """Read PodMetrics; a pod of which one container is not measured is left out."""
    readings = {}
    for item in items:
        chosen = [one for one in item.get("containers") or () if container in ("", one.get("name"))]
        amounts = [
            parse_quantity(usage[resource]).milli()
            for one in chosen
            if resource in (usage := one.get("usage") or {})
        ]
        if chosen and len(amounts) == len(chosen):
            window_s = _window_s(item)
            at_s = seconds(item.get("timestamp")) or 0.0
            readings[item["metadata"]["name"]] = Reading(sum(amounts), at_s, window_s)
    return readings


def _window_s(item: Object) -> float:
    try:
        return duration_s(item.get("window") or "0")
    except ValueError:
        return 0.0


def _told(items: Sequence[Object]) -> dict[str, Reading]:
    """Read a list of MetricValues about pods."""
    return {
        item["describedObject"]["name"]: Reading(
            parse_quantity(item["value"]).milli(),
            seconds(item.get("timestamp")) or 0.0,
            float(item.get("windowSeconds") or _WINDOW_S),
        )
        for item in items
    }


def _of_total(
    metric: Mapping[str, Any],
    scale: Scale,
    pods: Sequence[Object],
    items: Sequence[Object],
    tolerance: Tolerance,
) -> Proposal:
    type_, source = metric["type"], metric[SOURCES[metric["type"]]]
    target, name = source["target"], source["metric"]["name"]
    total = sum(parse_quantity(item["value"]).milli() for item in items)
    if target.get(_AVERAGE):
        share = _amount(target, _AVERAGE)
        replicas = for_shares(scale.present, total, share, tolerance)
        current = {_AVERAGE: _quantity(-(-total // max(1, scale.present)))}
    else:
        ratio = total / _amount(target, "value")
        replicas = for_total(scale.wanted, count_ready(pods), ratio, tolerance)
        current = {"value": _quantity(total)}
    if type_ == "External":
        said = f"external metric {name}({source['metric'].get('selector')})"
        return Proposal(replicas, said, _status(metric, current, metric=source["metric"]))
    described = source["describedObject"]
    more = {"metric": source["metric"], "describedObject": described}
    return Proposal(
        replicas, f"{described['kind']} metric {name}", _status(metric, current, **more)
    )


def _quantity(milli: int) -> str:
    return parse_quantity(f"{milli}m").canonical()


def _status(spec: Mapping[str, Any], current: Mapping[str, Any], /, **more: Any) -> dict[str, Any]:
    return {"type": spec["type"], SOURCES[spec["type"]]: {**more, "current": current}}
