"""LimitRanger admission plugin: default resource requests and limits, and their bounds.

Defaults are applied before validation, bounds are checked after. Pod updates are skipped, because
their containers cannot change; pod resizes and claim updates are checked. Source:
``plugin/pkg/admission/limitranger``.
"""

from collections.abc import Iterator
from typing import Any

from kube_actors.api import Amounts, Kind, Object, aggregate, errors, pod_amounts, read_amounts
from kube_actors.apiserver.admission.attributes import Admission
from kube_actors.apiserver.cache import WatchCache

ANNOTATION = "kubernetes.io/limit-ranger"
_CONTAINERS = (("containers", "container"), ("initContainers", "init container"))


def _ranges(cache: WatchCache, namespace: str) -> Iterator[list[dict[str, Any]]]:
    found = cache.resource("", "limitranges")
    if len(found):
        for entry in found.entries(namespace):
            yield (entry.decode().get("spec") or {}).get("limits") or []


def admit(admission: Admission, pod: Object) -> None:
    """Give a pod's containers the default requests and limits of the namespace's LimitRanges.

    Only missing values are set, and they are listed in an annotation on the pod.
    """
    for limits in _ranges(admission.cache, admission.namespace):
        defaults: dict[str, dict[str, str]] = {"requests": {}, "limits": {}}
        for limit in limits:
            if limit.get("type") == "Container":
                defaults["requests"] |= limit.get("defaultRequest") or {}
                defaults["limits"] |= limit.get("default") or {}
        _fill(pod, defaults)


def _fill(pod: Object, defaults: dict[str, dict[str, str]]) -> None:
    notes: list[str] = []
    for field, noun in _CONTAINERS:
        containers = pod["spec"].get(field)
        if containers:
            pod["spec"][field] = [_filled(each, defaults, noun, notes) for each in containers]
    if notes:
        metadata = pod["metadata"]
        text = f"LimitRanger plugin set: {'; '.join(notes)}"
        metadata["annotations"] = {**(metadata.get("annotations") or {}), ANNOTATION: text}


def _filled(
    container: dict[str, Any], defaults: dict[str, dict[str, str]], noun: str, notes: list[str]
) -> dict[str, Any]:
    resources = container.get("resources") or {}
    for side, word in (("requests", "request"), ("limits", "limit")):
        given = resources.get(side) or {}
        missing = sorted(defaults[side].keys() - given.keys())
        if missing:
            added = {name: defaults[side][name] for name in missing}
            resources = {**resources, side: {**given, **added}}
            notes.append(f"{', '.join(missing)} {word} for {noun} {container.get('name', '')}")
    return {**container, "resources": resources} if resources else container


def validate(
    cache: WatchCache,
    namespace: str,
    kind: Kind,
    subresource: str,
    obj: Object,
    old: Object | None = None,
) -> None:
    """Raise ``StatusError`` 403 if a pod or PersistentVolumeClaim violates a LimitRange.

    ``old`` is None for a new object.
    """
    if kind.group or kind.plural not in ("pods", "persistentvolumeclaims"):
        return
    of_pods = kind.plural == "pods"
    if old is not None:
        checked = "resize" if of_pods else ""
        if subresource != checked or old["metadata"].get("deletionTimestamp"):
            return
    check = _of_pod if of_pods else _of_claim
    for limits in _ranges(cache, namespace):
        wrong = [text for limit in limits for text in check(limit, obj)]
        if wrong:
            raise errors.forbidden(kind, errors.name_of(obj), aggregate(wrong))


def _of_pod(limit: dict[str, Any], pod: Object) -> Iterator[str]:
    spec = pod["spec"]
    if limit["type"] == "Container":
        for field, _ in _CONTAINERS:
            for container in spec.get(field) or ():
                given = container.get("resources") or {}
                yield from _bounds(
                    limit, read_amounts(given.get("requests")), read_amounts(given.get("limits"))
                )
    elif limit["type"] == "Pod":
        yield from _bounds(limit, pod_amounts(spec, "requests"), pod_amounts(spec, "limits"))


def _of_claim(limit: dict[str, Any], claim: Object) -> Iterator[str]:
    if limit["type"] == "PersistentVolumeClaim":
        requests = read_amounts((claim["spec"].get("resources") or {}).get("requests"))
        yield from _least(limit, requests, {})
        for name, most in read_amounts(limit.get("max")).items():
            about = f"maximum {name} usage per {limit['type']} is {most}"
            if name not in requests:
                yield f"{about}.  No request is specified"
            elif requests[name] > most:
                yield f"{about}, but request is {requests[name]}"


def _bounds(limit: dict[str, Any], requests: Amounts, limits: Amounts) -> Iterator[str]:
    yield from _least(limit, requests, limits)
    yield from _most(limit, requests, limits)
    yield from _ratio(limit, requests, limits)


def _least(limit: dict[str, Any], requests: Amounts, limits: Amounts) -> Iterator[str]:
    for name, least in read_amounts(limit.get("min")).items():
        about = f"minimum {name} usage per {limit['type']} is {least}"
        if name not in requests:
            yield f"{about}.  No request is specified"
        elif requests[name] < least:
            yield f"{about}, but request is {requests[name]}"
        elif name in limits and limits[name] < least:
            yield f"{about}, but limit is {limits[name]}"


def _most(limit: dict[str, Any], requests: Amounts, limits: Amounts) -> Iterator[str]:
    for name, most in read_amounts(limit.get("max")).items():
        about = f"maximum {name} usage per {limit['type']} is {most}"
        if name not in limits:
            yield f"{about}.  No limit is specified"
        elif limits[name] > most:
            yield f"{about}, but limit is {limits[name]}"
        elif name in requests and requests[name] > most:
            yield f"{about}, but request is {requests[name]}"


def _ratio(limit: dict[str, Any], requests: Amounts, limits: Amounts) -> Iterator[str]:
    for name, most in read_amounts(limit.get("maxLimitRequestRatio")).items():
        about = f"{name} max limit to request ratio per {limit['type']} is {most}"
        if not requests.get(name):
            yield f"{about}, but no request is specified or request is 0"
        elif not limits.get(name):
            yield f"{about}, but no limit is specified or limit is 0"
        elif limits[name].nano * 10**9 > most.nano * requests[name].nano:
            ratio = limits[name].nano / requests[name].nano
            yield f"{about}, but provided ratio is {ratio:f}"
