"""PodResizeValidator admission plugin: rejects a resize that exceeds the node's allocatable.

Rules and messages are those of kube-apiserver's plugin (enabled since 1.36).
"""

import attrs

from kube_actors.api import Object, errors, in_units, pod_requests, quote, read_amounts
from kube_actors.apiserver.cache import WatchCache

_PODS = errors.Resource("", "pods", "Pod")


def validate(cache: WatchCache, pod: Object, old: Object) -> None:
    """Raise ``StatusError`` 403 if the pod's node is missing, not Linux, or too small."""
    spec = pod["spec"]
    name = spec.get("nodeName")
    if not name or spec == old["spec"]:
        return
    entry = cache.resource("", "nodes").get("", name)
    if entry is None:
        raise errors.forbidden(_PODS, errors.name_of(pod), f"node {quote(name)} not found")
    if (system := entry.labels.get("kubernetes.io/os", "linux")) != "linux":
        text = f"pod resize is only supported on linux nodes, node {quote(name)} is {quote(system)}"
        raise _refused(pod, text, "UnsupportedPlatform")
    requested = in_units(pod_requests(spec))
    room = in_units(read_amounts((entry.decode().get("status") or {}).get("allocatable")))
    lacking = "; ".join(
        f"{key}, requested: {requested[key]}, allocatable: {room.get(key, 0)}"
        for key in ("cpu", "memory")
        if requested.get(key, 0) > room.get(key, 0)
    )
    if lacking:
        text = f"node didn't have enough allocatable resources: {lacking}"
        raise _refused(pod, text, "NodeCapacity")


def _refused(pod: Object, text: str, cause: str) -> errors.StatusError:
    error = errors.forbidden(_PODS, errors.name_of(pod), text)
    return attrs.evolve(error, details={**(error.details or {}), "causes": [{"reason": cause}]})
