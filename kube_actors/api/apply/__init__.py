"""Who holds which field of an object, and server-side apply, for any ``Kind``.

Every write leaves ``metadata.managedFields`` true: ``created`` and ``updated`` say who set what,
``applied`` merges a configuration into the stored object, refuses what others hold and takes out
what its manager gave up. The semantics are structured-merge-diff's, the texts apimachinery's.
Built-in and custom kinds go one way: their schema says how they merge.
"""

from kube_actors.api.apply.migration import LAST_APPLIED
from kube_actors.api.apply.ownership import Writer
from kube_actors.api.apply.packing import packed, restamped, unpacked
from kube_actors.api.apply.scaling import REPLICAS, SCALE, of_scale, of_workload
from kube_actors.api.apply.unowned import Unmergeable, merged
from kube_actors.api.apply.versions import Convert, unconverted
from kube_actors.api.apply.writing import applied, created, is_same, rechecked, updated

__all__ = [
    "Convert",
    "LAST_APPLIED",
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
    "unpacked",
    "updated",
]
