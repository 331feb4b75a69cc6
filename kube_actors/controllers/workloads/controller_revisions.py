"""ControllerRevision history for StatefulSets and DaemonSets.

A ControllerRevision holds one pod template as a patch of its owner. ``kubectl rollout history`` and
``undo`` read it, and a controller uses it to create pods from an older template during a partial
update. It is named after the template's hash; a reused template gets the next revision number.
"""

from collections.abc import Sequence

import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.api.manifest import kept_json
from kube_actors.controllers.loop import (
    CachedObject,
    Create,
    Delete,
    Effect,
    controller_uid,
    identity,
    reference_to,
)
from kube_actors.controllers.objects.pod_template import template_digest, template_hash

HASH_LABEL = "controller-revision-hash"


@frozen
class TemplateRevision(CachedObject):
    """A cached ControllerRevision: its pod ``template`` as JSON and that template's hash."""

    owner_uid: str
    revision: int
    digest: str
    template: bytes

    def object(self) -> Object:
        """Decode and return a fresh copy of the pod template."""
        return orjson.loads(self.template)  # type: ignore[no-any-return]


def template_revision(obj: Object) -> TemplateRevision:
    """Build the cache record of a ControllerRevision."""
    data = obj.get("data")
    spec = (data.get("spec") if isinstance(data, dict) else None) or {}
    template = {key: value for key, value in (spec.get("template") or {}).items() if key[0] != "$"}
    return TemplateRevision(
        *identity(obj),
        owner_uid=controller_uid(obj),
        revision=int(obj.get("revision") or 0),
        digest=template_digest(template),
        template=kept_json(template),
    )


def _recorded(digest: str, known: Sequence[TemplateRevision]) -> TemplateRevision | None:
    same = (one for one in known if one.digest == digest)
    return max(same, key=lambda one: one.revision, default=None)


def revision_name(workload: Object, known: Sequence[TemplateRevision]) -> str:
    """Return the ControllerRevision name for a workload's pod template: ``<workload>-<hash>``.

    If a revision in ``known`` already holds the template, its name is returned, because pods are
    labelled with it. This matters when an older version of kube_actors computed a different hash.
    """
    digest = template_digest(workload["spec"]["template"])
    mine = _recorded(digest, known)
    return mine.name if mine else f"{workload['metadata']['name']}-{template_hash(digest)}"


def record_template(
    workload: Object, known: Sequence[TemplateRevision], *, hash_label: str = HASH_LABEL
) -> tuple[Effect, ...]:
    """Return the write that makes a workload's pod template its latest ControllerRevision.

    ``known`` are its existing revisions. ``hash_label`` is the key of the label that holds a
    revision's hash. The workload's annotations are copied, so that ``kubectl rollout history``
    shows the change cause.
    """
    owner, template = reference_to(workload), workload["spec"]["template"]
    digest = template_digest(template)
    highest = max((one.revision for one in known), default=0)
    mine = _recorded(digest, known)
    if mine is not None:
        if mine.revision == highest:
            return ()
        return (mine.patch("ControllerRevision", revision=highest + 1),)
    labels = (template.get("metadata") or {}).get("labels") or {}
    revision = {
        "apiVersion": "apps/v1",
        "kind": "ControllerRevision",
        "metadata": {
            "name": revision_name(workload, known),
            "namespace": owner.namespace,
            "labels": {**labels, hash_label: template_hash(digest)},
            "annotations": workload["metadata"].get("annotations") or {},
            "ownerReferences": [owner.as_controller()],
        },
        "data": {"spec": {"template": {**template, "$patch": "replace"}}},
        "revision": highest + 1,
    }
    return (Create(revision),)


def forget_old(
    known: Sequence[TemplateRevision], in_use: frozenset[str], limit: int
) -> tuple[Effect, ...]:
    """Delete the oldest unused revisions beyond ``limit``; a negative limit keeps all."""
    if limit < 0:
        return ()
    idle = [one for one in known if one.name not in in_use]
    surplus = sorted(idle, key=lambda one: (one.revision, one.name))[: max(0, len(idle) - limit)]
    return tuple(Delete("ControllerRevision", one.namespace, one.name, one.uid) for one in surplus)
