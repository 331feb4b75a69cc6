"""Which ResourceClaims a pod uses."""

from kube_actors.api.kinds import Object

DEVICE_FINALIZER = "resource.kubernetes.io/delete-protection"
"""Keeps a claim for as long as it has devices from the scheduler."""


def device_claims_of(pod: Object) -> tuple[tuple[str, bool], ...]:
    """Return the name of each, and whether it is made for this pod; "" until it has been made."""
    wanted = (pod.get("spec") or {}).get("resourceClaims")
    if not wanted:
        return ()
    told = (pod.get("status") or {}).get("resourceClaimStatuses") or ()
    # An entry without a claim's name says that none is needed.
    made = {each["name"]: each.get("resourceClaimName") for each in told}
    names = {
        each.get("resourceClaimName") or made.get(each["name"], ""): "resourceClaimName" not in each
        for each in wanted
    }
    return tuple((name, is_own) for name, is_own in names.items() if name is not None)
