"""DRA admin access check: ``adminAccess`` is allowed only in namespaces labelled for it."""

from kube_actors.api import Cause, Object, errors
from kube_actors.apiserver.admission.attributes import Admission

_LABEL = "resource.kubernetes.io/admin-access"
_WHY = f"admin access to devices requires the `{_LABEL}: true` label on the containing namespace"


def admit(admission: Admission, obj: Object) -> None:
    """Raise ``StatusError`` 422 if a ResourceClaim uses ``adminAccess`` in an unlabelled namespace.

    New claims and claim templates are checked, and so is a claim's new allocation.
    """
    if admission.old is None:
        spec, path = obj["spec"].get("spec", obj["spec"]), "spec.devices.requests"
        asking = [each.get("exactly") or {} for each in spec["devices"].get("requests") or ()]
    elif "allocation" in (admission.old.get("status") or {}):
        return
    else:
        allocation = (obj.get("status") or {}).get("allocation") or {}
        path = "status.allocation.devices.results"
        asking = (allocation.get("devices") or {}).get("results") or []
    index = next((at for at, each in enumerate(asking) if each.get("adminAccess")), None)
    if index is None:
        return
    entry = admission.cache.resource("", "namespaces").get("", admission.namespace)
    if entry is None or (entry.decode()["metadata"].get("labels") or {}).get(_LABEL) != "true":
        cause = Cause.forbidden(f"{path}[{index}].adminAccess", _WHY)
        raise errors.invalid(admission.kind, obj["metadata"].get("name", ""), [cause])
