"""Pod lifecycle logic: pure functions that compute a pod's next actions and its status.

From a pod and its observed state, ``compute_pod_actions`` computes what the kubelet does next and
``compute_status`` what it reports, while ``NodeAllocation`` rejects pods that do not fit the node.
Nothing here is async, so every rule has a table test.

The order of evictions is decided here too.
"""

from kube_actors.node.lifecycle.actions import (
    GRACE_S_MIN,
    POST_START_FAILED,
    TERMINAL,
    Action,
    Finish,
    PodActions,
    Pull,
    Reclaim,
    RunSandbox,
    Signal,
    Start,
    Stop,
    StopSandbox,
    compute_pod_actions,
    restarts_unreported_exit,
)
from kube_actors.node.lifecycle.admission import (
    NodeAllocation,
    NodeInfo,
    PodAllocation,
    allocation_of,
    check_node_constraints,
    node_info_of,
)
from kube_actors.node.lifecycle.assessment import BackoffPolicies, images_of
from kube_actors.node.lifecycle.eviction import STORAGE, DiskUsage, eviction_rank, exceeded_limit
from kube_actors.node.lifecycle.observation import (
    Eviction,
    Observed,
    Problem,
    Rejection,
    Resize,
    recover_runs,
)
from kube_actors.node.lifecycle.oom_score import oom_score_adj
from kube_actors.node.lifecycle.preemption import (
    SYSTEM_CRITICAL_PRIORITY,
    PreemptionCandidate,
    pods_to_preempt,
)
from kube_actors.node.lifecycle.restarts import Role, definition_of, is_outdated, roles
from kube_actors.node.lifecycle.security import limits_of, security_of, unenforced, with_namespaces
from kube_actors.node.lifecycle.shutdown import fails_at_reboot, shutdown_eviction
from kube_actors.node.lifecycle.status import RESIZING, compute_status

__all__ = [
    "SYSTEM_CRITICAL_PRIORITY",
    "GRACE_S_MIN",
    "POST_START_FAILED",
    "RESIZING",
    "STORAGE",
    "TERMINAL",
    "Action",
    "BackoffPolicies",
    "DiskUsage",
    "Eviction",
    "Finish",
    "NodeAllocation",
    "NodeInfo",
    "Observed",
    "PodActions",
    "PodAllocation",
    "PreemptionCandidate",
    "Problem",
    "Pull",
    "Reclaim",
    "Rejection",
    "Resize",
    "Role",
    "RunSandbox",
    "Signal",
    "Start",
    "Stop",
    "StopSandbox",
    "allocation_of",
    "compute_status",
    "compute_pod_actions",
    "restarts_unreported_exit",
    "oom_score_adj",
    "definition_of",
    "eviction_rank",
    "exceeded_limit",
    "fails_at_reboot",
    "images_of",
    "is_outdated",
    "limits_of",
    "node_info_of",
    "pods_to_preempt",
    "recover_runs",
    "roles",
    "security_of",
    "shutdown_eviction",
    "unenforced",
    "check_node_constraints",
    "with_namespaces",
]
