"""The typed events of a run. Times are seconds since the workloads were first ready."""

from collections.abc import Mapping
from typing import Literal, NamedTuple

from attrs import Factory, frozen

from kube_actors.api import Object
from kube_actors.chaos.plan import PodState, Probe
from kube_actors.checkers import Write
from kube_actors.faults import Entry, Fault, FileLoss, Partition
from kube_actors.invariants import Violation

# -- faults


class Hit(NamedTuple):
    """An injected fault, and the names of what it hit."""

    begin_s: float
    end_s: float
    fault: Fault
    targets: tuple[str, ...]

    @property
    def has_two_sides(self) -> bool:
        """True for a fault between two parties, both of which the others can still reach."""
        is_split = isinstance(self.fault, Partition) and len(self.fault.targets) > 1
        return is_split or bool(getattr(self.fault, "peers", ()))


@frozen
class Injection:
    """A hit, with the injector's description and warnings, and the API's ``refusal`` if any.

    ``losses`` are what it took away from the files of real pods.
    """

    hit: Hit
    description: str = ""
    warnings: tuple[str, ...] = ()
    refusal: str = ""
    losses: tuple[FileLoss, ...] = ()


@frozen
class Withheld:
    """A fault that the injector rejected: it had no target, or ``is_unsupported`` by them."""

    entry: Entry
    is_unsupported: bool
    message: str


class Holdup(NamedTuple):
    """The time for which a workload held up a drain, and the API's refusal if it never gave way."""

    drain: str
    duration_s: float
    refusal: str


# -- containers


@frozen
class Exit:
    """A container that ended, as its pod's status had it.

    Attributes:
        pod: Its pod, as ``pod/NAMESPACE/NAME``.
        workload: The pod's workload, or the pod if it has none.
        created_s: When the pod was first seen, which tells it from an earlier one of that name.
        ended_s: When it ended, by its node's clock and to the second.
        seen_s: When the API had that.
        reason: Kubernetes' reason, such as ``OOMKilled``.
        was_deleted: True if the pod was being deleted.
        is_server: False for a container that is meant to complete.
        lines: The last lines of its log.
    """

    pod: str
    container: str
    workload: str
    node: str
    created_s: float
    ended_s: float
    seen_s: float
    code: int
    reason: str = "Error"
    was_deleted: bool = False
    is_server: bool = True
    lines: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        """Its name in logs, ``POD/CONTAINER``."""
        return f"{self.pod.rpartition('/')[2]}/{self.container}"


@frozen
class RefusedStart:
    """A pod that kept failing to start, or never became ready, on the claims of ``damaged_pod``."""

    pod: str
    workload: str
    damaged_pod: str


class LogGap(NamedTuple):
    """The lines that a container's log had beyond the size that is kept."""

    container: str
    begin_s: float
    end_s: float
    lines: int


class CpuWait(NamedTuple):
    """The longest that one thread of a real pod waited for a processor in a period."""

    begin_s: float
    end_s: float
    waited_s: float


# -- acknowledged writes


class Rejection(NamedTuple):
    """Why a write or a read failed, and the beginning of its response or exception."""

    reason: str
    excerpt: str = ""
    traceback: str = ""


class Read(NamedTuple):
    """A read from one replica: a pod, or "" if a real proxy chose it or there was none.

    ``counts`` says how often the response had each value. It is None after a ``rejection``.
    ``asked`` has the values that it looked for, unless it read all.
    """

    replica: str
    began_s: float
    ended_s: float
    counts: frozenset[tuple[str, int]] | None
    rejection: Rejection | None = None
    asked: tuple[str, ...] | None = None


@frozen
class WriteHistory:
    """All writes, and rounds of one read from each ready replica.

    Attributes:
        before: The last round before the faults.
        rounds: The rounds after the recovery, which began when no write was on its way.
        during: The single reads between them.
        acknowledged_s: When each value was acknowledged.
        earlier: How many of the ``writes`` are those of earlier runs on the same application.
        subject: The Service or workload that got the writes.
        largest_earlier_read: The most values that a read of those earlier runs returned.
    """

    writes: tuple[Write, ...]
    before: tuple[Read, ...]
    rounds: tuple[tuple[Read, ...], ...]
    during: tuple[Read, ...] = ()
    acknowledged_s: Mapping[str, float] = Factory(dict)
    earlier: int = 0
    subject: str = ""
    largest_earlier_read: int = 0


# -- what ends a run early


@frozen
class Silence:
    """Why requests to a Service fail before any fault, and how many of its endpoints answer."""

    reason: str
    answering: int
    endpoints: int
    is_scripted: bool


@frozen
class NotReady:
    """A workload lacks ready replicas. ``pod`` is one that is not ready."""

    ready: int
    desired: int
    pod: PodState | None


@frozen
class RequestsFail:
    """The requests to a Service fail or, without a ``reason``, those to the API."""

    reason: str = ""


@frozen
class CheckFails:
    """A check of the user's is false, and ``text`` is its message."""

    text: str


@frozen
class NoFirstResponse:
    """Before any fault, the client's set-up or every call of one function failed.

    ``request`` is "set-up", "write", "read", or the name of another function of the client file.
    """

    request: str
    rejection: Rejection


@frozen
class HookFails:
    """A chart's hook failed or did not end, in Helm's ``message``.

    ``pods`` has the last state of the hook's pods, which Helm or their Job may have deleted.
    """

    message: str
    pods: tuple[Object, ...]


Problem = NotReady | RequestsFail | CheckFails | NoFirstResponse | HookFails | Violation
"""A ``Violation`` comes from the monitor of the store's protocol."""
Phase = Literal["start", "faults", "recovery"]


@frozen
class Stop:
    """A problem with ``object`` that ended the run, at once or after it had ``waited_s``.

    ``faults`` describes those that were active or recent, and ``revision`` is the store's.
    """

    problem: Problem
    object: str
    phase: Phase
    time_s: float
    waited_s: float | None = None
    revision: int = 0
    faults: tuple[str, ...] = ()


# -- where the run differs from a real cluster, or from the plan


@frozen
class Notice:
    """A warning of the cluster or the machine, in its own words."""

    text: str


@frozen
class Unloaded:
    """A Service without load: it leads out of the cluster, or to a ``standby`` without pods."""

    service: str
    standby: str = ""


@frozen
class ScriptedProbe:
    """A probe that can only connect, because its pods run no program."""

    probe: Probe


@frozen
class SimulatedClass:
    """A StorageClass whose provisioner does not run, and the kind of its simulated volumes.

    ``provisioner`` is "" if the manifests do not define the class. With real pods, the kind is
    "disk", "directory" or "shared directory".
    """

    name: str
    provisioner: str
    kind: str


@frozen
class Misplaced:
    """A workload whose real pods are not on the nodes that the seed chose."""

    workload: str


@frozen
class NoDisks:
    """Why the default StorageClass provides no disk volumes. ``lacking`` is the machine's need."""

    cause: Literal["real time", "own class", "runtime", "machine", "no check"]
    lacking: str = ""


@frozen
class SparedVolume:
    """A volume that keeps its unsynced writes when its node is killed."""

    workload: str
    volume: str
    cause: NoDisks | Literal["no claim", "other class"]


@frozen
class UnreadWorkload:
    """A workload from none of whose pods ``read_member``, or a bound client, got an answer."""

    workload: str
    rejection: Rejection


Note = (
    Notice | UnreadWorkload | Unloaded | ScriptedProbe | SimulatedClass | Misplaced | SparedVolume
)
