"""Registry strategy for pods: initial status, and updates through subresources."""

from kube_actors.api.amounts import greatest, of_pod, pod_amounts, quality_of_service, read_amounts
from kube_actors.api.containers import containers_of
from kube_actors.api.copy_on_write import (
    Tree,
    dropped,
    edited,
    edited_at,
    edited_each,
    filled,
    only,
    replaced,
)
from kube_actors.api.kinds import Object
from kube_actors.api.validation import APP_ARMOR, profile_of

_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
_PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"


def fresh(pod: Object) -> Object:
    """Set a new pod's initial status, and merge its ``matchLabelKeys`` into the selectors."""
    pod = edited(pod, "spec", _with_pod_level_defaults)
    status = {"phase": "Pending", "qosClass": quality_of_service(pod)}
    spec = _with_label_keys(pod["spec"], pod["metadata"].get("labels") or {})
    if (notes := pod["metadata"].get("annotations")) and spec.get("os") != {"name": "windows"}:
        spec = _with_app_armor(spec, notes)
    return _with_gated_condition({**pod, "spec": spec, "status": status})


def _with_pod_level_defaults(spec: Tree) -> Tree:
    """Complete a pod's own requests and limits, if it has any, from those of its containers.

    This follows admission, which may add containers. Source: ``DefaultPodLevelResources``.
    """
    given = spec.get("resources") or {}
    requests, limits = read_amounts(given.get("requests")), read_amounts(given.get("limits"))
    if not requests and not limits:
        return spec
    requested = pod_amounts(dropped(spec, "resources"), "requests")
    limited = pod_amounts(dropped(spec, "resources"), "limits")
    pages = [name for name in limited if name.startswith("hugepages-") and name not in requests]
    limits = {name: limited[name] for name in pages} | limits
    from_limits = {name: amount for name, amount in limits.items() if of_pod(name)}
    requests = from_limits | only(requested, "cpu", "memory") | requests
    for name in filter(of_pod, requests):
        if all(name in each["resources"].get("limits", ()) for each in containers_of(spec)):
            limits = only(greatest(limited, requests), name) | limits
    sides = {"requests": requests, "limits": limits}
    for side, amounts in sides.items():
        if texts := {name: str(amount) for name, amount in amounts.items()}:
            given = {**given, side: filled(given.get(side) or {}, texts)}
    return {**spec, "resources": given}


def _with_app_armor(spec: Tree, notes: dict[str, str]) -> Tree:
    """Copy AppArmor annotations to container fields, unless the pod's profile is the same."""
    shared = (spec.get("securityContext") or {}).get("appArmorProfile")

    def confined(container: Tree) -> Tree:
        note = notes.get(APP_ARMOR + container.get("name", ""), "")
        if (profile := profile_of(note)) in (None, shared) or note.endswith("/"):
            return container
        context = filled(container.get("securityContext") or {}, {"appArmorProfile": profile})
        return replaced(container, "securityContext", context)

    return edited_each(edited_each(spec, "initContainers", confined), "containers", confined)


def _with_label_keys(spec: Tree, labels: dict[str, str]) -> Tree:
    def narrowed(term: Tree) -> Tree:
        added = [
            {"key": key, "operator": operator, "values": [labels[key]]}
            for operator, keys in (("In", "matchLabelKeys"), ("NotIn", "mismatchLabelKeys"))
            for key in term.get(keys) or ()
            if key in labels
        ]
        if not added or "labelSelector" not in term:
            return term
        selector = term["labelSelector"]
        expressions = [*selector.get("matchExpressions", ()), *added]
        return {**term, "labelSelector": {**selector, "matchExpressions": expressions}}

    def terms(side: Tree) -> Tree:
        side = edited_each(side, _PREFERRED, lambda each: edited(each, "podAffinityTerm", narrowed))
        return edited_each(side, _REQUIRED, narrowed)

    for side in ("podAffinity", "podAntiAffinity"):
        spec = edited_at(spec, ("affinity", side), terms)
    return edited_each(spec, "topologySpreadConstraints", narrowed)


def _with_gated_condition(pod: Object) -> Object:
    """Add the SchedulingGated condition if the pod has scheduling gates."""
    if not (pod.get("spec") or {}).get("schedulingGates"):
        return pod
    condition = {
        "type": "PodScheduled",
        "status": "False",
        "reason": "SchedulingGated",
        "message": "Scheduling is blocked due to non-empty scheduling gates",
    }
    condition["lastTransitionTime"] = pod["metadata"].get("creationTimestamp", "")
    return {**pod, "status": {**pod["status"], "conditions": [condition]}}


def only_ephemeral_containers(new: Object, old: Object) -> Object:
    """Apply an update of a pod's ``ephemeralcontainers`` subresource.

    Returns the stored pod ``old`` with the metadata and ephemeral containers of ``new``.
    """
    containers = (new.get("spec") or {}).get("ephemeralContainers") or []
    spec = {**(old.get("spec") or {}), "ephemeralContainers": containers}
    return {**old, "metadata": new["metadata"], "spec": spec}


def only_resources(new: Object, old: Object) -> Object:
    """Apply an update of a pod's ``resize`` subresource.

    Returns the stored pod ``old`` with only the metadata and resources taken from ``new``.
    """
    spec, new_spec = old.get("spec") or {}, new.get("spec") or {}
    for name in ("containers", "initContainers"):
        before, after = spec.get(name) or [], new_spec.get(name) or []
        if [each.get("name") for each in before] != [each.get("name") for each in after]:
            # Validation will reject added, removed or renamed containers.
            return new
        merged = [_resized(one, other) for one, other in zip(before, after, strict=True)]
        spec = replaced(spec, name, merged) if merged else spec
    return {
        **old,
        "metadata": new["metadata"],
        "spec": _with_pod_level_defaults(_resized(spec, new_spec)),
    }


def _resized(before: Tree, after: Tree) -> Tree:
    kept = {key: value for key, value in before.items() if key not in _RESIZED}
    return kept | {key: after[key] for key in _RESIZED if key in after}


_RESIZED = ("resources", "resizePolicy")
