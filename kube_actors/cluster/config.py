"""Cluster configuration: immutable, and validated before anything starts."""

import os
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from importlib.util import find_spec
from ipaddress import ip_address
from pathlib import Path
from typing import Any, Literal, get_args

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api import is_quantity, names, parse_quantity, restricted_labels
from kube_actors.apiserver import EVENT_TTL_S, AdmissionFunction
from kube_actors.apiserver.audit import AuditConfig
from kube_actors.apiserver.oidc import TokenIssuer
from kube_actors.client import ElectionTimes
from kube_actors.controllers import (
    NODE_MONITOR_GRACE_S,
    NODE_MONITOR_PERIOD_S,
    ControllersConfig,
    CustomController,
    enabled_controllers,
    select_controllers,
)
from kube_actors.host import has_posix_processes, runs_processes
from kube_actors.node import Script, Threshold, read_soft_thresholds, read_thresholds
from kube_actors.node.images import IMAGE_RUNTIMES, Image, ImagePolicy, PythonImage, resolve_user
from kube_actors.node.runtimes.process import oci_program
from kube_actors.raft import MAJORITY, QuorumSystem, RaftOptions
from kube_actors.scheduler import SchedulerConfiguration
from kube_actors.serialization import expand_home

NODES_MAX = 1_000_000
"""A larger count is a mistake, which would fill the memory before anything could report it."""
MASTER_COUNTS = (1, 3, 5)
RuntimeName = Literal["process", "simulated", "oci", "runc", "crun", "cri"]
Isolation = Literal["auto", "none"]
PodNetworkName = Literal["loopback", "namespaces", "auto"]
IpFamily = Literal["ipv4", "ipv6", "dual"]
RUNTIMES: tuple[str, ...] = get_args(RuntimeName)
ISOLATIONS: tuple[str, ...] = get_args(Isolation)
CRI_SOCKET = "/run/containerd/containerd.sock"


class InvalidConfig(ValueError):
    """The cluster cannot be built as asked; the message says what to change."""


def check_argument(right: bool, name: str, words: str, value: object) -> None:
    """Raise InvalidConfig for the argument called ``name`` if the condition ``right`` is false.

    The error message quotes ``words``, a description of the accepted values, and the given value.
    """
    if not right:
        raise InvalidConfig(f"{name} takes {words}, not {value!r}")


def _is(words: str, *kinds: type) -> Any:
    """Return a validator that accepts these types; a bool does not count as a number."""
    flag = bool in kinds

    def check(_: object, attribute: "attrs.Attribute[Any]", value: object) -> None:
        right = isinstance(value, kinds) and (flag or not isinstance(value, bool))
        check_argument(right, attribute.name, words, value)

    return check


def _node_name(_: object, attribute: "attrs.Attribute[Any]", name: str) -> None:
    is_valid = not name or not names.dns1123_subdomain(name)
    check_argument(is_valid, attribute.name, "a lower-case DNS name such as 'big-1'", name)
    # It is also the value of the label kubernetes.io/hostname.
    check_argument(not names.label_value(name), attribute.name, "at most 63 characters", name)


def _each(words: str, right: Callable[[Any], bool]) -> Any:
    """Return a validator that checks every item of a tuple with ``right``."""

    def check(_: object, attribute: "attrs.Attribute[Any]", value: Any) -> None:
        fine = isinstance(value, tuple) and all(right(item) for item in value)
        check_argument(fine, attribute.name, words, value)

    return check


def _quantity(_: object, attribute: "attrs.Attribute[Any]", value: Any) -> None:
    check_argument(
        is_quantity(value), attribute.name, "a quantity such as '4', '500m' or '8Gi'", value
    )
    check_argument(parse_quantity(value).value() >= 0, attribute.name, "0 or more", value)


def _not_negative(_: object, attribute: "attrs.Attribute[Any]", value: int) -> None:
    check_argument(value >= 0, attribute.name, "0 or more", value)


def _thresholds(_: object, attribute: "attrs.Attribute[Any]", value: Any) -> None:
    check_argument(
        isinstance(value, str), attribute.name, "a string such as 'nodefs.available<1Gi'", value
    )
    try:
        read_thresholds(value)
    except ValueError as error:
        raise InvalidConfig(f"{attribute.name}: {error}") from None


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


def _labels(_: object, attribute: "attrs.Attribute[Any]", value: Any) -> None:
    check_argument(_maps_texts(value, str), attribute.name, "a dict of strings", value)
    for key, text in value.items():
        if problems := [*names.qualified_name(key), *names.label_value(text)]:
            raise InvalidConfig(f"labels: {key}={text!r} is not a valid label: {problems[0]}")


def _maps_texts(value: Any, *to: type) -> bool:
    return isinstance(value, Mapping) and all(
        isinstance(name, str) and isinstance(each, to) for name, each in value.items()
    )


def _commands(value: Any) -> dict[str, Image | tuple[str, ...]]:
    """Validate the image catalogue. A command is a sequence of strings: no shell splits it."""
    words = "a dict of image names and their commands, such as {'mine': ('python', '-m', 'mine')}"
    check_argument(isinstance(value, Mapping), "images", words, value)
    for name, each in value.items():
        image = each if isinstance(each, Image) else Image(each)
        for argv in ((name, image.working_dir), image.entrypoint, image.arguments):
            right = isinstance(argv, Sequence) and not isinstance(argv, str | bytes)
            check_argument(
                right and all(isinstance(one, str) for one in argv), "images", words, value
            )
        if image.user is not None:
            try:
                resolve_user(image.user)
            except ValueError as error:
                raise InvalidConfig(f"images: the user of {name}: {error}") from None
        right = _maps_texts(image.env, str) and _maps_texts(image.directories, str, Path)
        check_argument(
            right, "images", f"{words}, with env and directories as dicts of strings", name
        )
    return {
        name: _anchored(each) if isinstance(each, Image) else tuple(each)
        for name, each in value.items()
    }


def _anchored(image: Image) -> Image:
    """Make an image's host directories independent of later changes of the working directory."""
    if all(Path(ours).is_absolute() for ours in image.directories.values()):
        return image
    directories = {inside: Path(ours).absolute() for inside, ours in image.directories.items()}
    return attrs.evolve(image, directories=directories)


def split_images(images: Any, nodes: Sequence["NodeSpec"]) -> tuple[Any, dict[str, Any]]:
    """Split the ``images`` argument of ``Cluster`` into two mappings by image name.

    The first has the commands that run as processes. The second has the async functions and ASGI
    apps that simulated nodes run as coroutines. A ``PythonImage`` is in both.
    """
    pairs = images.items() if isinstance(images, Mapping) else ()
    programs = {name: each for name, each in pairs if callable(each)}
    python = {name: image for name, image in pairs if isinstance(image, PythonImage)}
    if python and not has_posix_processes():
        raise InvalidConfig("a PythonImage needs fork(), which Windows lacks: use Linux or WSL")
    if not programs:
        return images or {}, python if any(spec.runtime == "simulated" for spec in nodes) else {}
    from kube_actors.node.runtimes.programs import check_program

    try:
        for name, each in programs.items():
            check_program(name, each)
    except ValueError as error:
        raise InvalidConfig(str(error)) from None
    if all(spec.runtime != "simulated" for spec in nodes):
        raise InvalidConfig(
            f"the image {next(iter(programs))!r} is a coroutine, which only simulated nodes run: "
            'pass runtime="simulated"'
        )
    return {name: each for name, each in images.items() if name not in programs}, programs | python


def _tuple(value: Any) -> Any:
    return tuple(value) if isinstance(value, list) else value


def _path(value: Any) -> Path | None:
    check_argument(value is None or isinstance(value, str | Path), "data_dir", "a path", value)
    return None if value is None else expand_home(value).resolve()


def _raft(value: Any) -> RaftOptions | None:
    if value is None or isinstance(value, RaftOptions):
        return value
    check_argument(isinstance(value, Mapping), "raft", "RaftOptions or a dict of them", value)
    try:
        return RaftOptions.from_mapping(value)
    except ValueError as error:
        raise InvalidConfig(f"raft: {error}") from None


def _ttl(_: object, attribute: "attrs.Attribute[Any]", value: Any) -> None:
    is_valid = isinstance(value, int | float) and not isinstance(value, bool) and value >= 0
    check_argument(is_valid, attribute.name, "a number of seconds, or 0 for no expiry", value)


def _all_seconds(cls: type, fields: "list[attrs.Attribute[Any]]") -> "list[attrs.Attribute[Any]]":
    return [
        field.evolve(validator=field.validator or _is("a number", int, float)) for field in fields
    ]


@frozen(field_transformer=_all_seconds)
class Timings:
    """Configurable timeouts and intervals, in seconds; the defaults are Kubernetes'.

    Use ``quick`` for demos and tests in real time: failures are detected in a second or two instead
    of a minute. On virtual time the defaults cost nothing.

    ``endpoint_lag_s`` is the longest that a simulated node takes to route by changed endpoints.
    """

    lease_duration_s: float = 15.0
    renew_deadline_s: float = 10.0
    retry_period_s: float = 2.0
    node_lease_duration_s: float = 40.0
    node_heartbeat_s: float = 10.0
    node_grace_s: float = NODE_MONITOR_GRACE_S
    node_monitor_s: float = NODE_MONITOR_PERIOD_S
    default_toleration_s: int = 300
    restart_backoff_s: float = 10.0
    restart_backoff_max_s: float = 300.0
    store_tick_s: float = 0.05
    store_election_ticks: int = 10
    store_heartbeat_ticks: int = 2
    shutdown_grace_s: float = 10.0
    endpoint_lag_s: float = 0.5
    lazy_leases: bool = attrs.field(default=False, validator=_is("True or False", bool))
    """Leave the built-in components' Lease renewals unwritten while nobody could tell."""

    def __attrs_post_init__(self) -> None:
        lag_s = self.endpoint_lag_s
        check_argument(0 <= lag_s <= 3600, "endpoint_lag_s", "from 0 to 3600 seconds", lag_s)

    @property
    def election(self) -> ElectionTimes:
        """Leader election timings of the controllers and schedulers."""
        return ElectionTimes(self.lease_duration_s, self.renew_deadline_s, self.retry_period_s)

    @property
    def raft(self) -> RaftOptions:
        """The store's Raft options by these timings, used unless ``Cluster`` is given ``raft``."""
        return RaftOptions(
            tick_s=self.store_tick_s,
            election_ticks=int(self.store_election_ticks),
            heartbeat_ticks=int(self.store_heartbeat_ticks),
        )

    @classmethod
    def quick(cls) -> "Timings":
        """Return short timeouts for demos and tests, which detect failures within seconds.

        The cost is that a brief stall is more often mistaken for a failure.
        """
        return cls(
            lease_duration_s=3.0,
            renew_deadline_s=2.0,
            retry_period_s=0.5,
            node_lease_duration_s=4.0,
            node_heartbeat_s=1.0,
            node_grace_s=3.0,
            node_monitor_s=0.5,
            default_toleration_s=2,
            restart_backoff_s=0.5,
            restart_backoff_max_s=10.0,
            shutdown_grace_s=2.0,
            endpoint_lag_s=0.1,
        )


QUOTA_BYTES = 2 << 30
"""etcd's default storage quota."""


def _cpu(spec: "NodeSpec") -> str:
    return "4" if spec.runtime == "simulated" else str(os.cpu_count() or 1)


def _memory(spec: "NodeSpec") -> str:
    if spec.runtime == "simulated" or not runs_processes():
        return "8Gi"
    return f"{os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') >> 20}Mi"


@frozen
class NodeSpec:
    """The runtime and capacity of one node. Amounts are Kubernetes quantities.

    Args:
        runtime: "process", "simulated", "runc", "crun", "oci" (whichever of those two is installed)
            or "cri".
        name: The node's name; ``node-N`` by default.
        labels: The node's labels.
        cpu: CPU capacity. Defaults to the host's, or 4 on a simulated node.
        memory: Memory capacity. Defaults to the host's, or 8Gi on a simulated node. Pods are
            evicted when together they use more.
        pods: Maximum number of pods.
        script: How the containers of a simulated node behave. Pod annotations override it.
        isolation: For real processes: "auto" gives containers their own mounts where the kernel
            allows it, "none" never does.
        image_scripts: Like ``script``, per image name (with or without a tag).
        cri_socket: The socket of the "cri" runtime.
        eviction_hard: Hard eviction thresholds for the host's disk and PIDs, as in the kubelet
            flag: "nodefs.available<10%,…". None by default.
        eviction_soft: Thresholds that evict only after their grace period.
        eviction_soft_grace_period: Those grace periods: "nodefs.available=1m30s,…".
        eviction_max_pod_grace_period: Most seconds a pod gets to terminate in a soft eviction.
    """

    runtime: RuntimeName = "process"
    name: str = attrs.field(default="", validator=[_is("a string", str), _node_name])
    labels: Mapping[str, str] = attrs.field(factory=dict, validator=_labels)
    cpu: str = attrs.field(default=attrs.Factory(_cpu, takes_self=True), validator=_quantity)
    memory: str = attrs.field(default=attrs.Factory(_memory, takes_self=True), validator=_quantity)
    pods: int = attrs.field(default=110, validator=[_is("a number of pods", int), _not_negative])
    script: Script | None = None
    isolation: Isolation = "auto"
    image_scripts: Mapping[str, Script] = attrs.field(
        factory=dict, validator=_is("a dict of image names and their Scripts", dict)
    )
    cri_socket: str = attrs.field(default=CRI_SOCKET, validator=_is("a path as a string", str))
    eviction_hard: str = attrs.field(default="", validator=_thresholds)
    eviction_soft: str = attrs.field(default="", validator=_thresholds)
    eviction_soft_grace_period: str = attrs.field(default="", validator=_is("a string", str))
    eviction_max_pod_grace_period: int = attrs.field(default=0, validator=_is("seconds", int))

    def thresholds(self) -> tuple[Threshold, ...]:
        """Return the eviction thresholds, hard ones first; raises InvalidConfig."""
        periods, pod_grace_s = self.eviction_soft_grace_period, self.eviction_max_pod_grace_period
        check_argument(pod_grace_s >= 0, "eviction_max_pod_grace_period", "seconds", pod_grace_s)
        try:
            soft = read_soft_thresholds(self.eviction_soft, periods, pod_grace_s)
        except ValueError as error:
            raise InvalidConfig(f"eviction_soft_grace_period: {error}") from None
        return read_thresholds(self.eviction_hard) + soft

    def check_machine(self) -> None:
        """Raise InvalidConfig if the host lacks something that the runtime needs."""
        if self.runtime != "simulated" and not runs_processes():
            raise InvalidConfig(
                f"the runtime {self.runtime} needs Linux: on macOS and Windows use "
                'runtime="simulated" (--runtime simulated)'
            )
        if self.thresholds() and self.runtime == "simulated":
            raise InvalidConfig(
                "eviction thresholds need a real runtime: a simulated node has no disk and no "
                "processes"
            )
        has_images = self.runtime in IMAGE_RUNTIMES
        if has_images and self.isolation == "none":
            raise InvalidConfig(f"{self.runtime} runs images in namespaces: leave isolation auto")
        if has_images and oci_program(self.runtime) is None:
            wanted = self.runtime.replace("oci", "runc or crun")
            raise InvalidConfig(
                f"the runtime {self.runtime} needs {wanted}: see `kube-actors doctor`"
            )
        if self.runtime == "cri" and find_spec("h2") is None:
            raise InvalidConfig("the runtime cri needs the extra kube-actors[cri]")
        if self.runtime == "cri" and not os.access(self.cri_socket, os.W_OK):
            raise InvalidConfig(
                f"{self.cri_socket} is not a socket this user can write to: is containerd running?"
            )


@frozen
class ClusterConfig:
    """The validated arguments of ``Cluster``, which documents each field.

    ``quota_bytes`` counts keys and values, including history (0: no limit). ``schedules`` is
    false for ``scheduler=False``.
    """

    masters: int = attrs.field(default=3, validator=_is("1, 3 or 5", int))
    nodes: tuple[NodeSpec, ...] = ()
    data_dir: Path | None = attrs.field(default=None, converter=_path)
    listen: str | None = attrs.field(
        default=None, validator=_is("HOST:PORT, or None for no socket", str, type(None))
    )
    timings: Timings = attrs.field(factory=Timings, validator=_is("Timings", Timings))
    seed: int | None = attrs.field(default=None, validator=_is("an integer", int, type(None)))
    images: Mapping[str, Image | tuple[str, ...]] = attrs.field(factory=dict, converter=_commands)
    quota_bytes: int = attrs.field(default=QUOTA_BYTES, validator=_is("a number of bytes", int))
    audit: AuditConfig | None = attrs.field(
        default=None, validator=_is("an AuditConfig", AuditConfig, type(None))
    )
    token_issuers: tuple[TokenIssuer, ...] = attrs.field(
        default=(),
        converter=_tuple,
        validator=_each("a list of TokenIssuer", lambda item: isinstance(item, TokenIssuer)),
    )
    admission_plugins: tuple[str, ...] = attrs.field(
        default=(),
        converter=_tuple,
        validator=_each('["PodNodeSelector"]', lambda name: name == "PodNodeSelector"),
    )
    scheduler: SchedulerConfiguration = attrs.field(
        factory=SchedulerConfiguration,
        validator=_is("the result of read_scheduler", SchedulerConfiguration),
    )
    dns: bool = attrs.field(default=True, validator=_is("True or False", bool))
    pod_network: str = "loopback"
    ip_family: str = "ipv4"
    controllers: tuple[CustomController | str, ...] = attrs.field(
        default=(), converter=_tuple, validator=_controllers
    )
    admission: tuple[AdmissionFunction, ...] = attrs.field(
        default=(),
        converter=_tuple,
        validator=_each(
            "a list of Mutating and Validating", lambda item: isinstance(item, AdmissionFunction)
        ),
    )
    raft: RaftOptions | None = attrs.field(default=None, converter=_raft)
    event_ttl_s: float = attrs.field(default=EVENT_TTL_S, validator=_ttl)
    check_references: bool = attrs.field(default=False, validator=_is("True or False", bool))
    schedules: bool = True
    allow_host_ports: tuple[int, ...] = attrs.field(
        default=(),
        converter=_tuple,
        validator=_each(
            "a list of ports from 1 to 65535", lambda n: type(n) is int and 0 < n < 65536
        ),
    )
    local_images: bool | ImagePolicy | None = attrs.field(
        default=None, validator=_is("True or False", bool, ImagePolicy, type(None))
    )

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
        check_argument(known, "pod_network", "auto, loopback or namespaces", self.pod_network)
        real = any(node.runtime != "simulated" for node in self.nodes)
        apart = self.pod_network != "loopback" and self.fits_namespaces
        if self.pod_network == "namespaces" and not apart:
            raise InvalidConfig(
                "the pod network namespaces does not fit these nodes: it needs isolated process "
                "and oci nodes"
            )
        known = self.ip_family in ("ipv4", "ipv6", "dual")
        check_argument(known, "ip_family", "ipv4, ipv6 or dual", self.ip_family)
        if self.ip_family != "ipv4" and real and not apart:
            raise InvalidConfig("IPv6 needs the pod network namespaces, or simulated nodes")
        if self.masters not in MASTER_COUNTS:
            raise InvalidConfig(master_count_error(self.masters))
        check_election(self.masters, self.scheduler)
        self._check_raft()
        if self.listen is not None:
            _, colon, port = self.listen.rpartition(":")
            if not colon or not port.isdecimal() or int(port) > 65535:
                raise InvalidConfig(f"listen takes HOST:PORT, not {self.listen!r}")
        for node in self.nodes:
            if node.runtime not in RUNTIMES:
                raise InvalidConfig(
                    f"unknown runtime {node.runtime!r}: use one of {', '.join(RUNTIMES)}"
                )
            if node.isolation not in ISOLATIONS:
                raise InvalidConfig(
                    f"unknown isolation {node.isolation!r}: use one of {', '.join(ISOLATIONS)}"
                )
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


def node_specs(
    nodes: int | Sequence[NodeSpec], runtime: RuntimeName, isolation: Isolation = "auto"
) -> tuple[NodeSpec, ...]:
    """Turn a node count or a list of node specifications into a tuple of named nodes.

    Unnamed nodes become ``node-1``, ``node-2`` and so on. ``runtime`` and ``isolation`` apply only
    if a count is given.
    """
    if isinstance(nodes, int):
        if nodes < 0:
            raise InvalidConfig(f"a cluster must have 0 or more nodes, not {nodes}")
        if nodes > NODES_MAX:
            raise InvalidConfig(f"a cluster can have at most {NODES_MAX:,} nodes, not {nodes:,}")
        nodes = [NodeSpec(runtime=runtime, isolation=isolation) for _ in range(nodes)]
    right = isinstance(nodes, list | tuple) and all(isinstance(node, NodeSpec) for node in nodes)
    check_argument(right, "nodes", "a count, or a list of NodeSpec", nodes)
    return tuple(
        attrs.evolve(node, name=node.name or f"node-{number}")
        for number, node in enumerate(nodes, 1)
    )
