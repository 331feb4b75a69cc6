"""The volumes that stand in for those of a StorageClass whose provisioner does not run. Pure."""

from collections.abc import Mapping, Sequence
from typing import Final
from zlib import crc32

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.api.storage import SIMULATED_VOLUMES, VOLUME_KINDS, Claim, StorageClass
from kube_actors.controllers.loop import CachedObject, identity

_ZONE: Final = "topology.kubernetes.io/zone"
HOSTNAME: Final = "kubernetes.io/hostname"


@frozen
class Location(CachedObject):
    """A cached Node, with the labels that say where it is."""

    labels: Mapping[str, str]


def location(node: Object) -> Location:
    """Build a Node's cache record for provisioning."""
    return Location(*identity(node), node["metadata"].get("labels") or {})


def volume_source(
    kind: str, claim: Claim, storage_class: StorageClass, nodes: Sequence[Location]
) -> Object:
    """Return the source and node affinity of a claim's volume.

    Raises ValueError, with the message for the claim's event, if there can be no such volume.
    """
    if kind not in VOLUME_KINDS:
        raise ValueError(
            f"the class's annotation {SIMULATED_VOLUMES} is {kind!r}: "
            f"expected one of {', '.join(VOLUME_KINDS)}"
        )
    name = f"pvc-{claim.uid}"
    if kind == "shared":
        return {"nfs": {"server": "simulated.invalid", "path": f"/{name}"}}
    if kind != "network" and "ReadWriteMany" in claim.modes and not claim.block:
        raise ValueError(f"a {kind} disk cannot be ReadWriteMany: use a class of shared volumes")
    allowed = sorted((n for n in nodes if _allows(claim, storage_class, n)), key=lambda n: n.name)
    if not allowed:
        raise ValueError("no node is in the class's allowedTopologies")
    node = allowed[crc32(claim.uid.encode()) % len(allowed)]
    if kind == "local":
        path = {"path": f"/claims/{name}", "type": "DirectoryOrCreate"}
        return {"hostPath": path, **affinity(HOSTNAME, node.labels.get(HOSTNAME, node.name))}
    # The name of an in-tree provisioner, such as kubernetes.io/aws-ebs, is not a driver's name.
    driver = ".".join(reversed(storage_class.provisioner.split("/"))).replace("_", "-")[-63:]
    zone = node.labels.get(_ZONE) if kind == "zonal" else None
    source = {"csi": {"driver": driver.lstrip("-."), "volumeHandle": name}}
    return source | affinity(_ZONE, zone) if zone else source


def _allows(claim: Claim, storage_class: StorageClass, node: Location) -> bool:
    if claim.selected_node:
        return node.name == claim.selected_node
    terms = storage_class.topologies
    return terms is None or any(term.matches(node.labels, node.name) for term in terms)


def affinity(label: str, value: str) -> Object:
    """Return the part of a volume's spec that confines it to the nodes with a label."""
    term = {"matchExpressions": [{"key": label, "operator": "In", "values": [value]}]}
    return {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}
