"""The built-in faults of processes, networks, disks, clocks, pods and the API."""

import errno
from functools import partial
from typing import Any, Final, Literal

import attrs
from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors._base.links import LinkQuality
from kube_actors.faults.api_rules import KINDS, FaultRule
from kube_actors.faults.catalogue import (
    SYSTEMS,
    Fault,
    FaultSpec,
    FieldSpec,
    TargetedFault,
    about,
    add_to_catalogue,
    register,
    selector_tuple,
)
from kube_actors.faults.effect import Effect
from kube_actors.serialization import Malformed, StrictConverter

_ANY: Final = ("master", "node", "actor")
_ANY_OR_POD: Final = (*_ANY, "pod")
_MACHINES: Final = ("master", "node")
_STORES: Final = ("master", "store")
_PODS: Final = ("pod",)
_CLUSTERS: Final = ("cluster", "cluster-sim")
_NOT_STORE: Final = (*_CLUSTERS, "raft-sim", "lab")
_SECONDS_MAX: Final = 1e9
_API_PREFIX: Final = "api-"
_CONVERTER: Final = StrictConverter(omit_defaults=True, units=True)

Direction = Literal["both", "out", "in"]


@register("kill", "process", _ANY, SYSTEMS)
@frozen
class Kill(TargetedFault):
    """Stop the target at once, as a power cut does; it stays down until healed."""

    def effect(self) -> Effect:
        return Effect(down=True)


@register("crash", "process", _ANY, SYSTEMS, lasting=False)
@frozen
class Crash(TargetedFault):
    """Crash the target as an unhandled exception would; its supervisor restarts it."""


@register("pause", "process", _ANY_OR_POD, SYSTEMS)
@frozen
class Pause(TargetedFault):
    """Freeze the target like SIGSTOP, holding back its messages; a node's pods stop too."""

    def effect(self) -> Effect:
        return Effect(paused=True)


@register("shutdown", "process", ("node",), _CLUSTERS)
@frozen
class Shutdown(TargetedFault):
    """Shut a node down gracefully: it ends its pods, then stays down until healed."""


@register("partition", "network", _ANY_OR_POD, SYSTEMS)
@frozen
class Partition(TargetedFault):
    """Partition the network between groups, or between one group and everything else.

    Each of ``targets`` is one group, such as ``master/1,master/2``. Members of a group can still
    reach each other. If there are several groups, machines that are in none of them can still reach
    all groups.
    """

    one_way: bool = field(
        default=False,
        kw_only=True,
        metadata=about("Cut only what a group sends to the groups after it, or to the rest."),
    )

    def effect(self) -> Effect:
        return Effect(link=LinkQuality(cut=True))


@frozen
class LinkFault(TargetedFault):
    """Base class of faults on the links between each target and its peers."""

    peers: tuple[str, ...] = field(
        default=(),
        kw_only=True,
        converter=selector_tuple,
        metadata=about("Selectors of the other end; everything else by default."),
    )
    direction: Direction = field(
        default="both", kw_only=True, metadata=about("both, out (from the target) or in.")
    )

    def __attrs_post_init__(self) -> None:
        TargetedFault.__attrs_post_init__(self)
        if self.direction not in ("both", "out", "in"):
            raise Malformed("direction", f"expected both, out or in, got {self.direction!r}")


@frozen
class RandomLinkFault(LinkFault):
    """Base class of link faults that affect each message with some probability."""

    probability: float = field(metadata=about("The probability for each message.", 0, 1))


@register("loss", "network", _ANY_OR_POD, SYSTEMS)
@frozen
class Loss(RandomLinkFault):
    """Drop messages."""

    def effect(self) -> Effect:
        return Effect(link=LinkQuality(drop=self.probability))


@register("delay", "network", _ANY_OR_POD, SYSTEMS)
@frozen
class Delay(LinkFault):
    """Delay messages; they keep their order."""

    delay_s: float = field(metadata=about("Seconds added in each direction.", 0, _SECONDS_MAX))
    jitter_s: float = field(
        default=0.0, metadata=about("Up to this many seconds more, at random.", 0, _SECONDS_MAX)
    )

    def effect(self) -> Effect:
        return Effect(link=LinkQuality(delay_s=(self.delay_s, self.delay_s + self.jitter_s)))


@register("reorder", "network", _ANY_OR_POD, SYSTEMS)
@frozen
class Reorder(RandomLinkFault):
    """Hold messages for up to 50 ms, so that later ones overtake them."""

    def effect(self) -> Effect:
        return Effect(link=LinkQuality(reorder=self.probability))


@register("duplicate", "network", _ANY_OR_POD, SYSTEMS)
@frozen
class Duplicate(RandomLinkFault):
    """Deliver messages twice."""

    def effect(self) -> Effect:
        return Effect(link=LinkQuality(duplicate=self.probability))


@register("corrupt", "network", _ANY_OR_POD, SYSTEMS)
@frozen
class Corrupt(RandomLinkFault):
    """Flip one bit of messages; the receiver's checksum rejects them."""

    def effect(self) -> Effect:
        return Effect(link=LinkQuality(corrupt=self.probability))


@register("bandwidth", "network", _PODS, _CLUSTERS)
@frozen
class Bandwidth(LinkFault):
    """Limit the rate of a pod's traffic; all of its connections share the limit."""

    bytes_per_s: float = field(metadata=about("Bytes per second in each direction.", 1, 1e15))


@register("disk-slow", "disk", (*_STORES, "pod"), SYSTEMS)
@frozen
class DiskSlow(TargetedFault):
    """Make each write of a store member or pod take longer."""

    delay_s: float = field(metadata=about("Seconds added to each write.", 0, _SECONDS_MAX))

    def effect(self) -> Effect:
        return Effect(disk_delay_s=self.delay_s)


@register("disk-full", "disk", (*_STORES, "pod"), SYSTEMS)
@frozen
class DiskFull(TargetedFault):
    """Fail each write with "no space left"; nothing of it is stored."""

    def effect(self) -> Effect:
        return Effect(disk_errno=errno.ENOSPC)


@register("disk-failure", "disk", (*_STORES, "pod"), SYSTEMS)
@frozen
class DiskFailure(TargetedFault):
    """Fail each write, and each attempt to open the disk, with an I/O error."""

    def effect(self) -> Effect:
        return Effect(disk_errno=errno.EIO)


@register("disk-read-only", "disk", (*_STORES, "pod"), SYSTEMS)
@frozen
class DiskReadOnly(TargetedFault):
    """Fail each change with "read-only file system". A pod can still read; a store member stops."""

    def effect(self) -> Effect:
        return Effect(disk_errno=errno.EROFS)


@register("torn-write", "disk", _STORES, _NOT_STORE)
@frozen
class TornWrite(TargetedFault):
    """Crash a store member during its next disk write, so that only a part is stored."""


@register("bit-rot", "disk", _STORES, (*_CLUSTERS, "store-sim"))
@frozen
class BitRot(TargetedFault):
    """Flip a bit in a store member's log and restart it; healing rebuilds it from the others."""


@register("disk-loss", "disk", _STORES, (*_CLUSTERS, "store-sim", "lab"))
@frozen
class DiskLoss(TargetedFault):
    """Delete a store member's data and restart it; healing rebuilds it from the others."""


@register("disk-corrupt", "disk", _PODS, ("cluster",), lasting=False)
@frozen
class DiskCorrupt(TargetedFault):
    """Kill a real pod's containers, and flip a bit in a file of its claims before they restart."""

    path: str = field(default="*", kw_only=True, metadata=about("A glob of the absolute path."))
    truncate: bool = field(
        default=False, kw_only=True, metadata=about("Cut off the end of the file instead.")
    )

    def __attrs_post_init__(self) -> None:
        TargetedFault.__attrs_post_init__(self)
        if not (isinstance(self.path, str) and self.path.startswith(("/", "*"))):
            expected = "an absolute path or a glob, such as /data/*.log"
            raise Malformed("path", f"expected {expected}, got {self.path!r}")


@register("clock-skew", "clock", (*_MACHINES, "pod"), _NOT_STORE)
@frozen
class ClockSkew(TargetedFault):
    """Shift a machine's or pod's wall clock by a fixed offset, until the fault is healed."""

    offset_s: float = field(
        metadata=about("Seconds ahead; negative for behind.", -_SECONDS_MAX, _SECONDS_MAX)
    )

    def effect(self) -> Effect:
        return Effect(clock_offset_s=self.offset_s)


@register("clock-drift", "clock", (*_MACHINES, "pod"), _NOT_STORE)
@frozen
class ClockDrift(TargetedFault):
    """Make a machine's or pod's clock run fast or slow; healing restores the correct time."""

    rate: float = field(metadata=about("The clock's seconds per true second.", 0.01, 100))
    keep_offset: bool = field(
        default=False, kw_only=True, metadata=about("Healing restores the rate, but not the time.")
    )

    def effect(self) -> Effect:
        return Effect(clock_rate=self.rate)


@register("pod-kill", "pod", _PODS, _CLUSTERS, lasting=False)
@frozen
class PodKill(TargetedFault):
    """Delete the pod through the API."""

    grace_s: int = field(default=0, metadata=about("The grace period.", 0, _SECONDS_MAX))


@frozen
class ContainerFault(TargetedFault):
    """Base class of faults on the containers of a pod."""

    container: str = field(
        default="", kw_only=True, metadata=about("The container's name; all by default.")
    )


@register("container-exit", "pod", _PODS, _CLUSTERS, lasting=False)
@frozen
class ContainerExit(ContainerFault):
    """End a running container at once; the pod's restart policy applies."""

    exit_code: int = field(default=137, metadata=about("The exit code that it reports.", 0, 255))


@register("oom-kill", "pod", _PODS, _CLUSTERS, lasting=False)
@frozen
class OomKill(ContainerFault):
    """End a running container with exit code 137 and the reason OOMKilled."""


@frozen(slots=False)
class LastingPodFault(TargetedFault):
    """Base class of pod faults that also apply to matching pods created while they are active."""

    future: bool = field(
        default=False, kw_only=True, metadata=about("Accept selectors that match no pod yet.")
    )


@register("unready", "pod", _PODS, _CLUSTERS)
@frozen
class Unready(ContainerFault, LastingPodFault):
    """Report containers as not ready, whatever their probes say."""

    def effect(self) -> Effect:
        return Effect(unready=(self.container,))


@register("pod-failure", "pod", _PODS, _CLUSTERS)
@frozen
class PodFailure(LastingPodFault):
    """End a pod's containers and keep them from starting; the pod is not replaced."""

    def effect(self) -> Effect:
        return Effect(start_delay_s=_SECONDS_MAX)


@register("slow-start", "pod", _PODS, _CLUSTERS)
@frozen
class SlowStart(LastingPodFault):
    """Keep containers that are about to start in ContainerCreating for longer."""

    delay_s: float = field(metadata=about("Seconds added to each start.", 0, _SECONDS_MAX))

    def effect(self) -> Effect:
        return Effect(start_delay_s=self.delay_s)


@register("pull-failure", "pod", _PODS, _CLUSTERS)
@frozen
class PullFailure(LastingPodFault):
    """Fail the image pull of containers that are about to start, with ErrImagePull."""

    def effect(self) -> Effect:
        return Effect(pull_fails=True)


@frozen
class ApiRule(Fault):
    """A fault that is injected into the API server's responses to the user's clients.

    ``rule`` specifies the effect and which requests it applies to.

    The cluster's own components and ``Cluster.client`` do not use HTTP and are not affected.
    """

    rule: FaultRule = field(validator=attrs.validators.instance_of(FaultRule))

    @property
    def name(self) -> str:
        """The rule's kind with the prefix ``api-``."""
        return _API_PREFIX + self.rule.fault

    def _fields_to_data(self) -> dict[str, Any]:
        return {key: value for key, value in _CONVERTER.write(self.rule).items() if key != "fault"}

    @classmethod
    def from_fields(cls, name: str, fields: dict[str, Any]) -> "ApiRule":
        """Decode the fields of a ``FaultRule``. Raises Malformed."""
        return cls(_CONVERTER.read(FaultRule, {**fields, "fault": name.removeprefix(_API_PREFIX)}))


_API_FIELDS: Final = {
    "code": "The HTTP status: 403, 404, 409, 410, 429, 500 or 503.",
    "retry_after_s": "The Retry-After header; 0 omits it.",
    "delay_s": "Seconds; 0 for until healed.",
    "jitter_s": "Up to this many seconds more, at random.",
    "changes": "Omit this many of the resource's latest changes.",
    "revision": "Or omit the changes after this resourceVersion.",
    "age_s": "Or omit the changes of this many seconds.",
    "skew_s": "Seconds ahead; negative for behind.",
    "events": "ADDED, MODIFIED or DELETED; all by default.",
}


def _register_api_kinds() -> None:
    fields = [
        attrs.evolve(FieldSpec.of(each), meaning=_API_FIELDS.get(each.name, ""))
        for each in attrs.fields(FaultRule)[1:]
    ]
    specific = {name for kind in KINDS.values() for name in kind.parameters} | {"events"}
    for name, kind in KINDS.items():
        own = (*kind.parameters, *(("events",) if kind.of_events else ()))
        taken = tuple(each for each in fields if each.name in own or each.name not in specific)
        first = (*own, "verbs", "resources", "probability")
        taken = tuple(sorted(taken, key=lambda each: each.name not in first))
        meaning = f"{kind.meaning[0].upper()}{kind.meaning[1:]}."
        name = _API_PREFIX + name
        add_to_catalogue(
            name,
            partial(FaultSpec, name, "api", meaning, taken, ("api",), True, ApiRule),
            ["cluster"],
        )


_register_api_kinds()
