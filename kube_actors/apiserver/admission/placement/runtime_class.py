"""RuntimeClass admission plugin: applies the class's overhead and scheduling rules to a pod.

Rules and messages are those of kube-apiserver's plugin.
"""

from collections.abc import Sequence
from typing import Any

from kube_actors.api import Object, parse_quantity, quote
from kube_actors.apiserver.admission.attributes import Admission


def admit(admission: Admission, pod: Object) -> None:
    """Apply a pod's RuntimeClass: set its overhead, and add its node selector and tolerations.

    Raises ``StatusError`` 403 if the class does not exist or conflicts with the pod.
    """
    spec = pod.setdefault("spec", {})
    name, given = spec.get("runtimeClassName"), spec.get("overhead")
    if name is None and given is None:
        return
    found: Object = {}
    if name is not None:
        entry = admission.cache.resource("node.k8s.io", "runtimeclasses").get("", name)
        if entry is None:
            raise admission.forbidden(pod, f"pod rejected: RuntimeClass {quote(name)} not found")
        found = entry.decode()
    overhead = found.get("overhead")
    if overhead is None and given is not None:
        text = "Pod Overhead set without corresponding RuntimeClass defined Overhead"
        raise admission.forbidden(pod, f"pod rejected: {text}")
    if overhead is not None:
        fixed = overhead.get("podFixed") or {}
        if given is not None and not _equal(given, fixed):
            text = "Pod's Overhead doesn't match RuntimeClass's defined Overhead"
            raise admission.forbidden(pod, f"pod rejected: {text}")
        spec["overhead"] = fixed
    if "scheduling" in found:
        _schedule(admission, pod, found["scheduling"])


def _schedule(admission: Admission, pod: Object, scheduling: dict[str, Any]) -> None:
    spec = pod["spec"]
    selector, wanted = spec.get("nodeSelector") or {}, scheduling.get("nodeSelector") or {}
    for key, value in wanted.items():
        if selector.get(key, value) != value:
            raise admission.forbidden(
                pod,
                f"conflict: runtimeClass.scheduling.nodeSelector[{key}] = {value}; "
                f"pod.spec.nodeSelector[{key}] = {selector[key]}",
            )
    if wanted:
        spec["nodeSelector"] = {**selector, **wanted}
    if given := (*(spec.get("tolerations") or ()), *(scheduling.get("tolerations") or ())):
        spec["tolerations"] = merged_tolerations(given)


def merged_tolerations(given: Sequence[dict[str, Any]]) -> list[dict[str, Any]]:
    """Drop each toleration that another one covers; of duplicates, keep the first."""
    kept: list[dict[str, Any]] = []
    for index, each in enumerate(given):
        later = (other for other in given[index + 1 :] if other != each)
        if not any(_covers(other, each) for other in (*kept, *later)):
            kept.append(each)
    return kept


def _covers(one: dict[str, Any], other: dict[str, Any]) -> bool:
    if one == other:
        return True
    operator, seconds = one.get("operator") or "Equal", one.get("tolerationSeconds")
    key, effect = one.get("key") or "", one.get("effect") or ""
    if key != (other.get("key") or "") and (key or operator != "Exists"):
        return False
    if effect not in ("", other.get("effect") or ""):
        return False
    if effect == "NoExecute" and seconds is not None:
        least = other.get("tolerationSeconds")
        if least is None or least > seconds:
            return False
    if operator == "Exists":
        return True
    equal = other.get("operator") == "Equal"
    return equal and (one.get("value") or "") == (other.get("value") or "")


def _equal(one: dict[str, str], other: dict[str, str]) -> bool:
    return one.keys() == other.keys() and all(
        parse_quantity(one[key]) == parse_quantity(other[key]) for key in one
    )
