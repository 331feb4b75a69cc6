"""Rollout state: a Deployment's ReplicaSets, split into the new one and the old ones."""

from collections.abc import Sequence

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.controllers.objects.pod_template import template_digest
from kube_actors.controllers.workloads.deployment import rollout
from kube_actors.controllers.workloads.deployment.replicasets import RevisionRecord
from kube_actors.controllers.workloads.deployment.rollout import Strategy


@frozen
class RolloutState:
    """A Deployment's rollout state: its strategy, new ReplicaSet and old ReplicaSets."""

    deployment: Object
    plan: Strategy
    digest: str
    new: RevisionRecord | None
    old: tuple[RevisionRecord, ...]

    @property
    def everything(self) -> tuple[RevisionRecord, ...]:
        """All ReplicaSets: the old ones from oldest to newest, then the new one."""
        return self.old if self.new is None else (*self.old, self.new)

    @property
    def collisions(self) -> int:
        """The number of template hash collisions (``status.collisionCount``)."""
        return int((self.deployment.get("status") or {}).get("collisionCount", 0))


def survey(deployment: Object, owned: Sequence[RevisionRecord]) -> RolloutState:
    """Split a Deployment's ReplicaSets into the new one (current template) and the old ones."""
    digest = template_digest(deployment["spec"]["template"])
    ordered = sorted(owned, key=lambda replicaset: (replicaset.created_s, replicaset.name))
    same = [replicaset for replicaset in ordered if replicaset.template == digest]
    # Prefer a non-empty set: earlier releases may have left an older duplicate scaled to zero.
    new = min(same, key=lambda replicaset: replicaset.replicas == 0, default=None)
    old = tuple(replicaset for replicaset in ordered if replicaset is not new)
    return RolloutState(deployment, rollout.strategy_of(deployment["spec"]), digest, new, old)
