"""What people and a running cluster say to each other through the debug door: requests and status.

Both ends read strictly and refuse what they do not know, in one line. It is light on purpose: a
command that only asks must not load a whole cluster.
"""

from kube_actors.debug.api_faults import (
    EVENTS,
    KINDS,
    ApiChaos,
    ApiFault,
    ApiFaults,
    FaultHit,
    FaultKind,
    FaultRule,
    StandingRule,
)
from kube_actors.debug.requests import (
    REQUEST_BYTES_MAX,
    REQUESTS,
    AddedMember,
    AskedMember,
    ChaosVerb,
    DisarmedAlarm,
    Nothing,
    RebuiltStore,
    UpdatedMember,
)
from kube_actors.debug.status import (
    ClusterStatus,
    MasterState,
    MemberState,
    NodeState,
    StoreState,
)
from kube_actors.debug.trace import WRITES, AskedTrace, Trace, Traced

__all__ = [
    "AddedMember",
    "ApiChaos",
    "ApiFault",
    "ApiFaults",
    "AskedMember",
    "AskedTrace",
    "ChaosVerb",
    "ClusterStatus",
    "DisarmedAlarm",
    "EVENTS",
    "FaultHit",
    "FaultKind",
    "FaultRule",
    "KINDS",
    "MasterState",
    "MemberState",
    "NodeState",
    "Nothing",
    "REQUESTS",
    "REQUEST_BYTES_MAX",
    "RebuiltStore",
    "StandingRule",
    "StoreState",
    "Trace",
    "Traced",
    "UpdatedMember",
    "WRITES",
]
