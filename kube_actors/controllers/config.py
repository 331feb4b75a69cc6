"""Controller manager configuration: API server addresses, identities and timing."""

from collections.abc import Sequence
from typing import Any, Protocol

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.api import BUILTIN, DEFAULT_RELEASE, Kinds
from kube_actors.client import ElectionTimes, LazyLeases

USER = "system:kube-controller-manager"
"""The user for leader election and watches. Its role can read everything but write little."""
GROUPS = ("system:authenticated",)

ACCOUNT_PREFIX = "system:serviceaccount:kube-system:"
ACCOUNT_GROUPS = (
    "system:serviceaccounts",
    "system:serviceaccounts:kube-system",
    "system:authenticated",
)
"""Each controller writes as its own service account (``--use-service-account-credentials``).

The master's process asserts this identity, so no token or ServiceAccount object is needed.
"""

NODE_MONITOR_GRACE_S = 50.0
"""Seconds without a heartbeat before a node counts as dead: ``--node-monitor-grace-period``.

It is longer than an HTTP/2 client takes to notice a dead connection (kubernetes/kubernetes#126287).
"""
NODE_STARTUP_GRACE_S = 60.0
"""Seconds a new node has to send its first heartbeat: ``--node-startup-grace-period``."""
NODE_MONITOR_PERIOD_S = 5.0
"""Seconds between rechecks of an unhealthy node: ``--node-monitor-period``."""
NODE_QUARANTINE_S = 40.0
"""Seconds before a deleted node's pods are removed (quarantineTime in pkg/controller/podgc)."""
TERMINATED_PODS_MAX = 12500
"""Maximum number of finished pods to keep: ``--terminated-pod-gc-threshold``."""
EXPECTATIONS_TIMEOUT_S = 5.0
"""Seconds that an object's next reconcile waits for the informer cache to show earlier writes."""


def _positive(_instance: Any, attribute: Any, value: float) -> None:
    if value <= 0:
        raise ValueError(f"{attribute.name} must be positive, not {value}")


class Sign(Protocol):
    """A function that signs a PKCS #10 request (PEM) for the given key ``usages``."""

    def __call__(
        self, request: bytes, usages: Sequence[str], *, now_s: float, valid_s: float
    ) -> bytes:
        """Return the signed certificate as PEM, or raise ValueError."""


class SignToken(Protocol):
    """A function that signs the service account token stored in a Secret."""

    def __call__(self, *, namespace: str, secret: str, account: str, uid: str) -> str:
        """Return the token as a JWT; ``uid`` is the ServiceAccount's UID."""


@frozen
class ControllersConfig:
    """Configuration of one master's controller manager. Default times are Kubernetes'.

    ``apiservers`` lists the nearest first. ``root_certificate`` is the cluster's CA as PEM,
    published in every namespace ("" publishes nothing). ``sign`` signs certificates with the CA's
    key (None without one); ``sign_token`` signs tokens stored in Secrets. ``node_monitor_s`` is the
    resync period for unhealthy nodes. ``patience_s`` is the expectations timeout: the longest a key
    waits for the cache to show its writes. ``only`` names the controllers to run, empty for all.
    Without ``elects``, the only master runs the controllers and holds no Lease.
    ``paced`` applies each controller's rate limit, and slows the garbage collector down.
    ``kinds`` are the built-in kinds that the API servers serve.
    """

    master: int
    apiservers: tuple[str, ...]
    root_certificate: str = ""
    sign: Sign | None = field(default=None, repr=False)
    sign_token: SignToken | None = field(default=None, repr=False)
    election: ElectionTimes = field(factory=ElectionTimes)
    node_grace_s: float = field(default=NODE_MONITOR_GRACE_S, validator=_positive)
    node_startup_grace_s: float = field(default=NODE_STARTUP_GRACE_S, validator=_positive)
    node_monitor_s: float = field(default=NODE_MONITOR_PERIOD_S, validator=_positive)
    node_quarantine_s: float = field(default=NODE_QUARANTINE_S, validator=_positive)
    terminated_pods_max: int = field(default=TERMINATED_PODS_MAX, validator=_positive)
    patience_s: float = field(default=EXPECTATIONS_TIMEOUT_S, validator=_positive)
    only: tuple[str, ...] = ()
    dual_stack: bool = False
    ipv6_alone: bool = False
    lazy_leases: LazyLeases | None = None
    elects: bool = True
    paced: bool = False
    kinds: Kinds = BUILTIN
    feature_gates: frozenset[str] = DEFAULT_RELEASE.gates

    def __attrs_post_init__(self) -> None:
        if not self.apiservers:
            raise ValueError("apiservers must name at least one address")

    @property
    def identity(self) -> str:
        """This master's holder identity in the leader election Lease."""
        return f"master-{self.master}"
