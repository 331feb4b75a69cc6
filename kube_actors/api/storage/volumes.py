"""The fields of a PersistentVolume that binding needs, and its matching to claims and nodes."""

from collections.abc import Iterable, Mapping

from kube_actors._base.frozen import frozen
from kube_actors.api.kinds import Object
from kube_actors.api.selectors import NodeTerm, node_term
from kube_actors.api.storage.claims import Claim, size_of


@frozen
class Volume:
    """The fields of a PersistentVolume that volume binding and scheduling need.

    ``revision`` is its resourceVersion. ``terms`` is its node affinity, or None if any node can use
    it. ``driver`` and ``handle`` identify a CSI volume. ``claimed`` is the namespace, name and uid
    from its ``claimRef``.
    """

    name: str
    labels: Mapping[str, str]
    terms: tuple[NodeTerm, ...] | None
    driver: str
    handle: str
    claimed: tuple[str, str, str] | None
    available: bool
    modes: tuple[str, ...]
    size: int
    storage_class: str
    block: bool
    revision: str
    attributes_class: str = ""

    @property
    def kept_for(self) -> str:
        """The ``namespace/name`` of the claim that the volume is reserved for; "" if it is free."""
        return "/".join(self.claimed[:2]) if self.claimed else ""

    def suits(self, claim: Claim) -> bool:
        """Check whether the volume can bind to a claim, ignoring node affinity.

        A pre-bound volume suits only its own claim, regardless of class and labels.
        """
        if self.claimed is not None:
            return self.is_kept_for(claim) and not self.mismatch(claim, of_any_class=True)
        return (
            self.available
            and not self.mismatch(claim)
            and (claim.selector is None or claim.selector.matches(self.labels))
        )

    def is_kept_for(self, claim: Claim) -> bool:
        """Check whether the volume's ``claimRef`` names this claim."""
        return self.claimed in [(claim.namespace, claim.name, uid) for uid in ("", claim.uid)]

    def mismatch(self, claim: Claim, *, of_any_class: bool = False) -> str:
        """Return Kubernetes' message for why the volume does not fit a claim; "" if it fits."""
        if self.size < claim.size:
            return "requested PV is too small"
        if self.storage_class != claim.storage_class and not of_any_class:
            return "storageClassName does not match"
        if self.attributes_class != claim.attributes_class:
            return "volumeAttributesClassName does not match"
        if self.block != claim.block:
            return "incompatible volumeMode"
        return "" if set(claim.modes) <= set(self.modes) else "incompatible accessMode"

    def reaches(self, labels: Mapping[str, str], node_name: str) -> bool:
        """Check whether the volume's node affinity allows this node."""
        return self.terms is None or any(term.matches(labels, node_name) for term in self.terms)


def project_volume(volume: Object) -> Volume:
    """Extract the fields that scheduling needs from a core/v1 PersistentVolume."""
    metadata, spec = volume["metadata"], volume.get("spec") or {}
    required = (spec.get("nodeAffinity") or {}).get("required")
    csi, claimed = spec.get("csi") or {}, spec.get("claimRef")
    return Volume(
        name=metadata["name"],
        labels=metadata.get("labels") or {},
        terms=None
        if required is None
        else tuple(node_term(term) for term in required.get("nodeSelectorTerms") or ()),
        driver=csi.get("driver", ""),
        handle=csi.get("volumeHandle", ""),
        claimed=None
        if claimed is None
        else (claimed.get("namespace", ""), claimed.get("name", ""), claimed.get("uid", "")),
        available=(volume.get("status") or {}).get("phase") in (None, "Pending", "Available")
        and "deletionTimestamp" not in metadata,
        modes=tuple(spec.get("accessModes") or ()),
        size=size_of(spec.get("capacity")),
        storage_class=spec.get("storageClassName") or "",
        block=spec.get("volumeMode") == "Block",
        revision=metadata.get("resourceVersion", ""),
        attributes_class=spec.get("volumeAttributesClassName", ""),
    )


def smallest(volumes: Iterable[Volume], *, fewest_modes: bool = False) -> Volume | None:
    """Choose among volumes that match a claim: a pre-bound one if any, otherwise the smallest.

    ``fewest_modes`` ranks by the number of access modes before size, as Kubernetes' volume
    controller does and its scheduler does not.
    """

    def rank(volume: Volume) -> tuple[bool, int, int, str]:
        return (
            volume.claimed is None,
            len(volume.modes) if fewest_modes else 0,
            volume.size,
            volume.name,
        )

    return min(volumes, key=rank, default=None)
