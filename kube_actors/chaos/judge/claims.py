"""Finds the PersistentVolumeClaims whose data an upgrade or a rollback has left behind. Pure."""

import re
from collections.abc import Iterable, Iterator
from datetime import datetime

from kube_actors.api import Object, containers_of
from kube_actors.chaos.judge.findings import LostClaim, RunFinding
from kube_actors.chaos.plan import ROLLBACK, UPGRADE, name_of
from kube_actors.chaos.record import Record


def judge_claims(record: Record) -> Iterator[RunFinding]:
    """Yield a finding for each claim that pods could write to, and that is gone or unused."""
    if not any(hit.fault.name in (UPGRADE, ROLLBACK.group) for hit in record.hits):
        return
    objects = record.objects
    before = (pod for workload in record.application.workloads.values() for pod in workload.pods)
    claims = {name_of(claim): claim for claim in objects.get("persistentvolumeclaims", ())}
    for name in sorted(_written_claims(before)):
        claim = claims.get(name)
        if _was_scaled_away(name, objects.get("statefulsets", ())):
            continue
        if claim is None or claim["metadata"].get("deletionTimestamp") or _is_new(claim, record):
            yield RunFinding("lost-claim", name, record.end_s, LostClaim(is_deleted=True))
        # After a failure, the pods that would mount the claim may just be missing.
        elif not (record.stop or name in _claims_in_use(record)):
            yield RunFinding("lost-claim", name, record.end_s, LostClaim(is_deleted=False))


def _mounts(namespace: str, spec: Object) -> Iterator[tuple[str, Object]]:
    """Yield each mount of a claim in a pod's containers, with the name of the claim."""
    claims = {
        volume["name"]: f"persistentvolumeclaim/{namespace}/{source['claimName']}"
        for volume in spec.get("volumes", ())
        if (source := volume.get("persistentVolumeClaim"))
    }
    for container in containers_of(spec):
        for mount in (*container.get("volumeMounts", ()), *container.get("volumeDevices", ())):
            if mount["name"] in claims:
                yield claims[mount["name"]], mount


def _written_claims(pods: Iterable[Object]) -> set[str]:
    mounts = (each for pod in pods for each in _mounts(pod["metadata"]["namespace"], pod["spec"]))
    return {claim for claim, mount in mounts if not mount.get("readOnly")}


def _claims_in_use(record: Record) -> set[str]:
    """Return the claims that the final pods mount, or those that a workload would create."""
    used: set[str] = set()
    for plural in ("pods", "deployments", "statefulsets", "cronjobs"):
        for obj in record.objects.get(plural, ()):
            pod = obj["spec"].get("jobTemplate", obj)["spec"].get("template", obj)
            if not obj["metadata"].get("deletionTimestamp"):
                used.update(dict(_mounts(obj["metadata"]["namespace"], pod["spec"])))
    return used


def _is_new(claim: Object, record: Record) -> bool:
    created = datetime.fromisoformat(claim["metadata"]["creationTimestamp"])
    return created.timestamp() > record.epoch_s


def _was_scaled_away(claim: str, stateful_sets: Iterable[Object]) -> bool:
    """Check whether a claim belongs to a replica that its StatefulSet no longer has."""
    for each in stateful_sets:
        metadata, spec = each["metadata"], each["spec"]
        for template in spec.get("volumeClaimTemplates", ()):
            stem = f"{metadata['namespace']}/{template['metadata']['name']}-{metadata['name']}"
            ordinal = re.fullmatch(rf"persistentvolumeclaim/{re.escape(stem)}-(\d+)", claim)
            if ordinal and int(ordinal[1]) >= spec.get("replicas", 1) > 0:
                return True
    return False
