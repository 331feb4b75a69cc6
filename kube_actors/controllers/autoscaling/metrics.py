"""HPA metric sources: where each metric type is fetched and how many replicas it proposes.

``Resource`` and ``ContainerResource`` are pod usage; ``Pods`` and ``Object`` come from
``custom.metrics.k8s.io``, ``External`` from ``external.metrics.k8s.io``. Reasons and messages are
Kubernetes' (pkg/controller/podautoscaler/horizontal.go).
"""

from collections.abc import Mapping, Sequence
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import BUILTIN, Kind, Object, StatusError, parse_quantity
from kube_actors.api.selectors import from_label_selector
from kube_actors.controllers.autoscaling.replicas import (
    NO_PODS,
    NoReading,
    Reading,
    Target,
    Tolerance,
    count_ready,
    for_average_value,
    for_total,
    requests_of,
    sort_pods,
    wanted_replicas,
)
from kube_actors.controllers.loop import Discover, Fetch, Round, seconds
from kube_actors.serialization import go_duration_s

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
_CUSTOM = "custom.metrics.k8s.io"


class NoProposal(ValueError):
    """Raised when no replica count can be computed from one of an HPA's metrics.

    ``reason`` is used for the event and the status condition. ``within`` is a message prefix that
    names the metric.
    """

    def __init__(self, reason: str, message: str, within: str = "") -> None:
        super().__init__(message)
        self.reason, self.within = reason, within


@frozen
class Scale:
    """A workload's Scale: desired and current replica counts, and the pod selector."""

    namespace: str
    wanted: int
    present: int
    selector: str


@frozen
class Proposal:
    """The replica count that a metric proposes, with the metric's name and status entry."""

    replicas: int
    name: str
    status: Mapping[str, Any]


def questions(metric: Mapping[str, Any], scale: Scale, round_: Round) -> tuple[Fetch, Fetch]:
    """Return the two API requests needed to evaluate a metric: the pod list and the metric values.

    Raises NoReading if the metric's selector or target kind is invalid, and Unanswered if the
    reconcile loop must run API discovery first.
    """
    within, pods = f"namespaces/{scale.namespace}", ("labelSelector", scale.selector)
    listed = Fetch(f"/api/v1/{within}/pods", (pods,))
    type_, source = metric["type"], metric[SOURCES[metric["type"]]]
    if type_ in ("Resource", "ContainerResource"):
        return listed, Fetch(f"/apis/metrics.k8s.io/v1beta1/{within}/pods", (pods,))
    name = source["metric"]["name"]
    try:
        selector = str(from_label_selector(source["metric"].get("selector") or {}))
    except StatusError as error:
        raise NoReading(error.message) from None
    if type_ == "External":
        where = f"/apis/external.metrics.k8s.io/v1beta1/{within}/{name}"
        return listed, Fetch(where, (("labelSelector", selector),) if selector else ())
    chosen = (("metricLabelSelector", selector),) if selector else ()
    about = f"/apis/{_CUSTOM}/{_custom_version(round_)}/{within}"
    if type_ == "Pods":
        return listed, Fetch(f"{about}/pods/*/{name}", (pods, *chosen))
    described = source["describedObject"]
    kind = kind_of(described, round_)
    # A Namespace reference always means the HPA's own, so other namespaces cannot be read.
    own = kind.group_resource == "namespaces"
    place = "metrics" if own else f"{kind.group_resource}/{described['name']}"
    return listed, Fetch(f"{about}/{place}/{name}", chosen)


def kind_of(named: Mapping[str, Any], round_: Round) -> Kind:
    """Look up the API kind that a CrossVersionObjectReference points to.

    Raises NoReading if the kind is unknown, and Unanswered if the reconcile loop must run API
    discovery first.
    """
    version, kind = named.get("apiVersion") or "v1", named["kind"]
    found = BUILTIN.by_kind(version, kind) or round_.need(Discover())[0].by_kind(version, kind)
    if found is None:
        raise NoReading(f'no matches for kind "{kind}" in version "{version}"')
    return found


def _custom_version(round_: Round) -> str:
    """Return the served version of the custom metrics API: v1beta2, else v1beta1."""
    (group,) = round_.need(Fetch(f"/apis/{_CUSTOM}"))
    served = [] if isinstance(group, StatusError) else [v["version"] for v in group["versions"]]
    for version in ("v1beta2", "v1beta1"):
        if version in served:
            return version
    raise NoReading(f"no custom metrics API ({_CUSTOM}) registered")


def propose(
    metric: Mapping[str, Any], scale: Scale, tolerance: Tolerance, round_: Round
) -> Proposal:
    """Compute the replica count that one of an HPA's metrics calls for.

    Raises NoProposal if the metric is unusable, and Unanswered if the reconcile loop must fetch the
    pods or metric values first.
    """
    type_, source = metric["type"], metric[SOURCES[metric["type"]]]
    api = {"External": "external", "Object": "custom", "Pods": "custom"}.get(type_, "resource")
    unread = f"{_unread(metric, scale)}unable to fetch metrics from {api} metrics API"
    try:
        try:
            listed, measured = round_.need(*questions(metric, scale, round_))
            items = _items(measured)
        except NoReading as error:
            raise NoReading(f"{unread}: {error}") from None
        if not items:
            raise NoReading(f"{_unread(metric, scale)}no metrics returned from {api} metrics API")
        if type_ in ("Object", "External"):
            return _of_total(metric, scale, _items(listed), items, tolerance)
        return _of_pods(metric, scale, _items(listed), items, tolerance, round_.now_s)
    except NoReading as error:
        text = str(error)
    except (ArithmeticError, AttributeError, LookupError, TypeError, ValueError) as error:
        # The metrics response is untrusted: a malformed one must not crash the controller.
        text = f"{unread}: {error if isinstance(error, ValueError) else repr(error)}"
    if api == "resource":
        share = "utilization" if _percent(source) else "usage"
        text = f"failed to get {source['name']} {share}: {text}"
    raise NoProposal(_FAILED[type_], text, _within(metric))


def _unread(metric: Mapping[str, Any], scale: Scale) -> str:
    type_, source = metric["type"], metric[SOURCES[metric["type"]]]
    if "metric" not in source:
        return f"unable to get metrics for resource {source['name']}: "
    name = source["metric"]["name"]
    if type_ == "External":
        return f"unable to get external metric {scale.namespace}/{name}/{_in_go(source)}: "
    about = source.get("describedObject")
    whose = f"{about['kind']} on {scale.namespace} {about['name']}/" if about else ""
    return f"unable to get metric {name}: {whose}"


def _within(metric: Mapping[str, Any]) -> str:
    type_, source = metric["type"], metric[SOURCES[metric["type"]]]
    name = source.get("container") or source.get("metric", source)["name"]
    sort = "container" if type_ == "ContainerResource" else type_.lower()
    whose = sort if type_ in ("Pods", "Object") else f"{name} {sort}"
    text = f"failed to get {whose} metric value: "
    if type_ in ("Object", "External") and _shared(metric):
        return f"{text}failed to get {name} {sort} metric: "
    return f"{text}failed to get external metric {name}: " if type_ == "External" else text


def _in_go(source: Mapping[str, Any]) -> str:
    """Format a metric's selector as Go prints it in Kubernetes' messages."""
    selector = source["metric"].get("selector")
    if selector is None:
        return "nil"
    labels = "".join(f"{k}: {v}," for k, v in sorted((selector.get("matchLabels") or {}).items()))
    terms = "".join(
        f"LabelSelectorRequirement{{Key:{each['key']},Operator:{each['operator']},"
        f"Values:[{' '.join(each.get('values') or ())}],}},"
        for each in selector.get("matchExpressions") or ()
    )
    return (
        f"&LabelSelector{{MatchLabels:map[string]string{{{labels}}},"
        f"MatchExpressions:[]LabelSelectorRequirement{{{terms}}},}}"
    )


def _shared(metric: Mapping[str, Any]) -> bool:
    """Check whether the target is a per-pod average; an Object target may set both values."""
    target = metric[SOURCES[metric["type"]]]["target"]
    whole = metric["type"] == "Object" and target["type"] == "Value" and "value" in target
    return _AVERAGE in target and not whole


def _percent(source: Mapping[str, Any]) -> int:
    return int((source.get("target") or {}).get("averageUtilization") or 0)


def _items(answer: Any) -> Sequence[Object]:
    if isinstance(answer, StatusError):
        raise NoReading(answer.message)
    return answer.get("items") or ()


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
    if not pods:
        raise NoReading(NO_PODS)
    type_, source = metric["type"], metric[SOURCES[metric["type"]]]
    percent, container = _percent(source), source.get("container", "")
    resource = "" if type_ == "Pods" else source["name"]
    readings = _custom_readings(items) if type_ == "Pods" else _used(items, resource, container)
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
    """Parse PodMetrics into readings by pod name, skipping pods with an unmeasured container."""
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
        return go_duration_s(item.get("window") or "0")
    except ValueError:
        return 0.0


def _custom_readings(items: Sequence[Object]) -> dict[str, Reading]:
    """Parse custom MetricValues into readings by pod name."""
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
    if _shared(metric):
        share = _amount(target, _AVERAGE)
        replicas = for_average_value(scale.present, total, share, tolerance)
        current = {_AVERAGE: _quantity(-(-total // max(1, scale.present)))}
    else:
        ratio = total / _amount(target, "value")
        replicas = for_total(scale.wanted, count_ready(pods), ratio, tolerance)
        current = {"value": _quantity(total)}
    if type_ == "External":
        description = f"external metric {name}({_in_go(source)})"
        return Proposal(replicas, description, _status(metric, current, metric=source["metric"]))
    described = source["describedObject"]
    more = {"metric": source["metric"], "describedObject": described}
    return Proposal(
        replicas, f"{described['kind']} metric {name}", _status(metric, current, **more)
    )


def _quantity(milli: int) -> str:
    return parse_quantity(f"{milli}m").canonical()


def _status(spec: Mapping[str, Any], current: Mapping[str, Any], /, **more: Any) -> dict[str, Any]:
    return {"type": spec["type"], SOURCES[spec["type"]]: {**more, "current": current}}
