"""Lookup of the ResourceClaims that a pod uses (dynamic resource allocation)."""

from kube_actors.api.kinds import Object

DEVICE_FINALIZER = "resource.kubernetes.io/delete-protection"
"""Finalizer that protects a claim while the scheduler has devices allocated to it."""


def device_claims_of(pod: Object) -> tuple[tuple[str, bool], ...]:
    """Return a (name, generated) pair for each ResourceClaim that a pod uses.

    A generated claim is made from a template for this pod; its name is "" until it has been
    created.
    """
    wanted = (pod.get("spec") or {}).get("resourceClaims")
    if not wanted:
        return ()
    claim_statuses = (pod.get("status") or {}).get("resourceClaimStatuses") or ()
    # A status entry without a claim name means that no claim is needed.
    made = {each["name"]: each.get("resourceClaimName") for each in claim_statuses}
    names = {
        each.get("resourceClaimName") or made.get(each["name"], ""): "resourceClaimName" not in each
        for each in wanted
    }
    return tuple((name, is_own) for name, is_own in names.items() if name is not None)
