"""The nodes of a cluster: each one's runtime and capacity."""

import os
from collections.abc import Mapping, Sequence
from typing import Any, Literal, cast, get_args

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api import is_quantity, names, parse_quantity
from kube_actors.cluster.config.validators import (
    InvalidConfig,
    check_argument,
    is_a,
    maps_texts,
)
from kube_actors.host import runs_processes
from kube_actors.host.features import NAMESPACES
from kube_actors.node import ExtraMount, Script, Threshold, read_soft_thresholds, read_thresholds
from kube_actors.node.images import IMAGE_RUNTIMES
from kube_actors.node.runtimes.process import oci_program
from kube_actors.serialization import checked_as

NODES_MAX = 1_000_000
"""A larger count is a mistake, which would fill the memory before anything could report it."""
RuntimeName = Literal["process", "simulated", "oci", "runc", "crun", "cri"]
Isolation = Literal["required", "auto", "none"]
RUNTIMES: tuple[str, ...] = get_args(RuntimeName)
ISOLATIONS: tuple[str, ...] = get_args(Isolation)
CRI_SOCKET = "/run/containerd/containerd.sock"


def _node_name(_: object, attribute: "attrs.Attribute[Any]", name: str) -> None:
    is_valid = not name or not names.dns1123_subdomain(name)
    check_argument(is_valid, attribute.name, "a lower-case DNS name such as 'big-1'", name)
    # It is also the value of the label kubernetes.io/hostname.
    check_argument(not names.label_value(name), attribute.name, "at most 63 characters", name)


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


def _labels(_: object, attribute: "attrs.Attribute[Any]", value: Any) -> None:
    check_argument(maps_texts(value, str), attribute.name, "a dict of strings", value)
    for key, text in value.items():
        if problems := [*names.qualified_name(key), *names.label_value(text)]:
            raise InvalidConfig(f"labels: {key}={text!r} is not a valid label: {problems[0]}")


def _extra_mounts(given: Sequence[str]) -> tuple[str, ...]:
    """Return the mounts with absolute paths, which a later ``chdir`` does not affect."""
    is_list = isinstance(given, list | tuple) and all(isinstance(each, str) for each in given)
    check_argument(is_list, "extra_mounts", "a list of strings such as './src:/src:ro'", given)
    try:
        return tuple(dict.fromkeys(str(ExtraMount.parse(each)) for each in given))
    except ValueError as error:
        raise InvalidConfig(f"extra_mounts: {error}") from None


def _text(amount: str | float) -> str:
    return str(amount) if type(amount) in (int, float) else cast("str", amount)


def _cpu(spec: "NodeSpec") -> str:
    return "4" if spec.runtime == "simulated" else str(os.cpu_count() or 1)


def _memory(spec: "NodeSpec") -> str:
    if spec.runtime == "simulated" or not runs_processes():
        return "8Gi"
    return f"{os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') >> 20}Mi"


@checked_as(InvalidConfig)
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
        isolation: Whether real pods get their own mount and PID namespaces. "required" refuses a
            machine that forbids them, "auto" runs pods without them there, and "none" does so
            everywhere. Without namespaces, a pod can change your files and signal your processes.
        image_scripts: Like ``script``, per image name (with or without a tag).
        cri_socket: The socket of the "cri" runtime.
        eviction_hard: Hard eviction thresholds for the host's disk and PIDs, as in the kubelet
            flag: "nodefs.available<10%,…". None by default.
        eviction_soft: Thresholds that evict only after their grace period.
        eviction_soft_grace_period: Those grace periods: "nodefs.available=1m30s,…".
        eviction_max_pod_grace_period: Most seconds a pod gets to terminate in a soft eviction.
        extra_mounts: Paths of the machine that ``hostPath`` volumes reach, each as
            "PATH[:NODE_PATH][:ro]". Any other host path is the node's own, as in kind.
    """

    runtime: RuntimeName = "process"
    name: str = attrs.field(default="", validator=[is_a("a string", str), _node_name])
    labels: Mapping[str, str] = attrs.field(factory=dict, validator=_labels)
    cpu: str = attrs.field(
        default=attrs.Factory(_cpu, takes_self=True), converter=_text, validator=_quantity
    )
    memory: str = attrs.field(
        default=attrs.Factory(_memory, takes_self=True), converter=_text, validator=_quantity
    )
    pods: int = attrs.field(default=110, validator=[is_a("a number of pods", int), _not_negative])
    script: Script | None = None
    isolation: Isolation = "required"
    image_scripts: Mapping[str, Script] = attrs.field(
        factory=dict, validator=is_a("a dict of image names and their Scripts", dict)
    )
    cri_socket: str = attrs.field(default=CRI_SOCKET, validator=is_a("a path as a string", str))
    eviction_hard: str = attrs.field(default="", validator=_thresholds)
    eviction_soft: str = attrs.field(default="", validator=_thresholds)
    eviction_soft_grace_period: str = attrs.field(default="", validator=is_a("a string", str))
    eviction_max_pod_grace_period: int = attrs.field(default=0, validator=is_a("seconds", int))
    extra_mounts: Sequence[str] = attrs.field(default=(), converter=_extra_mounts)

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
        if (self.script or self.image_scripts) and self.runtime != "simulated":
            raise InvalidConfig(
                f'script and image_scripts need runtime="simulated": {self.runtime} runs programs'
            )
        has_images = self.runtime in IMAGE_RUNTIMES
        if has_images and self.isolation == "none":
            raise InvalidConfig(
                f"{self.runtime} runs images in namespaces: do not set isolation to none"
            )
        if has_images and oci_program(self.runtime) is None:
            wanted = self.runtime.replace("oci", "runc or crun")
            raise InvalidConfig(
                f"the runtime {self.runtime} needs {wanted}: see `kube-actors doctor`"
            )
        if self.runtime == "cri" and not os.access(self.cri_socket, os.W_OK):
            raise InvalidConfig(
                f"{self.cri_socket} is not a socket this user can write to: is containerd running?"
            )
        self._check_extra_mounts()

    def check_isolation(self) -> None:
        """Raise InvalidConfig if the node requires namespaces, and the host forbids them.

        Until a call has succeeded, this blocks while it starts one small process.
        """
        needs_namespaces = self.isolation == "required" and self.runtime not in ("simulated", "cri")
        if needs_namespaces and (lack := NAMESPACES.lack()):
            raise InvalidConfig(
                f"pods cannot have their own namespaces here ({lack.reason}), so they could change "
                f"your files and signal your processes; to fix it: {lack.remedy}\n"
                'Or simulate pods with runtime="simulated", or accept the risk with '
                'isolation="auto" (--isolation auto; `isolation: auto` in a cluster file).'
            )

    def _check_extra_mounts(self) -> None:
        mounts = [*map(ExtraMount.parse, self.extra_mounts)]
        if mounts and self.runtime == "simulated":
            raise InvalidConfig("extra_mounts need real pods: a simulated node mounts nothing")
        for each in mounts:
            if not os.path.exists(each.host_path):
                raise InvalidConfig(f"extra_mounts: {each.host_path} does not exist")
            if each.read_only and self.isolation == "none":
                raise InvalidConfig(f"extra_mounts: {each} cannot be read-only with isolation none")
            if sum(other.node_path == each.node_path for other in mounts) > 1:
                raise InvalidConfig(f"extra_mounts: two paths are mounted at {each.node_path}")


def check_runtime(runtime: str, isolation: str) -> None:
    """Raise InvalidConfig for a runtime or an isolation that does not exist."""
    if runtime not in RUNTIMES:
        raise InvalidConfig(f"unknown runtime {runtime!r}: use one of {', '.join(RUNTIMES)}")
    if isolation not in ISOLATIONS:
        raise InvalidConfig(f"unknown isolation {isolation!r}: use one of {', '.join(ISOLATIONS)}")


def node_specs(
    nodes: int | Sequence[NodeSpec],
    runtime: RuntimeName,
    isolation: Isolation = "required",
    extra_mounts: Sequence[str] = (),
) -> tuple[NodeSpec, ...]:
    """Turn a node count or a list of node specifications into a tuple of named nodes.

    Unnamed nodes become ``node-1``, ``node-2`` and so on. ``runtime`` and ``isolation`` apply only
    if a count is given. Every node that runs real pods gets ``extra_mounts`` beside its own.
    """
    if isinstance(nodes, int):
        if nodes < 0:
            raise InvalidConfig(f"a cluster must have 0 or more nodes, not {nodes}")
        if nodes > NODES_MAX:
            raise InvalidConfig(f"a cluster can have at most {NODES_MAX:,} nodes, not {nodes:,}")
        if nodes:
            check_runtime(runtime, isolation)
        nodes = [NodeSpec(runtime=runtime, isolation=isolation) for _ in range(nodes)]
    right = isinstance(nodes, list | tuple) and all(isinstance(node, NodeSpec) for node in nodes)
    check_argument(right, "nodes", "a count, or a list of NodeSpec", nodes)
    if mounts := _extra_mounts(extra_mounts):
        if all(node.runtime == "simulated" for node in nodes):
            raise InvalidConfig("extra_mounts need real pods, and no node runs those")
        nodes = [
            node
            if node.runtime == "simulated"
            else attrs.evolve(node, extra_mounts=(*mounts, *node.extra_mounts))
            for node in nodes
        ]
    return tuple(
        attrs.evolve(node, name=node.name or f"node-{number}")
        for number, node in enumerate(nodes, 1)
    )
