"""Stands in for the provisioners of the manifests' StorageClasses, which do not run."""

import re
from collections.abc import Sequence
from typing import Final

import anyio

from kube_actors.api import Object
from kube_actors.api.storage import NO_PROVISIONER, PROVISIONED_BY, SIMULATED_VOLUMES
from kube_actors.chaos.record import SimulatedClass
from kube_actors.client import Client

_KINDS: Final = {
    "local": r"local|hostpath|lvm|zfs|directpv",
    "shared": r"nfs|smb|efs|fsx|file|cephfs|gluster|gcsfuse|s3|blob|manila",
    "zonal": r"ebs\.csi|aws-ebs|gce-pd|pd\.csi|azure-disk|disk\.csi\.azure|cinder",
}
"""The kinds of volume, by words in the names of well-known provisioners."""
_REGIONAL: Final = re.compile(r"regional-pd|_zrs|high-availability", re.IGNORECASE)
_PROVISIONING_S: Final = 30.0
"""How long a provisioner among the pods' programs has to create its first volume."""


def volume_kind(storage_class: Object) -> str:
    """Guess the kind of a class's volumes from its provisioner and parameters."""
    name = storage_class["provisioner"].lower()
    kind = next((kind for kind, words in _KINDS.items() if re.search(words, name)), "network")
    is_regional = any(map(_REGIONAL.search, (storage_class.get("parameters") or {}).values()))
    return "network" if kind == "zonal" and is_regional else kind


def _is_foreign(obj: Object) -> bool:
    if obj.get("kind") != "StorageClass":
        return False
    is_ours = obj["provisioner"] == NO_PROVISIONER or obj["provisioner"].startswith("kube-actors.")
    return not is_ours and SIMULATED_VOLUMES not in (obj["metadata"].get("annotations") or ())


async def simulate_provisioners(
    client: Client, manifests: Sequence[Object], *, has_programs: bool
) -> list[SimulatedClass]:
    """Annotate the applied classes that nothing provisions, and return them."""
    if not (classes := list(filter(_is_foreign, manifests))):
        return []
    if has_programs:
        await anyio.sleep(_PROVISIONING_S)
        volumes = (await client.list("persistentvolumes"))["items"]
        active = {(v["metadata"].get("annotations") or {}).get(PROVISIONED_BY) for v in volumes}
        classes = [found for found in classes if found["provisioner"] not in active]
    simulated = []
    for found in classes:
        name, kind = found["metadata"]["name"], volume_kind(found)
        patch = {"metadata": {"annotations": {SIMULATED_VOLUMES: kind}}}
        await client.patch("storageclasses", name, patch)
        simulated.append(SimulatedClass(name, found["provisioner"], kind))
    return simulated
