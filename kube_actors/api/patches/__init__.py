"""The three ways to change an object without sending all of it.

Nothing is changed in place: a result shares with the document whatever the patch did not touch.
A malformed patch is a 400 ``StatusError``, one that does not fit this document a 422.
"""

from kube_actors.api.patches.equality import same
from kube_actors.api.patches.json_patch import check_operations, json_patch
from kube_actors.api.patches.merge_patch import merge_patch
from kube_actors.api.patches.merge_rules import MergeRules, merge_rules
from kube_actors.api.patches.strategic import strategic_merge_patch

__all__ = [
    "MergeRules",
    "check_operations",
    "json_patch",
    "merge_patch",
    "merge_rules",
    "same",
    "strategic_merge_patch",
]
