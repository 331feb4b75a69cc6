"""The requests and responses by which commands inspect and administer a running cluster.

They are served under ``/debug/kube-actors``. Both ends decode strictly, and reject unknown input
with a one-line error. The package is light, so a command that only asks need not import a
cluster.
"""

from kube_actors.client.admin_api.requests import (
    REQUEST_BYTES_MAX,
    REQUESTS,
    AddedMember,
    AskedMember,
    ChaosVerb,
    DisarmedAlarm,
    FaultChange,
    Nothing,
    RebuiltStore,
    UpdatedMember,
)
from kube_actors.client.admin_api.status import (
    ClusterStatus,
    MasterState,
    MemberState,
    NodeState,
    StoreState,
)

__all__ = [
    "AddedMember",
    "AskedMember",
    "ChaosVerb",
    "ClusterStatus",
    "DisarmedAlarm",
    "FaultChange",
    "MasterState",
    "MemberState",
    "NodeState",
    "Nothing",
    "REQUESTS",
    "REQUEST_BYTES_MAX",
    "RebuiltStore",
    "StoreState",
    "UpdatedMember",
]
