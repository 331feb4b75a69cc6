"""JSON Patch, JSON Merge Patch and strategic merge patch.

Nothing is modified in place: a result shares its untouched parts with the document. A malformed
patch is a 400 ``StatusError``, one that cannot be applied to this document a 422.
"""

from kube_actors.api.patches.equality import same
from kube_actors.api.patches.json_patch import check_operations, json_patch
from kube_actors.api.patches.merge_patch import merge_patch
from kube_actors.api.patches.merge_rules import merge_rules
from kube_actors.api.patches.strategic import strategic_merge_patch

__all__ = [
    "check_operations",
    "json_patch",
    "merge_patch",
    "merge_rules",
    "same",
    "strategic_merge_patch",
]
