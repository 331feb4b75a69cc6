"""Server-side apply and field ownership (``managedFields``), for any ``Kind``.

Every write keeps ``metadata.managedFields`` current. ``created`` and ``updated`` record which
manager set which field. ``applied`` merges a configuration into the stored object, rejects changes
to fields that other managers own, and removes fields that its manager no longer specifies. The
semantics are structured-merge-diff's and the messages apimachinery's. Built-in and custom kinds
share one implementation, driven by their schemas.
"""

from kube_actors.api.apply.fields import union
from kube_actors.api.apply.ownership import Writer
from kube_actors.api.apply.packing import packed, restamped, unpacked
from kube_actors.api.apply.scaling import REPLICAS, SCALE, of_scale, of_workload
from kube_actors.api.apply.unowned import Unmergeable, merged
from kube_actors.api.apply.versions import Convert, unconverted
from kube_actors.api.apply.writing import applied, created, is_same, rechecked, updated

__all__ = [
    "Convert",
    "REPLICAS",
    "SCALE",
    "Unmergeable",
    "Writer",
    "applied",
    "created",
    "is_same",
    "merged",
    "of_scale",
    "of_workload",
    "packed",
    "rechecked",
    "restamped",
    "unconverted",
    "union",
    "unpacked",
    "updated",
]
