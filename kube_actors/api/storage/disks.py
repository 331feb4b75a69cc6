"""The identity of a volume that has to be attached to a node before a pod can mount it."""

import hashlib
from typing import Final, NamedTuple

from kube_actors.api.kinds import Object

_MIGRATED: Final = {
    "awsElasticBlockStore": ("ebs.csi.aws.com", "volumeID"),
    "azureDisk": ("disk.csi.azure.com", "diskURI"),
    "cinder": ("cinder.csi.openstack.org", "volumeID"),
    "gcePersistentDisk": ("pd.csi.storage.gke.io", "pdName"),
    "vsphereVolume": ("csi.vsphere.vmware.com", "volumePath"),
}
"""The in-tree sources that Kubernetes hands to a CSI driver, and the field that names the disk."""


class NetworkDisk(NamedTuple):
    """A CSI driver, and its handle for one volume."""

    driver: str
    handle: str

    @property
    def unique_name(self) -> str:
        """The volume's name in a Node's ``volumesInUse``."""
        return f"kubernetes.io/csi/{self.driver}^{self.handle}"

    def attachment_name(self, node: str) -> str:
        """Return the name of the volume's VolumeAttachment for a node."""
        return f"csi-{hashlib.sha256(f'{self.handle}{self.driver}{node}'.encode()).hexdigest()}"


def network_disk(spec: Object) -> NetworkDisk | None:
    """Return the disk in a PersistentVolume's spec, or None if no CSI driver serves the volume."""
    if csi := spec.get("csi"):
        return NetworkDisk(csi.get("driver", ""), csi.get("volumeHandle", ""))
    for source, (driver, field) in _MIGRATED.items():
        if spec.get(source):
            return NetworkDisk(driver, spec[source].get(field, ""))
    return None
