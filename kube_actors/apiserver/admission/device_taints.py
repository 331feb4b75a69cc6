"""Records when the taint of a DeviceTaintRule took effect, which tolerations count from."""

from kube_actors.api import Object
from kube_actors.apiserver.admission.attributes import Admission


def admit(admission: Admission, obj: Object) -> None:
    """Set ``timeAdded`` if it is missing, or if the effect changes without it."""
    taint = obj["spec"]["taint"]
    before = admission.old["spec"]["taint"] if admission.old else taint
    is_stale = taint["effect"] != before["effect"] and taint.get("timeAdded") == before["timeAdded"]
    if is_stale or not taint.get("timeAdded"):
        obj["spec"]["taint"] = {**taint, "timeAdded": admission.timestamp()}
