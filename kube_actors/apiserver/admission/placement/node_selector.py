"""PodNodeSelector admission plugin: adds a namespace's annotated node selector to its pods."""

from kube_actors.api import Object, errors
from kube_actors.apiserver.cache import WatchCache

ANNOTATION = "scheduler.alpha.kubernetes.io/node-selector"


def admit(cache: WatchCache, namespace: str, pod: Object) -> None:
    """Merge the node selector from the namespace's annotation into a pod's ``nodeSelector``.

    Raises ``StatusError`` 403 if the two conflict, or 500 if the annotation is malformed.
    """
    entry = cache.resource("", "namespaces").get("", namespace)
    noted = (entry.decode()["metadata"].get("annotations") or {}) if entry else {}
    if not noted.get(ANNOTATION):
        return
    selector = dict(pod.setdefault("spec", {}).get("nodeSelector") or {})
    for pair in noted[ANNOTATION].split(","):
        if pair.count("=") != 1:
            raise errors.unexpected(f"invalid selector: [{pair.replace('=', ' ')}]")
        key, value = map(str.strip, pair.split("="))
        if selector.setdefault(key, value) != value:
            text = "pod node label selector conflicts with its namespace node label selector"
            name = errors.name_of(pod)
            raise errors.forbidden(errors.Resource("", "pods", "Pod"), name, text)
    pod["spec"]["nodeSelector"] = selector
