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
    request. API faults apply only to a request with a ``user_agent``.

    ``grants`` are RBAC rules that the user has besides those of its stored bindings: pairs of
    a namespace ("" for the whole cluster) and a PolicyRule as JSON.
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
    user_agent: str = ""
    grants: tuple[tuple[str, str], ...] = ()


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
    """The API server rejected a watch or log stream; ``body`` is the ``Status`` as JSON.

    It also fails a call that met an API fault, which must not be sent to another server.
    """

    status: int
    body: Blob


@message("kubelet.read_log")
class ReadLog:
    """A request to a kubelet to stream a container's log, like ``kubectl logs``.

    The replies are ``LogChunk`` messages. ``container`` may be "" if the pod has only one.
    ``since_s`` is the maximum age in seconds. For it, ``tail_lines`` and ``limit_bytes``, -1 means
    no limit. ``uid`` tells the pod from an earlier one of the same name.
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
    uid: str = ""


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
    """A request to a kubelet for a graceful node shutdown; it replies once its pods have ended."""


@message("kubelet.stop_containers")
class StopContainers:
    """A request to a kubelet to stop its containers within ``grace_s``, and start no others.

    Unlike after ``ShutDown``, only pods that cannot restart fail: the others run again when the
    node does. The kubelet replies once the containers have exited.
    """

    grace_s: float


@message("kubelet.container_usage")
class ContainerUsage:
    """The CPU and memory usage of a container.

    ``cpu_cores`` is the mean over the last few seconds, and ``memory_bytes`` the resident memory.
    """

    name: str
    cpu_cores: float
    memory_bytes: int


@message("kubelet.pod_usage")
class PodUsage:
    """The CPU and memory usage of a pod's containers.

    If the numbers are simulated, ``made_up`` says where they come from. It is "" if they were
    measured.
    """

    pod_uid: str
    window_s: float
    containers: tuple[ContainerUsage, ...]
    made_up: str = ""


@message("kubelet.node_usage")
class NodeUsage:
    """The CPU and memory usage of each pod on a node, at the Unix time ``at``."""

    at: float
    pods: tuple[PodUsage, ...]


@message("kubelet.refused")
class KubeletRefused(ActorError):
    """The kubelet rejected a request; ``reason`` is NotFound, BadRequest or Internal."""

    reason: str
    text: str


@message("proxy.assign_address")
class AssignAddress:
    """A kubelet's request to its node's proxy to allocate a pod IP.

    Repeating the request for the same ``pod_uid`` returns the same address.
    """

    pod_uid: str
    namespace: str
    name: str


@message("proxy.address_assigned")
class AddressAssigned:
    """The reply to ``AssignAddress``; a pod keeps its address until it is released."""

    ip: str


@message("proxy.release_address")
class ReleaseAddress:
    """A kubelet's notice to its node's proxy that a pod is gone, so that its IP can be reused.

    There is no reply.
    """

    pod_uid: str


@message("proxy.no_address")
class NoAddress(ActorError):
    """No pod IP could be allocated, because every address of the node's pod CIDR is in use."""

    cidr: str
