"""Controller manager configuration: API server addresses, identities and timing."""

from collections.abc import Sequence
from typing import Any, Protocol

from attrs import field, frozen

from kube_actors.client import ElectionTimes

USER = "system:kube-controller-manager"
"""Who stands for election and watches: its role reads everything and writes next to nothing."""
GROUPS = ("system:authenticated",)

ACCOUNT_PREFIX = "system:serviceaccount:kube-system:"
ACCOUNT_GROUPS = (
    "system:serviceaccounts",
    "system:serviceaccounts:kube-system",
    "system:authenticated",
)
"""Each controller writes as a service account of its own (``--use-service-account-credentials``).

A master's process vouches for it, so there need be no token and no ServiceAccount object.
"""

NODE_MONITOR_GRACE_S = 40.0
"""How long a node may be silent before it counts as dead: ``--node-monitor-grace-period``.

The one place of this number. kube-controller-manager had 40 s up to v1.31; since v1.32 it has 50 s,
more than an HTTP/2 client takes to notice a dead connection (kubernetes/kubernetes#126287). Here it
still is 40 s.
"""
NODE_STARTUP_GRACE_S = 60.0
"""How long a new node may take until it is first heard of: ``--node-startup-grace-period``."""
NODE_MONITOR_PERIOD_S = 5.0
"""How often a node that is not well is looked at anyway: ``--node-monitor-period``."""
NODE_QUARANTINE_S = 40.0
"""How long a node that disappeared may come back (quarantineTime in pkg/controller/podgc)."""
TERMINATED_PODS_MAX = 12500
"""How many finished pods may stay: ``--terminated-pod-gc-threshold``."""


def _positive(_instance: Any, attribute: Any, value: float) -> None:
    if value <= 0:
        raise ValueError(f"{attribute.name} must be positive, not {value}")


class Sign(Protocol):
    """Signs a PKCS #10 request (PEM) for the API's ``usages``; gives the certificate as PEM."""

    def __call__(
        self, request: bytes, usages: Sequence[str], *, now_s: float, valid_s: float
    ) -> bytes:
        """Sign it, or raise ValueError."""


class SignToken(Protocol):
    """Signs the token of a service account that is kept in a Secret; gives a JSON Web Token."""

    def __call__(self, *, namespace: str, secret: str, account: str, uid: str) -> str:
        """``uid`` is the account's."""


@frozen
class ControllersConfig:
    """Configuration of one master's controller manager. Default times are Kubernetes'.

    ``apiservers`` lists the nearest first. ``root_certificate`` is the cluster's CA as PEM,
    published in every namespace ("" publishes nothing). ``sign`` signs certificates with the CA's
    key (None without one); ``sign_token`` signs tokens stored in Secrets. ``node_monitor_s`` is the
    resync period for unhealthy nodes. ``patience_s`` is the expectations timeout: the longest a key
    waits for the cache to show its writes. ``only`` names the controllers to run, empty for all.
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
    patience_s: float = field(default=5.0, validator=_positive)
    only: tuple[str, ...] = ()
    dual_stack: bool = False
    ipv6_alone: bool = False

    def __attrs_post_init__(self) -> None:
        if not self.apiservers:
            raise ValueError("apiservers must name at least one address")

    @property
    def identity(self) -> str:
        """Who holds the Lease when this master leads."""
        return f"master-{self.master}"
