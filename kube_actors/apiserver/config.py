"""What one apiserver is told: names, networks, keys and times, validated on construction."""

import ipaddress
from collections.abc import Callable, Mapping

import attrs
from attrs.validators import ge, gt

from kube_actors.actor import Address
from kube_actors.api import BUILTIN, Kinds
from kube_actors.apiserver.audit import AuditConfig
from kube_actors.apiserver.oidc import TokenIssuer


@attrs.frozen
class StaticToken:
    """Who a bearer token stands for."""

    user: str
    groups: tuple[str, ...] = ()


@attrs.frozen(kw_only=True)
class ApiServerConfig:
    """Times in seconds, sizes in bytes. All masters of a cluster share the same values.

    ``service_account_key_pem`` is a P-256 private key shared by all masters; without it no
    service-account token is issued or accepted. ``advertise_address`` is what the ``kubernetes``
    Service leads to; "" leaves that Service out. ``node_of`` names the node in whose process an
    address lives, "" for a master's: what comes from there may act for that node only. Without it
    every actor is trusted, as in a cluster of one process. Without ``audit`` nothing is audited.
    ``token_issuers`` are OpenID Connect providers whose users are known here.
    ``admission_plugins`` are asked besides those that kube-apiserver enables by default.
    With ``dual_stack`` Services may have IPv6 addresses, from the twin of ``service_cidr``.

    Of the channel door: ``in_flight_max`` calls are answered at once, and one node's process has
    ``node_streams_max`` streams, a watch for each Secret and ConfigMap of its pods among them.

    Of the HTTP door: ``seats`` requests are worked on at once, those of exempt levels aside, and
    priority levels share them (kube-apiserver's ``max-requests-inflight`` and
    ``max-mutating-requests-inflight`` in one); ``bodies_bytes_max`` is held of all their bodies,
    ``answers_bytes_max`` of all answers that are being sent, and ``long_running_max`` watches,
    logs, sessions and proxied requests are open (fewer than there is room for connections; exempt
    levels get more), each shared fairly among users. What is too much is a 429. A body is at most
    ``body_bytes_max``, at most ``anonymous_body_bytes_max`` of who is nobody. Bounds of one
    connection: ``http.Limits``.

    Of each resource the last ``watch_ring_max`` changes are kept for watches that come back, and a
    watch may fall ``watch_buffer_max`` changes behind; neither holds more than ``watch_bytes_max``.
    """

    stores: tuple[Address, ...]
    kinds: Kinds = BUILTIN
    service_cidr: str = "127.96.0.0/16"
    node_port_range: tuple[int, int] = (30000, 32767)
    advertise_address: str = ""
    advertise_port: int = 6443
    version: str = "v1.36.0"
    issuer: str = "https://kubernetes.default.svc.cluster.local"
    authority_pem: bytes = b""
    service_account_key_pem: bytes = attrs.field(default=b"", repr=False)
    static_tokens: Mapping[str, StaticToken] = attrs.field(factory=dict, repr=False)
    token_issuers: tuple[TokenIssuer, ...] = ()
    admission_plugins: tuple[str, ...] = ()
    dual_stack: bool = False
    anonymous: bool = True
    unenforced: Mapping[str, str] = attrs.field(factory=dict)
    """Warnings for who creates objects of these built-in resources: nothing here follows them."""
    scheduler_lease: str = "kube-scheduler"
    """Whose holder ``componentstatuses`` takes for the scheduler; "" where none is elected."""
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
    node_of: Callable[[Address], str] | None = None
    audit: AuditConfig | None = None
    relocates: bool = False
    """Move stored objects into ``service_cidr`` if they were written with another range."""
    pod_cidrs: Mapping[str, str] = attrs.field(factory=dict)
    """The block of pod addresses that each Node gets by that move, by its name."""

    def __attrs_post_init__(self) -> None:
        if "" in self.static_tokens:
            user = self.static_tokens[""].user
            raise ValueError(f"the static token of {user!r} is empty: an empty token is no token")
        if not self.stores:
            raise ValueError("an apiserver needs at least one store member")
        if ipaddress.ip_network(self.service_cidr).num_addresses < 8:
            raise ValueError(f"the service CIDR {self.service_cidr} is too small")
        low, high = self.node_port_range
        if not 0 < low <= high <= 65535:
            raise ValueError(f"bad node port range {low}-{high}")
