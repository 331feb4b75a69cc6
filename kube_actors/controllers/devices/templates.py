"""Creates pods' ResourceClaims from templates and records their names in the pod status.

The name is derived from the pod's UID, so a retry after a crash finds the existing claim.
"""

import hashlib
from collections.abc import Iterable

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.controllers.loop import (
    Announce,
    CachedObject,
    Controller,
    Create,
    Effect,
    Emit,
    Reference,
    Round,
    View,
    Watch,
    Whole,
    identity,
    key_of,
    own_key,
    split_key,
    whole,
)
from kube_actors.controllers.objects.pods import patch_pod_status

POD_CLAIM_NAME = "resource.kubernetes.io/pod-claim-name"
_TEMPLATES = "resourceclaimtemplates"


@frozen
class WantingPod(CachedObject):
    """A cached pod with the ResourceClaims that must still be created for it from templates.

    ``wanted`` holds a (claim name in the pod spec, template name) pair for each.
    """

    wanted: tuple[tuple[str, str], ...]


@frozen
class PodClaimTemplates:
    """A pod and the template of each claim it still needs; None for a missing template."""

    pod: WantingPod
    templates: tuple[Whole | None, ...]


def _wanting_pod(pod: Object) -> WantingPod:
    made = {each["name"] for each in (pod.get("status") or {}).get("resourceClaimStatuses") or ()}
    wanted = tuple(
        (each["name"], each["resourceClaimTemplateName"])
        for each in pod.get("spec", {}).get("resourceClaims") or ()
        if "resourceClaimTemplateName" in each and each["name"] not in made
    )
    return WantingPod(*identity(pod), () if "deletionTimestamp" in pod["metadata"] else wanted)


def _gather(view: View, key: str) -> PodClaimTemplates | None:
    pod = view.get("pods", *split_key(key))
    if pod is None or not pod.wanted:
        return None
    return PodClaimTemplates(
        pod, tuple(view.get(_TEMPLATES, pod.namespace, name) for _, name in pod.wanted)
    )


def reconcile(state: PodClaimTemplates, _round: Round) -> tuple[Effect, ...]:
    """Create a ResourceClaim from each existing template and record it in the pod's status."""
    pod, claim_statuses = state.pod, []
    about, failed = (
        Reference("v1", "Pod", pod.namespace, pod.name, pod.uid),
        "FailedResourceClaimCreation",
    )
    effects: list[Effect] = []
    for (own_name, name), template in zip(pod.wanted, state.templates, strict=True):
        if template is None:
            text = f'PodResourceClaim {own_name}: resource claim template "{name}" not found'
            effects.append(Emit(about, failed, text, "Warning"))
            continue
        claim = _claim(about, own_name, template.object().get("spec", {}))
        effects.append(
            Create(claim, Announce(about, failed_reason=failed, failed_message="{error}"))
        )
        claim_statuses.append({"name": own_name, "resourceClaimName": claim["metadata"]["name"]})
    if claim_statuses:
        effects.append(patch_pod_status(pod, {"resourceClaimStatuses": claim_statuses}))
    return tuple(effects)


def _claim(pod: Reference, own_name: str, template: Object) -> Object:
    given, suffix = (
        template["metadata"],
        hashlib.sha256(f"{pod.uid}/{own_name}".encode()).hexdigest(),
    )
    prefix = f"{pod.name}-{own_name}"[:54].rstrip(".") + "-"
    metadata = {
        "name": prefix + suffix[:8],
        "generateName": prefix,
        "namespace": pod.namespace,
        "labels": given.get("labels"),
        "annotations": {**given.get("annotations", {}), POD_CLAIM_NAME: own_name},
        "ownerReferences": [pod.as_controller()],
    }
    return {
        "apiVersion": "resource.k8s.io/v1",
        "kind": "ResourceClaim",
        "metadata": metadata,
        "spec": template.get("spec", {}),
    }


def _templates(pod: WantingPod) -> Iterable[str]:
    return [key_of(pod.namespace, name) for _, name in pod.wanted]


def _waiting(view: View, old: Whole | None, new: Whole | None) -> Iterable[str]:
    pods = view.indexed("pods", "template", *own_key(view, old, new))
    return [key_of(pod.namespace, pod.name) for pod in pods]


DEVICE_CLAIMS: Controller[PodClaimTemplates] = Controller(
    name="resourceclaim",
    source="resource_claim",
    account="resource-claim-controller",
    watches=(
        Watch(_TEMPLATES, whole, _waiting),
        Watch(
            "pods", _wanting_pod, own_key, {"template": _templates}, with_fields=("resourceClaims",)
        ),
    ),
    gather=_gather,
    reconcile=reconcile,
    idle_without=_TEMPLATES,
)
