"""``ClusterConfig``: the settings of a whole cluster, and the rules between them."""

from collections.abc import Mapping
from contextlib import suppress
from ipaddress import IPv4Network, ip_address
from pathlib import Path
from typing import Any, Literal, get_args

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.actor import Address
from kube_actors.api import DEFAULT_RELEASE, Release, release_of, restricted_labels
from kube_actors.apiserver import EVENT_TTL_S, AdmissionFunction
from kube_actors.apiserver.audit import AuditConfig
from kube_actors.apiserver.oidc import TokenIssuer
from kube_actors.cluster.config.images import image_commands
from kube_actors.cluster.config.nodes import NodeSpec, check_runtime
from kube_actors.cluster.config.timings import Timings
from kube_actors.cluster.config.validators import InvalidConfig, check_argument, each_is, is_a
from kube_actors.controllers import (
    ControllersConfig,
    CustomController,
    enabled_controllers,
    select_controllers,
)
from kube_actors.node.images import Image, ImagePolicy
from kube_actors.raft import MAJORITY, QuorumSystem, RaftOptions
from kube_actors.scheduler import SchedulerConfiguration
from kube_actors.serialization import expand_home, seconds_of

MASTER_COUNTS = (1, 3, 5)
PodNetworkName = Literal["loopback", "namespaces", "private", "reserved", "auto"]
IpFamily = Literal["ipv4", "ipv6", "dual"]


@frozen
class PreferPrivate:
    """The ``pod_network`` of a bug finder: ``network``, with private addresses where possible.

    Attributes:
        network: The user's choice. With "private", no other addresses will do.
        avoided: The networks that the user's input names. The cluster's block overlaps none.
        reserved_mention: How that input names 240.0.0.0/8, if it does. Pods then stay in it.
    """

    network: PodNetworkName
    avoided: frozenset[IPv4Network] = frozenset()
    reserved_mention: str = ""


def pod_network_settings(pod_network: PodNetworkName | PreferPrivate) -> dict[str, Any]:
    """Return the fields of ``ClusterConfig`` for the argument ``pod_network`` of ``Cluster``."""
    if isinstance(pod_network, PreferPrivate):
        return {"pod_network": pod_network.network, "prefer_private": pod_network}
    return {"pod_network": pod_network}


def _controllers(_: object, attribute: "attrs.Attribute[Any]", value: Any) -> None:
    check_argument(isinstance(value, tuple), attribute.name, "a list", value)
    try:
        if value:
            select_controllers(ControllersConfig(1, ("apiserver/1",)), value)
    except ValueError as error:
        raise InvalidConfig(f"{attribute.name}: {error}") from None


def scheduler_with(scheduler: Any, plugins: Any) -> Any:
    """Return the scheduler configuration ``scheduler`` with the user's own ``plugins`` enabled."""
    check_argument(isinstance(plugins, list | tuple), "scheduler_plugins", "a list", plugins)
    if scheduler is False and plugins:
        raise InvalidConfig("scheduler_plugins need a scheduler: omit them or scheduler=False")
    if scheduler is None or isinstance(scheduler, bool):
        scheduler = SchedulerConfiguration()
    if not plugins or not isinstance(scheduler, SchedulerConfiguration):
        return scheduler
    try:
        return scheduler.with_plugins(plugins)
    except ValueError as error:
        raise InvalidConfig(f"scheduler_plugins: {error}") from None


def _tuple(value: Any) -> Any:
    return tuple(value) if isinstance(value, list) else value


def _path(value: Any) -> Path | None:
    check_argument(value is None or isinstance(value, str | Path), "data_dir", "a path", value)
    if value == "":
        raise InvalidConfig("data_dir is empty: pass a directory, or None to keep data in memory")
    return None if value is None else expand_home(value).resolve()


def _raft(value: Any) -> RaftOptions | None:
    if value is None or isinstance(value, RaftOptions):
        return value
    check_argument(isinstance(value, Mapping), "raft", "RaftOptions or a dict of them", value)
    try:
        if "tick_s" in value:
            with suppress(ValueError):  # ``RaftOptions`` then rejects it by name.
                value = {**value, "tick_s": seconds_of(value["tick_s"])}
        return RaftOptions.from_mapping(value)
    except ValueError as error:
        raise InvalidConfig(f"raft: {error}") from None


def _release(value: Any) -> Release:
    try:
        return release_of(value)
    except ValueError as error:
        raise InvalidConfig(f"kubernetes_version: {error}") from None


def _ttl(_: object, attribute: "attrs.Attribute[Any]", value: Any) -> None:
    is_valid = isinstance(value, int | float) and not isinstance(value, bool) and value >= 0
    check_argument(is_valid, attribute.name, "a number of seconds, or 0 for no expiry", value)


_PLUGINS = ("OwnerReferencesPermissionEnforcement", "PodNodeSelector")
QUOTA_BYTES = 2 << 30
"""etcd's default storage quota."""


@frozen
class ClusterConfig:
    """The validated arguments of ``Cluster``, which documents each field.

    ``quota_bytes`` counts keys and values, including history (0: no limit). ``schedules`` is
    false for ``scheduler=False``, and ``release`` is the ``kubernetes_version``.
    """

    masters: int = attrs.field(default=3, validator=is_a("1, 3 or 5", int))
    nodes: tuple[NodeSpec, ...] = ()
    data_dir: Path | None = attrs.field(default=None, converter=_path)
    listen: str | None = attrs.field(
        default=None, validator=is_a("HOST:PORT, or None for no socket", str, type(None))
    )
    timings: Timings = attrs.field(factory=Timings, validator=is_a("Timings", Timings))
    seed: int | None = attrs.field(default=None, validator=is_a("an integer", int, type(None)))
    images: Mapping[str, Image | tuple[str, ...]] = attrs.field(
        factory=dict, converter=image_commands
    )
    quota_bytes: int = attrs.field(default=QUOTA_BYTES, validator=is_a("a number of bytes", int))
    audit: AuditConfig | None = attrs.field(
        default=None, validator=is_a("an AuditConfig", AuditConfig, type(None))
    )
    token_issuers: tuple[TokenIssuer, ...] = attrs.field(
        default=(),
        converter=_tuple,
        validator=each_is("a list of TokenIssuer", lambda item: isinstance(item, TokenIssuer)),
    )
    admission_plugins: tuple[str, ...] = attrs.field(
        default=(),
        converter=_tuple,
        validator=each_is(f"a list of {' and '.join(_PLUGINS)}", lambda name: name in _PLUGINS),
    )
    scheduler: SchedulerConfiguration = attrs.field(
        factory=SchedulerConfiguration,
        validator=is_a("the result of read_scheduler", SchedulerConfiguration),
    )
    dns: bool = attrs.field(default=True, validator=is_a("True or False", bool))
    pod_network: str = "loopback"
    ip_family: str = "ipv4"
    controllers: tuple[CustomController | str, ...] = attrs.field(
        default=(), converter=_tuple, validator=_controllers
    )
    admission: tuple[AdmissionFunction, ...] = attrs.field(
        default=(),
        converter=_tuple,
        validator=each_is(
            "a list of Mutating and Validating", lambda item: isinstance(item, AdmissionFunction)
        ),
    )
    raft: RaftOptions | None = attrs.field(default=None, converter=_raft)
    event_ttl_s: float = attrs.field(default=EVENT_TTL_S, validator=_ttl)
    schedules: bool = True
    allow_host_ports: tuple[int, ...] = attrs.field(
        default=(),
        converter=_tuple,
        validator=each_is(
            "a list of ports from 1 to 65535", lambda n: type(n) is int and 0 < n < 65536
        ),
    )
    local_images: bool | ImagePolicy | None = attrs.field(
        default=None, validator=is_a("True or False", bool, ImagePolicy, type(None))
    )
    prefer_private: PreferPrivate | None = None
    release: Release = attrs.field(default=DEFAULT_RELEASE, converter=_release)

    @property
    def image_policy(self) -> ImagePolicy:
        """How nodes get real images. Whoever can create a pod could read a local one."""
        if isinstance(self.local_images, ImagePolicy):
            return self.local_images
        if self.local_images is not None:
            return ImagePolicy(self.local_images)
        host = (self.listen or "localhost:0").rpartition(":")[0].strip("[]")
        with suppress(ValueError):
            return ImagePolicy(ip_address(host).is_loopback)
        return ImagePolicy(host == "localhost")

    def addresses(self, part: str) -> tuple[Address, ...]:
        """Return the address of an actor, such as "store", on each master."""
        return tuple(Address(f"{part}/{number}") for number in range(1, self.masters + 1))

    def runs_controller(self, name: str) -> bool:
        """Check whether ``controllers`` leaves the built-in controller with this name on."""
        return not self.controllers or name in enabled_controllers(self.controllers)

    @property
    def quorum(self) -> QuorumSystem:
        """The store's quorum system."""
        return MAJORITY if self.raft is None else self.raft.quorum_system

    def _check_raft(self) -> None:
        try:
            implied = self.timings.raft
            self.quorum.validate(range(1, self.masters + 1))
        except ValueError as error:
            raise InvalidConfig(f"raft: {error}") from None
        if self.raft is not None and implied != RaftOptions():
            raise InvalidConfig("raft replaces the store_* fields of timings: leave those unset")

    @property
    def dual_stack(self) -> bool:
        """True if nodes and pods have both an IPv4 and an IPv6 address."""
        return self.ip_family == "dual"

    @property
    def fits_namespaces(self) -> bool:
        """True if the nodes are of kinds that can use the pod network "namespaces"."""
        real = [node for node in self.nodes if node.runtime != "simulated"]
        return bool(real) and all(n.runtime != "cri" and n.isolation != "none" for n in real)

    def __attrs_post_init__(self) -> None:
        known = self.pod_network in get_args(PodNetworkName)
        expected = "auto, loopback, namespaces, private or reserved"
        check_argument(known, "pod_network", expected, self.pod_network)
        real = any(node.runtime != "simulated" for node in self.nodes)
        apart = self.pod_network != "loopback" and self.fits_namespaces
        if self.pod_network not in ("loopback", "auto") and not apart:
            raise InvalidConfig(
                f"the pod network {self.pod_network} does not fit these nodes: it needs isolated "
                "process and oci nodes"
            )
        known = self.ip_family in ("ipv4", "ipv6", "dual")
        check_argument(known, "ip_family", "ipv4, ipv6 or dual", self.ip_family)
        if self.ip_family != "ipv4" and real and not apart:
            raise InvalidConfig("IPv6 needs the pod network namespaces, or simulated nodes")
        if self.masters not in MASTER_COUNTS:
            raise InvalidConfig(master_count_error(self.masters))
        check_election(self.masters, self.scheduler)
        self.timings.check_together()
        self._check_raft()
        if self.listen is not None:
            _, colon, port = self.listen.rpartition(":")
            if not colon or not port.isdecimal() or int(port) > 65535:
                raise InvalidConfig(f"listen takes HOST:PORT, not {self.listen!r}")
        for node in self.nodes:
            check_runtime(node.runtime, node.isolation)
            node.check_machine()
            own = restricted_labels(node.labels)
            if own:
                raise InvalidConfig(
                    f"a node may not give itself the label {own[0]}: set it with `kubectl label "
                    "node`"
                )
            if (node.script or node.image_scripts) and node.runtime != "simulated":
                raise InvalidConfig(
                    f"a node with the runtime {node.runtime} has a script, but only a simulated "
                    "node takes a script"
                )
        named = [node.name for node in self.nodes if node.name]
        if len(set(named)) != len(named):
            raise InvalidConfig("two nodes have the same name: give each its own")


def check_election(masters: int, scheduler: SchedulerConfiguration) -> None:
    """Raise InvalidConfig if several schedulers would run without leader election."""
    if masters > 1 and not scheduler.election.held:
        raise InvalidConfig(
            "leaderElection.leaderElect: false requires a single master: "
            "without leader election, several schedulers would overcommit nodes"
        )


def master_count_error(masters: int) -> str:
    """Return the error message for an unsupported number of masters."""
    if masters > 0 and masters % 2 == 0:
        return (
            f"{masters} masters tolerate no more failures than {masters - 1} and lose the majority "
            "more easily: use 1, 3 or 5"
        )
    return f"a cluster must have 1, 3 or 5 masters, not {masters}"
