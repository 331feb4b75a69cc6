"""Desired state of a StatefulSet: its ordinals and the revision of each."""

from collections.abc import Mapping, Sequence
from typing import Any

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.controllers.loop import (
    CachedObject,
    OwnerReference,
    Reference,
    identity,
    owners_of,
)
from kube_actors.controllers.objects.int_or_percent import scaled_value
from kube_actors.controllers.objects.pods import PodRecord
from kube_actors.controllers.workloads.controller_revisions import (
    HASH_LABEL,
    TemplateRevision,
    revision_name,
)


@frozen
class VolumeClaim(CachedObject):
    """A cached PersistentVolumeClaim with its owner references."""

    owners: tuple[OwnerReference, ...]
    deleting: bool


@frozen
class StatefulState:
    """A StatefulSet, its pods, its ControllerRevisions, and its pods' PVCs by name.

    ``orphans`` are pods without a controller that are named ``<set>-<ordinal>``.
    """

    statefulset: Object
    pods: Sequence[PodRecord]
    revisions: Sequence[TemplateRevision] = ()
    claims: Mapping[str, VolumeClaim] = field(factory=dict)
    orphans: Sequence[PodRecord] = ()


@frozen
class DesiredState:
    """The desired state of a StatefulSet: which ordinals should exist, and at which revision.

    The ordinals are ``range(first, end)``. ``current`` and ``update`` are the names of its current
    and update ControllerRevisions.
    """

    owner: Reference
    spec: Mapping[str, Any]
    first: int
    end: int
    current: str
    update: str
    now_s: float

    @property
    def ordered(self) -> bool:
        """True if the pod management policy is ``OrderedReady``, so that pods start one by one."""
        return bool(self.spec.get("podManagementPolicy", "OrderedReady") == "OrderedReady")

    @property
    def min_ready_s(self) -> int:
        """Return how long a pod must have been ready before it counts as available."""
        return int(self.spec.get("minReadySeconds", 0))

    @property
    def rolling(self) -> Mapping[str, Any] | None:
        """The ``rollingUpdate`` settings; None if the strategy is ``OnDelete``."""
        strategy = self.spec.get("updateStrategy") or {}
        if strategy.get("type", "RollingUpdate") != "RollingUpdate":
            return None
        return strategy.get("rollingUpdate") or {}

    @property
    def partition(self) -> int:
        """The lowest pod ordinal that a rolling update replaces (``rollingUpdate.partition``)."""
        return self.first + int((self.rolling or {}).get("partition", 0))

    @property
    def unavailable_max(self) -> int:
        """Return how many pods an update may make unavailable."""
        wanted = (self.rolling or {}).get("maxUnavailable", 1)
        return max(1, scaled_value(wanted, self.end - self.first, round_up=False))

    def revision_of(self, ordinal: int) -> str:
        """Return the name of the ControllerRevision that the pod with this ordinal should have.

        That is the current revision below the rolling update's partition, else the update revision.
        """
        return self.current if ordinal < self.partition else self.update

    def well(self, pod: PodRecord | None) -> bool:
        """Check whether a pod exists, is active and has been ready for ``minReadySeconds``."""
        return pod is not None and pod.active and pod.available(self.min_ready_s, self.now_s)


def make_plan(state: StatefulState, owner: Reference, now_s: float) -> DesiredState:
    """Compute a StatefulSet's ordinal range and its current and update revisions."""
    spec = state.statefulset["spec"]
    update = revision_name(state.statefulset, state.revisions)
    current = (state.statefulset.get("status") or {}).get("currentRevision") or update
    first = (spec.get("ordinals") or {}).get("start", 0)
    return DesiredState(owner, spec, first, first + spec.get("replicas", 1), current, update, now_s)


def revision_of(pod: PodRecord) -> str:
    """Return the name of the ControllerRevision that a pod was made from.

    The pod's ``controller-revision-hash`` label holds that name, ``<set>-<hash>``. In pods stored
    in version 1 of this library's data format, the label holds only the hash.
    """
    label = pod.labels.get(HASH_LABEL, "")
    return label if "-" in label or not label else f"{pod.name.rpartition('-')[0]}-{label}"


def ordinal_of(name: str) -> int:
    """Return the number at the end of a pod's name, -1 if there is none."""
    number = name.rpartition("-")[2]
    return int(number) if number.isdecimal() else -1


def volume_claim(obj: Object) -> VolumeClaim:
    """Build a PVC's cache record with its owner references."""
    deleting = bool(obj["metadata"].get("deletionTimestamp"))
    return VolumeClaim(*identity(obj), owners_of(obj), deleting)
