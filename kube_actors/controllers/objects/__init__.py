"""Shared controller functions for owners, adoption, names, pods and status.

They work on records and JSON; none calls the API.
"""

from kube_actors.controllers.objects.claims import claim
from kube_actors.controllers.objects.int_or_percent import scaled_value
from kube_actors.controllers.objects.naming import safe_suffix, suffixed
from kube_actors.controllers.objects.owners import (
    BY_CLAIMANT,
    BY_OWNER,
    BY_UID,
    claimant,
    claimant_keys,
    orphan_in,
    owner_keys,
    scale_path,
    workload,
    workload_selector,
)
from kube_actors.controllers.objects.pod_template import (
    POD_TEMPLATE_HASH,
    pod_from,
    template_digest,
    template_hash,
)
from kube_actors.controllers.objects.pods import (
    FINISHED_PHASES,
    PodRecord,
    availability_wait,
    patch_pod_status,
    pod_record,
    ready_since_s,
)
from kube_actors.controllers.objects.selection import (
    chosen_from,
    labelled,
    required_labels_of,
    selecting,
    selectors_for,
)
from kube_actors.controllers.objects.statuses import status_patch, write_status

__all__ = [
    "BY_CLAIMANT",
    "BY_OWNER",
    "BY_UID",
    "FINISHED_PHASES",
    "POD_TEMPLATE_HASH",
    "PodRecord",
    "availability_wait",
    "chosen_from",
    "claim",
    "claimant",
    "claimant_keys",
    "labelled",
    "orphan_in",
    "owner_keys",
    "patch_pod_status",
    "pod_from",
    "pod_record",
    "ready_since_s",
    "required_labels_of",
    "safe_suffix",
    "scale_path",
    "scaled_value",
    "selecting",
    "selectors_for",
    "status_patch",
    "suffixed",
    "template_digest",
    "template_hash",
    "workload",
    "workload_selector",
    "write_status",
]
