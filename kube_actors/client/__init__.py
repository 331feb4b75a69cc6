"""The Kubernetes API client for components and embedders, with informers and leader election.

Requests go to the API servers as ``ApiRequest`` actor messages; nothing here accesses the store.
``Client`` fails over between API servers, ``Informer`` keeps a cache that survives failover, and
``LeaderElector`` picks one active replica.

Watches, the work queue and the event recorder are here too. Everything is loaded on first use, so
that a command which needs only ``kubeconfig`` or ``admin_api`` starts quickly.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports

if TYPE_CHECKING:
    from kube_actors.client import messages
    from kube_actors.client.apply import APPLY_MANAGER, apply_all
    from kube_actors.client.client import Client
    from kube_actors.client.conditions import Predicate, parse_condition, pod_unready_reason
    from kube_actors.client.election import ElectionTimes, LazyLeases, LeaderElector, Renewal
    from kube_actors.client.errors import NoResponse
    from kube_actors.client.event_recorder import EventRecorder
    from kube_actors.client.failure_log import FailureLog, is_denial, with_missing_rule
    from kube_actors.client.informer import CacheEntry, Informer
    from kube_actors.client.jobs import JobResult
    from kube_actors.client.manifests import objects_of, read_manifest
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
        ProxyResponse,
        SessionEnded,
        SessionInput,
        SessionOpened,
        SessionOutput,
        SessionSize,
        send_to_session,
    )
    from kube_actors.client.targets import ObjectTarget, find_target, split_target
    from kube_actors.client.transport import (
        REQUEST_MEANINGS,
        RETRIES_MAX,
        USER_AGENT,
        FailoverTransport,
        status_of,
    )
    from kube_actors.client.waiting import Conditions, read_wait, wait_for
    from kube_actors.client.warning_events import describe_warnings
    from kube_actors.client.watch import INITIAL_EVENTS_END, Event, Watch
    from kube_actors.client.work_queue import QUEUE_MEANINGS, WorkQueue
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.client": ["messages"],
            "kube_actors.client.apply": ["apply_all", "APPLY_MANAGER"],
            "kube_actors.client.client": ["Client"],
            "kube_actors.client.conditions": ["Predicate", "parse_condition", "pod_unready_reason"],
            "kube_actors.client.election": [
                "ElectionTimes",
                "LazyLeases",
                "LeaderElector",
                "Renewal",
            ],
            "kube_actors.client.errors": ["NoResponse"],
            "kube_actors.client.event_recorder": ["EventRecorder"],
            "kube_actors.client.failure_log": ["FailureLog", "is_denial", "with_missing_rule"],
            "kube_actors.client.informer": ["CacheEntry", "Informer"],
            "kube_actors.client.jobs": ["JobResult"],
            "kube_actors.client.manifests": ["objects_of", "read_manifest"],
            "kube_actors.client.messages": [
                "STORED",
                "AddressAssigned",
                "ApiRefused",
                "ApiRequest",
                "ApiResponse",
                "AssignAddress",
                "ContainerUsage",
                "KubeletRefused",
                "LogChunk",
                "NoAddress",
                "NodeUsage",
                "PodUsage",
                "ReadLog",
                "ReadPods",
                "ReadUsage",
                "ReleaseAddress",
                "ResponseHead",
                "ShutDown",
                "StopContainers",
                "WatchBatch",
                "WatchEvent",
            ],
            "kube_actors.client.rate_limiter": ["RateLimitedTransport"],
            "kube_actors.client.servers": ["ServerList"],
            "kube_actors.client.streaming": [
                "OpenSession",
                "PodHandle",
                "PodStream",
                "ProxyResponse",
                "SessionEnded",
                "SessionInput",
                "SessionOpened",
                "SessionOutput",
                "SessionSize",
                "send_to_session",
            ],
            "kube_actors.client.targets": ["ObjectTarget", "find_target", "split_target"],
            "kube_actors.client.transport": [
                "FailoverTransport",
                "status_of",
                "REQUEST_MEANINGS",
                "RETRIES_MAX",
                "USER_AGENT",
            ],
            "kube_actors.client.waiting": ["Conditions", "read_wait", "wait_for"],
            "kube_actors.client.warning_events": ["describe_warnings"],
            "kube_actors.client.watch": ["INITIAL_EVENTS_END", "Event", "Watch"],
            "kube_actors.client.work_queue": ["WorkQueue", "QUEUE_MEANINGS"],
        },
    )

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
