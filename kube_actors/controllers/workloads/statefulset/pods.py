"""Builds a StatefulSet's pods: name, hostname and PVC volumes."""

from collections.abc import Mapping
from typing import Any

from kube_actors.controllers.loop import Announce, Create, Delete, Effect
from kube_actors.controllers.objects.pod_template import pod_from
from kube_actors.controllers.objects.pods import PodRecord
from kube_actors.controllers.workloads.controller_revisions import HASH_LABEL
from kube_actors.controllers.workloads.statefulset.claims import claim_names, missing_claims
from kube_actors.controllers.workloads.statefulset.plan import (
    DesiredState,
    StatefulState,
    ordinal_of,
)

POD_NAME = "statefulset.kubernetes.io/pod-name"
POD_INDEX = "apps.kubernetes.io/pod-index"


def deletion(plan: DesiredState, pod: PodRecord) -> Delete:
    """Return the effect that deletes a pod and emits an event."""
    text = f"delete Pod {pod.name} in StatefulSet {plan.owner.name}"
    failed = f"{text} failed error: {{error}}"
    announce = Announce(
        plan.owner, "SuccessfulDelete", f"{text} successful", "FailedDelete", failed
    )
    return Delete("Pod", pod.namespace, pod.name, pod.uid, announce=announce)


def named(pod: PodRecord) -> list[Effect]:
    """Return a patch that restores a StatefulSet pod's name and index labels, if they are wrong.

    The labels let a Service select a single pod.
    """
    if pod.labels.get(POD_NAME) == pod.name or pod.deleting:
        return []
    labels = {POD_NAME: pod.name, POD_INDEX: str(ordinal_of(pod.name))}
    return [pod.patch("Pod", any_version=True, metadata={"labels": labels})]


def creation(state: StatefulState, plan: DesiredState, ordinal: int) -> list[Effect]:
    """Return effects that create an ordinal's missing PVCs and then its pod."""
    wanted = plan.revision_of(ordinal)
    older = next((one for one in state.revisions if one.name == wanted), None)
    template = plan.spec["template"] if older is None else older.object()
    if older is None:
        wanted = plan.update
    owner, name = plan.owner, f"{plan.owner.name}-{ordinal}"
    labels = {POD_NAME: name, POD_INDEX: str(ordinal), HASH_LABEL: wanted}
    spec = _spec(plan, template, name)
    pod = pod_from(template, owner, name, generate_name=f"{owner.name}-", labels=labels, spec=spec)
    text = f"create Pod {name} in StatefulSet {owner.name} successful"
    failed = f"create Pod {name} in StatefulSet {owner.name} failed error: {{error}}"
    announce = Announce(owner, "SuccessfulCreate", text, "FailedCreate", failed)
    return [*missing_claims(state, plan, name), Create(pod, announce)]


def _spec(plan: DesiredState, template: Mapping[str, Any], name: str) -> dict[str, Any]:
    """Return a pod's stable hostname and volumes; its PVCs replace volumes of the same name."""
    claims = claim_names(plan.spec, name)
    theirs = (template.get("spec") or {}).get("volumes") or ()
    volumes = [volume for volume in theirs if volume.get("name") not in claims]
    volumes += [
        {"name": volume, "persistentVolumeClaim": {"claimName": claim}}
        for volume, claim in claims.items()
    ]
    spec: dict[str, Any] = {"hostname": name}
    if plan.spec.get("serviceName"):
        spec["subdomain"] = plan.spec["serviceName"]
    if volumes:
        spec["volumes"] = volumes
    return spec
