"""Actor messages between components: API requests, kubelet calls and proxy calls.

Objects travel as ``Blob`` (JSON bytes, including resourceVersion) and are decoded only where
needed. An ``ApiRequest`` is equivalent to the same request over HTTP: both enter one pipeline.
"""

from kube_actors.actor import ActorError, Blob, message

STORED = "application/vnd.kube-actors.stored+json"
"""Media type for informers: watch events carry the store's bytes unchanged.

Those lack the resourceVersion, which is in the event's ``resource_version``.
"""


@message("api.request")
class ApiRequest:
    """An API request.

    ``path`` has no query, e.g. ``/apis/apps/v1/namespaces/a/deployments/web``. ``content_type``
    describes ``body`` (JSON, YAML or a patch type). ``user`` and ``groups`` identify the caller;
    the server trusts the channel they arrive on. ``headers`` are for the backend of a proxy
    request.
    """

    method: str
    path: str
    query: tuple[tuple[str, str], ...] = ()
    content_type: str = "application/json"
    body: Blob = Blob(b"")
    user: str = ""
    groups: tuple[str, ...] = ()
    accept: str = "application/json"
    headers: tuple[tuple[str, str], ...] = ()


@message("api.response")
class ApiResponse:
    """An API response. ``body`` is JSON; ``warnings`` holds the Warning (299) messages."""

    status: int
    body: Blob
    warnings: tuple[str, ...] = ()


@message("api.response_head")
class ResponseHead:
    """The status and headers of an HTTP response that the API server proxies.

    It is the first message of the stream; the body follows in ``LogChunk`` messages.
    """

    status: int
    headers: tuple[tuple[str, str], ...]


@message("api.watch_event")
class WatchEvent:
    """One event of a Kubernetes watch, with the object as JSON.

    ``type`` is ADDED, MODIFIED, DELETED, BOOKMARK or ERROR. For ERROR the object is a Status.
    """

    type: str
    object: Blob
    resource_version: int


@message("api.watch_batch")
class WatchBatch:
    """Several watch events that an API server sends to a client in one message."""

    events: tuple[WatchEvent, ...]


@message("api.refused")
class ApiRefused(ActorError):
    """A watch or log stream could not be opened; ``body`` is the ``Status``."""

    status: int
    body: Blob


@message("kubelet.read_log")
class ReadLog:
    """A request to a kubelet to stream a container's log, like ``kubectl logs``.

    The replies are ``LogChunk`` messages. ``container`` may be "" if the pod has only one.
    ``since_s`` is the maximum age in seconds. For it, ``tail_lines`` and ``limit_bytes``, -1 means
    no limit.
    """

    namespace: str
    pod: str
    container: str = ""
    follow: bool = False
    previous: bool = False
    timestamps: bool = False
    tail_lines: int = -1
    limit_bytes: int = -1
    since_s: float = -1.0


@message("kubelet.log_chunk")
class LogChunk:
    """A chunk of container output, which may end in the middle of a line."""

    data: Blob


@message("kubelet.read_usage")
class ReadUsage:
    """Request to ``kubelet/<node>`` for its pods' resource usage; the reply is ``NodeUsage``."""


@message("kubelet.read_pods")
class ReadPods:
    """Request to ``kubelet/<node>`` for its PodList; the reply is an ``ApiResponse``."""


@message("kubelet.shut_down")
class ShutDown:
    """Request to ``kubelet/<node>`` for a graceful node shutdown; returns when the pods
    have ended.
    """


@message("kubelet.container_usage")
class ContainerUsage:
    """A container's usage: mean ``cpu_cores`` over the last seconds, resident ``memory_bytes``."""

    name: str
    cpu_cores: float
    memory_bytes: int


@message("kubelet.pod_usage")
class PodUsage:
    """A pod's usage. ``made_up`` names the source of simulated numbers; "" if they are measured."""

    pod_uid: str
    window_s: float
    containers: tuple[ContainerUsage, ...]
    made_up: str = ""


@message("kubelet.node_usage")
class NodeUsage:
    """A node's usage, which is the sum of its pods'. ``at`` is in Unix seconds."""

    at: float
    pods: tuple[PodUsage, ...]


@message("kubelet.refused")
class KubeletRefused(ActorError):
    """The kubelet rejected a request; ``reason`` is NotFound, BadRequest or Internal."""

    reason: str
    text: str


@message("proxy.assign_address")
class AssignAddress:
    """A kubelet asks its node's proxy for the pod's address; idempotent per ``pod_uid``."""

    pod_uid: str
    namespace: str
    name: str


@message("proxy.address_assigned")
class AddressAssigned:
    """The reply to ``AssignAddress``; a pod keeps its address until it is released."""

    ip: str


@message("proxy.release_address")
class ReleaseAddress:
    """One-way message: the pod is gone and its address may be reused."""

    pod_uid: str


@message("proxy.no_address")
class NoAddress(ActorError):
    """The node's pod CIDR is used up."""

    cidr: str
