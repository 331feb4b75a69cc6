"""PodNodeSelector admission plugin: adds a namespace's annotated node selector to its pods."""

from kube_actors.api import Object, errors
from kube_actors.apiserver.admission.attributes import Admission

ANNOTATION = "scheduler.alpha.kubernetes.io/node-selector"


def admit(admission: Admission, pod: Object) -> None:
    """Merge the node selector from the namespace's annotation into a pod's ``nodeSelector``.

    Raises ``StatusError`` 403 if the two conflict, or 500 if the annotation is malformed.
    """
    if "PodNodeSelector" not in admission.config.admission_plugins:
        return
    entry = admission.cache.resource("", "namespaces").get("", admission.namespace)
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
            raise admission.forbidden(pod, text)
    pod["spec"]["nodeSelector"] = selector
