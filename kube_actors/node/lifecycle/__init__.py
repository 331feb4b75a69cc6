"""Pod lifecycle logic: pure functions that compute a pod's next actions and its status.

From a pod and its observed state, ``decide`` computes what the kubelet does next and
``compute_status`` what it reports, while ``NodeAllocation`` rejects pods that do not fit the node.
Nothing here is async, so every rule has a table test.
"""

from kube_actors.node.lifecycle.actions import (
    GRACE_S_MIN,
    POST_START_FAILED,
    TERMINAL,
    Action,
    Finish,
    Plan,
    Pull,
    Reclaim,
    RunSandbox,
    Signal,
    Start,
    Stop,
    StopSandbox,
    decide,
)
from kube_actors.node.lifecycle.admission import (
    NodeAllocation,
    NodeInfo,
    PodAllocation,
    offer_of,
    share_of,
    unsuited,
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
from kube_actors.node.lifecycle.preemption import CRITICAL, PreemptionCandidate, preempted
from kube_actors.node.lifecycle.restarts import Role, definition_of, is_outdated, roles
from kube_actors.node.lifecycle.security import limits_of, security_of, unenforced, with_namespaces
from kube_actors.node.lifecycle.status import RESIZING, compute_status

__all__ = [
    "CRITICAL",
    "PreemptionCandidate",
    "preempted",
    "Action",
    "Eviction",
    "Finish",
    "GRACE_S_MIN",
    "Observed",
    "POST_START_FAILED",
    "RESIZING",
    "Resize",
    "Signal",
    "NodeInfo",
    "BackoffPolicies",
    "Plan",
    "Problem",
    "Pull",
    "Reclaim",
    "Rejection",
    "Role",
    "NodeAllocation",
    "RunSandbox",
    "STORAGE",
    "PodAllocation",
    "Start",
    "Stop",
    "StopSandbox",
    "TERMINAL",
    "DiskUsage",
    "compute_status",
    "decide",
    "definition_of",
    "eviction_rank",
    "exceeded_limit",
    "images_of",
    "is_outdated",
    "limits_of",
    "offer_of",
    "recover_runs",
    "roles",
    "security_of",
    "share_of",
    "unenforced",
    "unsuited",
    "with_namespaces",
]
