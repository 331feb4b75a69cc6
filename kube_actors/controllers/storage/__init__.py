"""Storage controllers: volume binding, attach/detach, ephemeral volumes and in-use protection.

Admission adds a protection finalizer; ``protection`` removes it once the object is unused.
"""

from kube_actors.controllers.storage.attachment import ATTACH_DETACH
from kube_actors.controllers.storage.binder import VOLUME_BINDER
from kube_actors.controllers.storage.ephemeral import EPHEMERAL_VOLUMES
from kube_actors.controllers.storage.protection import PV_PROTECTION, PVC_PROTECTION, VAC_PROTECTION

__all__ = [
    "ATTACH_DETACH",
    "EPHEMERAL_VOLUMES",
    "PVC_PROTECTION",
    "PV_PROTECTION",
    "VAC_PROTECTION",
    "VOLUME_BINDER",
]
