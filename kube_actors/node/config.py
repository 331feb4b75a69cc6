"""Kubelet configuration: node name, capacity, addresses and timeouts.

Default times are Kubernetes'; tests and demos shorten them only here. The runtime is owned by its
creator and outlives the kubelet.
"""

import os
from collections.abc import Mapping, Sequence
from ipaddress import ip_network
from pathlib import Path, PurePosixPath
from typing import Any, Self

from attrs import Factory, field

from kube_actors._base.frozen import frozen
from kube_actors.actor import Address
from kube_actors.api import DEFAULT_RELEASE, Release
from kube_actors.client import LazyLeases
from kube_actors.node.runtimes import ContainerRuntime
from kube_actors.node.thresholds import Threshold

KUBELET_SUFFIX = "-kube-actors"
"""Ends the version that our kubelets report."""
DEFAULT_CAPACITY: Mapping[str, str] = {
    "cpu": "4",
    "ephemeral-storage": "100Gi",
    "memory": "8Gi",
    "pods": "110",
}


@frozen
class ExtraMount:
    """A path of the machine that a node has at ``node_path``, like kind's ``extraMounts``."""

    host_path: Path
    node_path: PurePosixPath
    read_only: bool = False

    @classmethod
    def parse(cls, text: str, base: Path = Path()) -> Self:
        """Parse ``PATH[:NODE_PATH][:ro]``, with PATH relative to ``base``. Raises ValueError."""
        host, *others = text.removesuffix(":ro").split(":")
        if not host or len(others) > 1 or not all(each.startswith("/") for each in others):
            raise ValueError(f"{text!r} is not PATH[:NODE_PATH][:ro], with an absolute NODE_PATH")
        host_path = Path(os.path.abspath(base / os.path.expanduser(host)))
        node_path = PurePosixPath(
            "/", os.path.normpath(others[0] if others else host_path).lstrip("/")
        )
        return cls(host_path, node_path, text.endswith(":ro"))

    def __str__(self) -> str:
        return f"{self.host_path}:{self.node_path}{':ro' if self.read_only else ''}"


@frozen
class KubeletConfig:
    """The configuration of one kubelet.

    ``proxy`` is the actor that assigns pod IPs; if it is None, the kubelet allocates them from
    ``pod_cidr`` itself. ``cluster_dns`` are the pods' name servers, on port 53. ``handlers`` are
    the node's known RuntimeClass handlers. ``hosts`` maps names to addresses in every pod's
    /etc/hosts. ``extra_mounts`` are the only paths of the machine that a ``hostPath`` reaches.

    ``lease_*`` and ``status_report_s`` time the heartbeats. ``restart_*`` and ``image_*`` are the
    initial and maximum backoff for restarts and pulls. ``thresholds`` define disk and PID pressure
    on a node that runs real containers; a pressure condition stays for ``pressure_transition_s``
    after it ends. ``shutdown_grace_s`` is the time that a node shutdown gives ordinary pods, and
    then critical pods.

    ``record_normal_events=False`` keeps only warnings. It is the default for simulated runtimes,
    where Pulled, Created and Started would be most of a large cluster's writes.

    ``awaits_attachments`` is false in a cluster where no controller attaches volumes.
    ``follows_shutdown`` is true if the node was stopped in good order, and has lost its containers
    for that reason. ``earlier_exits`` has the ``terminated`` states, by container ID, of the
    containers that had ended before that stop.
    """

    node_name: str
    runtime: ContainerRuntime
    apiservers: Sequence[Address]
    proxy: Address | None = field(
        default=Factory(lambda self: Address(f"proxy/{self.node_name}"), takes_self=True)
    )
    pod_cidr: str = "10.244.0.0/24"
    node_ip: str = "127.0.0.1"
    dual_stack: bool = False
    release: Release = DEFAULT_RELEASE
    cluster_dns: tuple[str, ...] = ()
    cluster_domain: str = "cluster.local"
    labels: Mapping[str, str] = field(factory=dict)
    handlers: tuple[str, ...] = ()
    taints: tuple[Mapping[str, Any], ...] = ()
    capacity: Mapping[str, str] = field(factory=lambda: dict(DEFAULT_CAPACITY))
    lease_duration_s: float = 40.0
    lease_renew_s: float = 10.0
    status_report_s: float = 300.0
    restart_backoff_s: float = 10.0
    restart_backoff_max_s: float = 300.0
    image_backoff_s: float = 10.0
    image_backoff_max_s: float = 300.0
    retry_s: float = 5.0
    thresholds: tuple[Threshold, ...] = ()
    pressure_transition_s: float = 300.0
    shutdown_grace_s: tuple[float, float] = (20.0, 10.0)
    record_normal_events: bool = field(
        default=Factory(lambda self: self.runtime.uses_files, takes_self=True)
    )
    lazy_leases: LazyLeases | None = None
    awaits_attachments: bool = True
    follows_shutdown: bool = False
    earlier_exits: Mapping[str, Mapping[str, Any]] = field(factory=dict, kw_only=True)
    hosts: Mapping[str, str] = field(factory=dict)
    extra_mounts: tuple[ExtraMount, ...] = ()

    def __attrs_post_init__(self) -> None:
        ip_network(self.pod_cidr)
        if not self.apiservers:
            raise ValueError("a kubelet needs at least one apiserver")
        if self.lease_renew_s >= self.lease_duration_s:
            raise ValueError(
                "lease_renew_s is not below lease_duration_s: the node lease must be renewed "
                "before it expires"
            )
        if self.restart_backoff_s > self.restart_backoff_max_s:
            raise ValueError("restart_backoff_s is above restart_backoff_max_s")
        if self.runtime.uses_files and self.runtime.root_dir is None:
            raise ValueError("a runtime that uses files needs a root_dir")
