"""The Kubernetes API client for components and embedders, with informers and leader election.

Requests go to the API servers as ``ApiRequest`` actor messages; nothing here accesses the store.
``Client`` fails over between API servers, ``Informer`` keeps a cache that survives failover, and
``LeaderElector`` picks one active replica.

Watches, the work queue and the event recorder are here too.
"""

from kube_actors.client import messages
from kube_actors.client.apply import MANAGER as APPLY_MANAGER
from kube_actors.client.apply import apply_all, objects_of, read_manifest
from kube_actors.client.client import Client
from kube_actors.client.conditions import Predicate, parse_condition, pod_unready_reason
from kube_actors.client.election import ElectionTimes, LazyLeases, LeaderElector, Renewal
from kube_actors.client.errors import NoResponse
from kube_actors.client.event_recorder import EventRecorder
from kube_actors.client.informer import CacheEntry, Informer
from kube_actors.client.jobs import JobResult
from kube_actors.client.messages import (
    STORED,
    AddressAssigned,
    ApiRefused,
    ApiRequest,
    ApiResponse,
    AssignAddress,
    ContainerUsage,
    KubeletRefused,
    LogChunk,
    NoAddress,
    NodeUsage,
    PodUsage,
    ReadLog,
    ReadPods,
    ReadUsage,
    ReleaseAddress,
    ResponseHead,
    ShutDown,
    StopContainers,
    WatchBatch,
    WatchEvent,
)
from kube_actors.client.rate_limiter import RateLimitedTransport
from kube_actors.client.servers import ServerList
from kube_actors.client.streaming import (
    OpenSession,
    PodHandle,
    PodStream,
    PodStreaming,
    ProxyResponse,
    SessionEnded,
    SessionInput,
    SessionOpened,
    SessionOutput,
    SessionSize,
    send_to_session,
)
from kube_actors.client.targets import ObjectTarget, find_target, split_target
from kube_actors.client.transport import MEANINGS as REQUEST_MEANINGS
from kube_actors.client.transport import FailoverTransport, status_of
from kube_actors.client.waiting import Conditions, accepts_condition_after_name, wait_for
from kube_actors.client.watch import INITIAL_EVENTS_END, Event, Watch
from kube_actors.client.work_queue import MEANINGS as QUEUE_MEANINGS
from kube_actors.client.work_queue import WorkQueue

__all__ = [
    "Client",
    "Conditions",
    "ElectionTimes",
    "Event",
    "EventRecorder",
    "Informer",
    "JobResult",
    "LeaderElector",
    "NoResponse",
    "PodHandle",
    "PodStream",
    "ProxyResponse",
    "ShutDown",
    "Watch",
    "WorkQueue",
    "wait_for",
]
