"""The typed events of a run. Times are seconds since the workloads were first ready."""

from collections.abc import Mapping
from typing import Literal, NamedTuple

from attrs import Factory, frozen

from kube_actors._base.invariants import Violation
from kube_actors.api import Object
from kube_actors.chaos.plan import PodState, Probe
from kube_actors.checkers import Write
from kube_actors.faults import Entry, Fault, FileLoss, Partition

# -- faults


class Hit(NamedTuple):
    """An injected fault, and the names of its targets."""

    begin_s: float
    end_s: float
    fault: Fault
    targets: tuple[str, ...]

    @property
    def has_two_sides(self) -> bool:
        """True if the fault only affects the network between two sets of pods or nodes.

        Everything else in the cluster can still reach both sets.
        """
        is_split = isinstance(self.fault, Partition) and len(self.fault.targets) > 1
        return is_split or bool(getattr(self.fault, "peers", ()))


@frozen
class Injection:
    """An injected fault, with the description and the warnings that the fault injector gave.

    ``refusal`` is the API's error if it rejected the fault. ``losses`` are the changes that the
    fault made to the files of real pods.
    """

    hit: Hit
    description: str = ""
    warnings: tuple[str, ...] = ()
    refusal: str = ""
    losses: tuple[FileLoss, ...] = ()


@frozen
class SavedVolume:
    """A copy of a FUSE volume as a fault left it.

    Attributes:
        pod: The target name of a pod that mounts the volume.
        mounts: The volume's directory that the pod has at each mount path; "" is the root.
        cause: "power cut", "corruption", or "disk fault" for the end of a fault that caused errors.
        archive: The path of a temporary tar file, which is missing if the copy failed.
    """

    time_s: float
    pod: str
    mounts: Mapping[str, str]
    cause: str
    archive: str


@frozen
class Withheld:
    """A fault that was not injected: it had no target, or its targets do not support it."""

    entry: Entry
    is_unsupported: bool
    message: str


class Holdup(NamedTuple):
    """How long a workload blocked a node drain.

    If the drain never ended, this also has the API's last refusal to evict a pod.
    """

    drain: str
    duration_s: float
    refusal: str


# -- containers


@frozen
class Exit:
    """A container exit, as the pod's status reported it.

    Attributes:
        pod: Its pod, as ``pod/NAMESPACE/NAME``.
        workload: The pod's workload, or the pod if it has none.
        created_s: When the pod was first seen, which distinguishes it from an earlier pod of that
            name.
        ended_s: When it ended, by its node's clock and to the second.
        seen_s: When the exit appeared in the API.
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
        """The container's name in logs, ``POD/CONTAINER``."""
        return f"{self.pod.rpartition('/')[2]}/{self.container}"


@frozen
class RefusedStart:
    """A pod that kept crashing, or never became ready, after a fault damaged its volume.

    ``damaged_pod`` is the pod that used the volume when the fault hit.
    """

    pod: str
    workload: str
    damaged_pod: str


class LogGap(NamedTuple):
    """The lines that were dropped from a container's log because of the size limit."""

    container: str
    begin_s: float
    end_s: float
    lines: int


class CpuWait(NamedTuple):
    """The longest time for which a thread of a real pod waited for a host CPU during one period."""

    begin_s: float
    end_s: float
    waited_s: float


# -- upgrades


class NewPod(NamedTuple):
    """A pod that an upgrade started, and for how long it ran until it ended or became ready.

    ``prefix`` is the beginning of its name, which is the same in each run.
    """

    prefix: str
    is_hook: bool
    busy_s: float


# -- acknowledged writes


class Rejection(NamedTuple):
    """Why a client's write or read failed, with the beginning of the HTTP response or exception."""

    reason: str
    excerpt: str = ""
    traceback: str = ""


class Read(NamedTuple):
    """One attempt to read back the values that the test's client has written.

    ``replica`` is the pod that was read, or "" if the pod is unknown. ``counts`` says how often the
    response had each value, and is None after a ``rejection``. ``asked`` has the values that were
    requested, and is None for a read of all values.
    """

    replica: str
    began_s: float
    ended_s: float
    counts: frozenset[tuple[str, int]] | None
    rejection: Rejection | None = None
    asked: tuple[str, ...] | None = None


@frozen
class WriteHistory:
    """The writes of the test's client, and the reads that check them.

    A round consists of one read from each ready replica.

    Attributes:
        before: The last round of reads before the faults.
        rounds: The rounds of reads after the recovery, which began when no write was in flight.
        during: The single reads between ``before`` and ``rounds``.
        acknowledged_s: When each value was acknowledged.
        earlier: How many of the ``writes`` come from earlier runs on the same application.
        subject: The Service or workload that got the writes.
        largest_earlier_read: The most values that a read of those earlier runs returned.
        unlisted: The number of further earlier writes, which each read of ``during`` and ``rounds``
            returned correctly. They are left out of ``writes`` and of those reads.
        value_range: The least and the greatest value that were sent to the application, if known.
    """

    writes: tuple[Write, ...]
    before: tuple[Read, ...]
    rounds: tuple[tuple[Read, ...], ...]
    during: tuple[Read, ...] = ()
    acknowledged_s: Mapping[str, float] = Factory(dict)
    earlier: int = 0
    subject: str = ""
    largest_earlier_read: int = 0
    unlisted: int = 0
    value_range: tuple[str, ...] = ()

    @property
    def own(self) -> tuple[Write, ...]:
        """The writes of this run, without those of earlier runs."""
        return self.writes[self.earlier :]


# -- what ends a run early


@frozen
class Silence:
    """A Service whose requests failed even before any fault.

    Only ``answering`` of its ``endpoints`` responded, and ``reason`` says why the others did not.
    """

    reason: str
    answering: int
    endpoints: int
    is_scripted: bool


@frozen
class NotReady:
    """A reason why the application is unhealthy: a workload lacks ready replicas.

    ``pod`` is one of the workload's unready pods, if any.
    """

    ready: int
    desired: int
    pod: PodState | None


@frozen
class RequestsFail:
    """Requests to a Service keep failing with ``reason``.

    An empty ``reason`` means that requests to the Kubernetes API fail instead. ``excerpt`` is from
    the latest error of the user's client.
    """

    reason: str = ""
    excerpt: str = ""


@frozen
class CheckFails:
    """An ``--always`` or ``--expect`` check failed with the message ``text``."""

    text: str


@frozen
class NoFirstResponse:
    """The client failed before any fault: its set-up, or one of its functions, never succeeded.

    ``request`` is "set-up", "write", "read", or the name of another function of the client file.
    """

    request: str
    rejection: Rejection


@frozen
class HookFails:
    """A chart's hook failed or timed out, or an upgrade or a rollback failed for any reason.

    ``message`` is the error of ``command``. ``pods`` has the last state of the failed hook's pods,
    which Helm or their Job may have deleted.
    """

    message: str
    pods: tuple[Object, ...]
    command: str = "helm install"

    @property
    def has_waited_for_pods(self) -> bool:
        """True if Helm's ``--wait`` has timed out, and no hook has failed."""
        is_timeout = "deadline exceeded" in self.message or "timed out waiting" in self.message
        return is_timeout and not self.pods


@frozen
class FailingTest:
    """A test of ``--suite`` fails with ``message``, at ``location`` if that is known."""

    name: str
    message: str
    location: str = ""


Problem = (
    NotReady | RequestsFail | CheckFails | NoFirstResponse | HookFails | FailingTest | Violation
)
"""What ended a run early. A ``Violation`` comes from the monitor of the store's protocol."""
Phase = Literal["start", "faults", "recovery"]


@frozen
class Stop:
    """The problem that ended a run early. ``object`` names the object that had the problem.

    ``waited_s``, if set, is how long the run waited for the problem to go away. ``faults``
    describes the active and recent faults. ``revision`` is the store's revision at that time.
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
    """A warning from the cluster or the host machine, which the report quotes verbatim.

    ``is_about_machine`` marks a notice on how well this machine could skip idle time.
    """

    text: str
    is_about_machine: bool = False


@frozen
class Unloaded:
    """A Service that got no test requests, because it is external or is meant to have no pods.

    In the second case, ``standby`` names the workload without pods that the Service selects.
    """

    service: str
    standby: str = ""


@frozen
class ScriptedProbe:
    """A ``--probe`` that only opens connections, because its simulated pods run no program."""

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
    """A workload whose real pods did not get the nodes that were planned for this seed.

    The nodes are planned in a dry run on virtual time, so that a seed repeats its placement.
    """

    workload: str


@frozen
class NoDisks:
    """Why the default StorageClass cannot provide volumes that lose unsynced writes in a power cut.

    ``lacking`` is a feature that the host machine lacks.
    """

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
    """A workload whose pods could not be read one by one with the ``--client`` file.

    The pods never answered the file's ``read_member``, nor a client that was connected to a pod's
    address.
    """

    workload: str
    rejection: Rejection


@frozen
class LeftOutTest:
    """A test of ``--suite`` that failed before any fault, on its second run if ``has_passed``."""

    test: FailingTest
    has_passed: bool


Note = (
    Notice
    | UnreadWorkload
    | Unloaded
    | ScriptedProbe
    | SimulatedClass
    | Misplaced
    | SparedVolume
    | LeftOutTest
)
