"""Priority admission plugin: sets a pod's priority from its PriorityClass.

A pod that names no class gets the default class's priority, or zero if there is no default.
"""

from typing import Any

from kube_actors.api import Object
from kube_actors.apiserver.admission.attributes import Admission

_GROUP = "scheduling.k8s.io"
_DEFAULT = b'"globalDefault":true'


def admit(admission: Admission, pod: Object) -> None:
    """Set a new pod's priority, class name and preemption policy from its PriorityClass.

    Raises ``StatusError`` 403 if the class does not exist or the pod states other values.
    """
    if admission.old is not None:
        _keep(pod, admission.old)
        return
    spec = pod.setdefault("spec", {})
    chosen = _chosen(admission, pod)
    value = int(chosen["value"]) if chosen else 0
    policy = (chosen or {}).get("preemptionPolicy") or "PreemptLowerPriority"
    given = spec.get("priority")
    if given is not None and given != value:
        raise admission.forbidden(
            pod,
            f"the integer value of priority ({given}) must not be provided in pod spec; "
            "priority admission controller computed "
            f"{value} from the given PriorityClass name",
        )
    requested = spec.get("preemptionPolicy")
    if requested is not None and requested != policy:
        raise admission.forbidden(
            pod,
            f"the string value of PreemptionPolicy ({requested}) must not be provided in pod spec; "
            f"priority admission controller computed {policy} from the given PriorityClass name",
        )
    if chosen:
        spec["priorityClassName"] = chosen["metadata"]["name"]
    spec["priority"] = value
    spec["preemptionPolicy"] = policy


def _keep(pod: Object, old: Object) -> None:
    """Copy ``priority`` and ``preemptionPolicy`` from the old pod if an update omits them."""
    spec = pod.setdefault("spec", {})
    for field in ("priority", "preemptionPolicy"):
        if spec.get(field) is None and old["spec"].get(field) is not None:
            spec[field] = old["spec"][field]


def _chosen(admission: Admission, pod: Object) -> dict[str, Any] | None:
    classes = admission.cache.resource(_GROUP, "priorityclasses")
    name = pod["spec"].get("priorityClassName")
    if name:
        entry = classes.get("", name)
        if entry is None:
            raise admission.forbidden(pod, f"no PriorityClass with name {name} was found")
        return entry.decode()
    # This runs for every pod, so decode only the classes that could be the default.
    likely = [entry.decode() for entry in classes.entries() if _DEFAULT in entry.value]
    defaults = [found for found in likely if found.get("globalDefault")]
    return min(defaults, key=lambda found: int(found["value"])) if defaults else None


def admit_class(admission: Admission, obj: Object) -> None:
    """Reject a second default PriorityClass."""
    if not obj.get("globalDefault"):
        return
    for entry in admission.cache.resource(_GROUP, "priorityclasses").entries():
        if entry.name != obj["metadata"].get("name") and entry.decode().get("globalDefault"):
            raise admission.forbidden(
                obj,
                f"PriorityClass {entry.name} is already marked as default. "
                "Only one default can exist",
            )
