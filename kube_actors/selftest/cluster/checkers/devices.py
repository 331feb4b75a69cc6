"""Checks that a device belongs to one claim at a time, and that a pod keeps its claims while it may
run.
"""

from collections.abc import Iterator

from kube_actors.selftest.cluster.checkers.objects import PODS
from kube_actors.selftest.cluster.history import Change, History, Object

CLAIMS = "resource.k8s.io/resourceclaims"


def devices_exclusive(history: History, change: Change) -> Iterator[str]:
    """Checks ``devices-exclusive``: a device is allocated to one ResourceClaim at a time."""
    if change.resource != CLAIMS:
        return
    when = f"at revision {change.revision}"
    holders: dict[str, str] = {}
    reserved_uids: set[str] = set()
    for key, claim in history.of(CLAIMS).items():
        reserved_uids.update(consumer["uid"] for consumer in claim["status"].get("reservedFor", ()))
        for device in _devices(claim):
            if holders.setdefault(device, key) != key:
                yield f"{when} {device} is given to {holders[device]} and to {key}"
    for key, pod in history.of(PODS).items():
        is_running = "nodeName" in pod["spec"] and pod["status"]["phase"] == "Running"
        if (
            is_running
            and "resourceClaims" in pod["spec"]
            and pod["metadata"]["uid"] not in reserved_uids
        ):
            yield f"{when} {key} runs, and no claim is reserved for it"


def _devices(claim: Object) -> list[str]:
    results = claim["status"].get("allocation", {}).get("devices", {}).get("results", ())
    return [
        "{driver}/{pool}/{device}".format_map(result)
        for result in results
        if not result.get("adminAccess")
    ]
