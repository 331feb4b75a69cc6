"""Apiserver configuration: names, networks, keys, limits and timeouts, validated when built."""

import ipaddress
from collections.abc import Callable, Mapping
from typing import Protocol

import attrs
from anyio.abc import ByteStream
from attrs.validators import ge, gt

from kube_actors._base.frozen import frozen
from kube_actors.actor import Actor, Address
from kube_actors.api import DEFAULT_RELEASE, Kinds, Object, Release
from kube_actors.apiserver.admission_functions import AdmissionFunction
from kube_actors.apiserver.audit import AuditConfig
from kube_actors.apiserver.oidc import TokenIssuer
from kube_actors.client import LazyLeases

EVENT_TTL_S = 3600.0
"""The default of kube-apiserver's ``--event-ttl``."""


@frozen
class StaticToken:
    """The user and groups that a static bearer token authenticates as."""

    user: str
    groups: tuple[str, ...] = ()


class CoroutinePods(Protocol):
    """The interface for sending HTTP requests, such as webhook calls, to coroutine pods.

    These are simulated pods in which a Python coroutine acts as a container. Unlike other simulated
    pods, they can respond to requests.
    """

    def serves(self, pod: Object) -> bool:
        """Check whether one of a pod's containers runs as a Python coroutine."""

    async def connect(self, actor: Actor, ip: str, port: int) -> ByteStream:
        """Connect from an API server to a pod. Raises OSError."""


@frozen(kw_only=True)
class ApiServerConfig:
    """The apiserver's settings, which are the same on all masters.

    Times are in seconds, and sizes in bytes.

    ``service_account_key_pem`` is a P-256 private key; without it no service account token is
    issued or accepted. ``token_issuers`` are the trusted OpenID Connect providers. Without
    ``audit`` nothing is audited. ``admission_plugins`` are enabled in addition to kube-apiserver's
    defaults. ``advertise_address`` is the endpoint of the ``kubernetes`` Service; "" omits that
    Service. With ``dual_stack``, Services may have IPv6 addresses, from the IPv6 counterpart of
    ``service_cidr``.

    ``node_of`` maps an actor's address to the node whose process hosts it, or to "" for a master.
    An actor on a node may act only for that node. Without ``node_of`` every actor is trusted, as in
    a single-process cluster.

    Requests from actors are limited to ``in_flight_max`` concurrent calls, and to
    ``node_streams_max`` streams per node process. Those streams include a watch for each Secret and
    ConfigMap of the node's pods.

    Over HTTP, the priority levels that are not exempt share ``seats`` concurrent requests
    (kube-apiserver's ``max-requests-inflight`` and ``max-mutating-requests-inflight`` combined).
    ``bodies_bytes_max`` bounds the total of all request bodies, and ``answers_bytes_max`` that of
    all responses being sent. ``long_running_max`` bounds the open watches, logs, exec sessions and
    proxied requests; it is below the connection limit, and exempt levels may exceed it. Each of
    these limits is shared fairly among users, and the excess gets a 429. One body is at most
    ``body_bytes_max``, or ``anonymous_body_bytes_max`` for anonymous users. For per-connection
    limits see ``http.Limits``.

    Each resource keeps its last ``watch_ring_max`` changes for resuming watches, and a watch may
    lag by ``watch_buffer_max`` changes. Neither holds more than ``watch_bytes_max``. Changes
    older than ``compact_interval_s`` are dropped, except for the last hundred.
    """

    stores: tuple[Address, ...]
    release: Release = DEFAULT_RELEASE
    kinds: Kinds = attrs.Factory(lambda self: self.release.kinds, takes_self=True)
    service_cidr: str = "127.96.0.0/16"
    node_port_range: tuple[int, int] = (30000, 32767)
    advertise_address: str = ""
    advertise_port: int = 6443
    issuer: str = "https://kubernetes.default.svc.cluster.local"
    authority_pem: bytes = b""
    service_account_key_pem: bytes = attrs.field(default=b"", repr=False)
    static_tokens: Mapping[str, StaticToken] = attrs.field(factory=dict, repr=False)
    token_issuers: tuple[TokenIssuer, ...] = ()
    admission_plugins: tuple[str, ...] = ()
    disabled_admission_plugins: frozenset[str] = frozenset()
    feature_gates: frozenset[str] = attrs.Factory(lambda self: self.release.gates, takes_self=True)
    """The gates that are on, of those that are off in some version of Kubernetes."""
    admission_functions: tuple[AdmissionFunction, ...] = ()
    coroutine_pods: CoroutinePods | None = None
    dual_stack: bool = False
    anonymous: bool = True
    unenforced: Mapping[str, str] = attrs.field(factory=dict)
    """Warnings returned on creating these built-in resources, which nothing here enforces."""
    scheduler_lease: str = "kube-scheduler"
    """The Lease that ``componentstatuses`` checks for the scheduler; "" without an election."""
    toleration_s: int = attrs.field(default=300, validator=ge(0))
    body_bytes_max: int = attrs.field(default=3 * 1024 * 1024, validator=gt(0))
    anonymous_body_bytes_max: int = attrs.field(default=64 * 1024, validator=gt(0))
    bodies_bytes_max: int = attrs.field(default=64 * 1024 * 1024, validator=gt(0))
    answers_bytes_max: int = attrs.field(default=256 * 1024 * 1024, validator=gt(0))
    in_flight_max: int = attrs.field(default=1000, validator=gt(0))
    node_streams_max: int = attrs.field(default=10_000, validator=gt(0))
    long_running_max: int = attrs.field(default=9000, validator=gt(0))
    seats: int = attrs.field(default=600, validator=gt(0))
    watch_ring_max: int = attrs.field(default=2000, validator=gt(0))
    watch_buffer_max: int = attrs.field(default=4000, validator=gt(0))
    watch_bytes_max: int = attrs.field(default=32 * 1024 * 1024, validator=gt(0))
    watch_timeout_s: float = attrs.field(default=1800.0, validator=gt(0.0))
    bookmark_interval_s: float = attrs.field(default=60.0, validator=gt(0.0))
    compact_interval_s: float = attrs.field(default=300.0, validator=gt(0.0))
    compacts: bool = True
    read_timeout_s: float = attrs.field(default=5.0, validator=gt(0.0))
    bootstrap: bool = True
    standalone: bool = False
    """Leave to controllers and add-ons what is otherwise done in advance, as kube-apiserver does.

    That is the default StorageClass, the ClusterTrustBundle of the serving CA, the rules of the
    aggregated ClusterRoles, and the assumption that the ServiceAccount ``default`` exists. The log
    of a pod without a node is empty.
    """
    authorizes_nodes: bool = True
    """Whether the Node authorizer runs before RBAC."""
    bootstrap_tokens: bool = True
    api_audiences: tuple[str, ...] = ()
    """The audiences of the tokens that the API accepts; by default those of a kind cluster."""
    node_of: Callable[[Address], str] | None = None
    audit: AuditConfig | None = None
    relocates: bool = False
    """Move stored objects into ``service_cidr`` if they were written with another range."""
    pod_cidrs: Mapping[str, str] = attrs.field(factory=dict)
    """The pod CIDR that each Node gets when ``relocates`` moves objects, by node name."""
    event_ttl_s: float = attrs.field(default=EVENT_TTL_S, validator=ge(0.0))
    """How long an Event is kept after its last write; 0 keeps Events forever."""
    lazy_leases: LazyLeases | None = None

    def __attrs_post_init__(self) -> None:
        if "" in self.static_tokens:
            user = self.static_tokens[""].user
            raise ValueError(
                f"the static token of {user!r} is empty: a token needs at least one character"
            )
        if not self.stores:
            raise ValueError("an apiserver needs at least one store member")
        if ipaddress.ip_network(self.service_cidr).num_addresses < 8:
            raise ValueError(f"the service CIDR {self.service_cidr} is too small")
        low, high = self.node_port_range
        if not 0 < low <= high <= 65535:
            raise ValueError(f"bad node port range {low}-{high}")
