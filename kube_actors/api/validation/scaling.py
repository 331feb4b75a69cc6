"""Validation of HorizontalPodAutoscalers and PodDisruptionBudgets."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.limits import container_name
from kube_actors.api.validation.metadata import label_selector
from kube_actors.api.validation.numbers import (
    count_or_percent,
    named,
    no_more_than_all,
    one_of,
    positive,
    quantity,
    required,
)

_METRICS = {
    "Object": "object",
    "External": "external",
    "Pods": "pods",
    "Resource": "resource",
    "ContainerResource": "containerResource",
}
_OF_RESOURCES = (
    ("averageUtilization", "averageValue"),
    "must set either a target raw value or a target utilization",
    "may not set both a target raw value and a target utilization",
)
# By metric source: the allowed target fields, and the errors for neither or both.
_TARGETS = {
    "object": (("averageValue", "value"), "must set either a target value or averageValue", ""),
    "external": (
        ("averageValue", "value"),
        "must set either a target value for metric or a per-pod target",
        "may not set both a target value for metric and a per-pod target",
    ),
    "pods": (("averageValue",), "must specify a positive target averageValue", ""),
    "resource": _OF_RESOURCES,
    "containerResource": _OF_RESOURCES,
}
_POLICIES = ("Disabled", "Max", "Min")
_PERIOD_MAX_S, _WINDOW_MAX_S = 1800, 3600


def autoscaler(obj: Tree) -> Causes:
    """Validate an HPA (``ValidateHorizontalPodAutoscaler``): bounds, metrics and behavior."""
    spec = obj.get("spec") or {}
    least, most = spec.get("minReplicas"), spec.get("maxReplicas", 0)
    if least is not None and least < 0:
        detail = "must be greater than or equal to 0"
        yield Cause.invalid("spec.minReplicas", least, detail)
    yield from required(spec, ("maxReplicas",), "spec")
    if most < 0:
        yield Cause.invalid("spec.maxReplicas", most, "must be greater than or equal to 1")
    if least is not None and most < least:
        detail = "must be greater than or equal to `minReplicas`"
        yield Cause.invalid("spec.maxReplicas", most, detail)
    target = spec["scaleTargetRef"]
    yield from _reference(target, "spec.scaleTargetRef")
    version = target.get("apiVersion", "")
    if "/" not in version and target["kind"] != "ReplicationController":
        yield Cause.invalid(
            "spec.scaleTargetRef.apiVersion", version, "apiVersion must specify API group"
        )
    v1_target = spec.get("targetCPUUtilizationPercentage")
    yield from positive(v1_target, "spec.metrics[0].resource.target.averageUtilization")
    metrics = spec.get("metrics") or ()
    for index, metric in enumerate(metrics):
        yield from _metric(metric, f"spec.metrics[{index}]")
    if least == 0 and not any(metric["type"] in ("Object", "External") for metric in metrics):
        detail = "must specify at least one Object or External metric to support scaling to zero "
        yield Cause.forbidden("spec.metrics", detail + "replicas")
    for key in ("scaleUp", "scaleDown"):
        rules = (spec.get("behavior") or {}).get(key)
        if rules is not None:
            yield from _rules(rules, f"spec.behavior.{key}")


def _reference(reference: Tree, path: str) -> Causes:
    for key in ("kind", "name"):
        yield from named(reference[key], f"{path}.{key}", names.path_segment, required=True)
    version = reference.get("apiVersion", "")
    if version.count("/") > 1:
        yield Cause.invalid(
            f"{path}.apiVersion", version, f"unexpected GroupVersion string: {version}"
        )


def _metric(metric: Tree, path: str) -> Causes:
    yield from required(metric, ("type",), path, "must specify a metric source type")
    yield from one_of(metric, "type", path, tuple(sorted(_METRICS)))
    given = [key for key in _METRICS.values() if key in metric]
    for key in given[:1]:
        yield from _source(key, metric[key], f"{path}.{key}")
    wanted = _METRICS.get(metric["type"])
    if wanted and wanted not in given:
        yield Cause.required(
            f"{path}.{wanted}", "must populate information for the given metric source"
        )
    for key in given if len(given) > 1 else ():
        if key != wanted:
            yield Cause.forbidden(f"{path}.{key}", "must populate the given metric source only")


def _source(kind: str, source: Tree, path: str) -> Causes:
    if "metric" in source:
        yield from required(
            source["metric"], ("name",), f"{path}.metric", "must specify a metric name"
        )
        yield from named(source["metric"]["name"], f"{path}.metric.name", names.path_segment)
    else:
        yield from required(source, ("name",), path, "must specify a resource name")
    if kind == "object":
        yield from _reference(source["describedObject"], f"{path}.describedObject")
    if kind == "containerResource":
        yield from container_name(source["name"], f"{path}.name") if source["name"] else ()
        yield from required(source, ("container",), path, "must specify a container")
        yield from named(source["container"] or None, f"{path}.container", names.dns1123_label)
    yield from _target(kind, source["target"], f"{path}.target")


def _target(kind: str, target: Tree, path: str) -> Causes:
    yield from required(target, ("type",), path, "must specify a metric target type")
    if target["type"] not in ("Utilization", "Value", "AverageValue"):
        yield Cause.invalid(
            f"{path}.type", target["type"], "must be either Utilization, Value, or AverageValue"
        )
    for key in ("value", "averageValue"):
        yield from positive(target.get(key), f"{path}.{key}", "must be positive")
    yield from positive(
        target.get("averageUtilization"), f"{path}.averageUtilization", "must be greater than 0"
    )
    fields, neither, both = _TARGETS[kind]
    given = sum(key in target for key in fields)
    if not given:
        yield Cause.required(f"{path}.{fields[0]}", neither)
    elif given > 1 and both:
        yield Cause.forbidden(f"{path}.{fields[1]}", both)


def _rules(rules: Tree, path: str) -> Causes:
    window = rules.get("stabilizationWindowSeconds")
    if window is not None and not 0 <= window <= _WINDOW_MAX_S:
        words = "must be greater than or equal to zero"
        words = words if window < 0 else f"must be less than or equal to {_WINDOW_MAX_S}"
        yield Cause.invalid(f"{path}.stabilizationWindowSeconds", window, words)
    yield from one_of(rules, "selectPolicy", path, _POLICIES)
    yield from quantity(rules.get("tolerance", 0), f"{path}.tolerance")
    policies = rules.get("policies") or []
    if not policies:
        yield Cause.required(f"{path}.policies", "must specify at least one Policy")
    for index, policy in enumerate(policies):
        here = f"{path}.policies[{index}]"
        yield from one_of(policy, "type", here, ("Percent", "Pods"))
        for key in ("value", "periodSeconds"):
            if policy.get(key, 0) <= 0:
                yield Cause.invalid(
                    f"{here}.{key}", policy.get(key, 0), "must be greater than zero"
                )
        if policy.get("periodSeconds", 0) > _PERIOD_MAX_S:
            detail = f"must be less than or equal to {_PERIOD_MAX_S}"
            yield Cause.invalid(f"{here}.periodSeconds", policy["periodSeconds"], detail)


def disruption_budget(obj: Tree) -> Causes:
    """Validate a PodDisruptionBudget: minAvailable or maxUnavailable, not both, up to 100%.

    Source: Kubernetes' ``ValidatePodDisruptionBudget``.
    """
    spec = obj.get("spec") or {}
    if "minAvailable" in spec and "maxUnavailable" in spec:
        detail = "minAvailable and maxUnavailable cannot be both set"
        yield Cause.invalid("spec", spec, detail)
    for key in ("minAvailable", "maxUnavailable"):
        if key in spec:
            yield from count_or_percent(spec[key], f"spec.{key}")
            yield from no_more_than_all(spec[key], f"spec.{key}")
    if "selector" in spec:
        yield from label_selector(spec["selector"], "spec.selector")
    policies = ("AlwaysAllow", "IfHealthyBudget")
    yield from one_of(spec, "unhealthyPodEvictionPolicy", "spec", policies)
