"""The typed results of judging a run: findings, problems of the host machine, and the verdict."""

from enum import Enum, auto
from typing import Literal, NamedTuple

from attrs import frozen

from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.causes.kinds import Diagnosis
from kube_actors.chaos.plan import PodState
from kube_actors.chaos.record import Exit, FailingTest, Holdup, Read, Silence, Stop
from kube_actors.checkers import ReadAudit, WriteAudit
from kube_actors.checkers.consistency import Anomaly
from kube_actors.checkers.linearizability import Judgement, Model
from kube_actors.node.runtimes import Property


@frozen
class LongOutage:
    """The longest outage of a Service or workload exceeded ``--max-outage``.

    Without that limit, ``limit_s`` is None, and the application could have avoided the outage.
    """

    outage_s: float
    limit_s: float | None


@frozen
class ManyErrors:
    """More requests to a Service or workload failed than ``--max-errors`` allows."""

    failed: int
    sent: int
    allowed: int


@frozen
class CutShort:
    """A Service or workload was still down when the run ended, so its outage length is unknown."""


@frozen
class FewRequests:
    """All requests failed for a while, but too few were sent to prove that every pod was down."""

    duration_s: float


@frozen
class StuckRollout:
    """A rollout had stopped making progress. ``pod`` is a pod that it waits for, if any."""

    pod: PodState | None


@frozen
class BrokenOldPods:
    """During an upgrade, ``failed`` requests to the old version's pods failed with ``reason``."""

    reason: str
    failed: int


@frozen
class LostClaim:
    """An upgrade or a rollback has deleted a claim with data, or left it without a pod."""

    is_deleted: bool


@frozen
class MissingObject:
    """The pods of a CronJob would wait for a ConfigMap or a Secret, as ``message`` says."""

    message: str


@frozen
class HookDeadlock:
    """Under ``helm install --wait``, a workload waited in vain for post-install ``hooks``."""

    hooks: tuple[str, ...]
    waited_s: float


@frozen
class DeadEnd:
    """A route on which no request reaches a pod. ``reason`` completes the sentence "requests …".

    ``is_total`` is True if the Service ``subject`` certainly has no other route, and
    ``is_certain`` if the manifests need a fix.
    """

    subject: str
    reason: str
    remedy: str
    is_total: bool = False
    is_certain: bool = True


@frozen
class FailedJob:
    """A Job failed at the start or in an upgrade. ``crash`` is its pods' last exit, if known."""

    reason: str
    crash: Exit | None


@frozen
class WrongWrites:
    """Acknowledged writes were lost or applied twice; ``wrong`` names the affected replicas.

    Attributes:
        were_read: How many of the lost values had been read during the faults.
        page_size: The number of values at which the reads stayed while the writes went on, if any.
    """

    audit: WriteAudit
    wrong: tuple[str, ...]
    right: tuple[str, ...]
    were_read: int = 0
    page_size: int = 0


@frozen
class RepeatedValues:
    """Reads had ``values`` more than once, although the final reads have no acknowledged one twice.

    These writes were not acknowledged, or only an earlier read repeated them.
    """

    values: tuple[str, ...]


@frozen
class InventedValues:
    """Reads returned ``values`` that were never written."""

    values: tuple[str, ...]


@frozen
class StaleReads:
    """Reads were stale for longer than ``--max-stale``, or saw values that later vanished."""

    audit: ReadAudit
    limit_s: float


@frozen
class UnfinishedReads:
    """The reads that check the data after the faults reached no conclusion in time.

    Either a read failed (``failed``), or the values that were read kept changing.
    """

    waited_s: float
    failed: Read | None


@frozen
class HistoryAudit:
    """The result of the consistency check of one run's client operations.

    Attributes:
        model: The name of the checker.
        ok: The number of operations that succeeded.
        failed: The number of operations that certainly had no effect.
        unknown: The number of operations whose outcome is unknown.
        overlapping: How many answered operations overlapped with another on the same key.
        anomaly: The smallest anomaly, if the history is invalid.
        doubt: Why the checker could not decide, if it could not.
        duplicates: The number of elements that a queue delivered more than once.
    """

    model: str
    ok: int
    failed: int
    unknown: int
    overlapping: int
    anomaly: Anomaly | None = None
    doubt: str = ""
    duplicates: int = 0


@frozen
class WrongHistory:
    """The operations that the pods logged are not linearizable."""

    model: Model
    judgement: Judgement


@frozen
class InRollback:
    """A ``finding`` of the rollback that followed the run's upgrade."""

    finding: "RunFinding"


Detail = (
    Stop
    | Property
    | WrongHistory
    | HistoryAudit
    | WrongWrites
    | InventedValues
    | StaleReads
    | UnfinishedReads
    | LongOutage
    | ManyErrors
    | Silence
    | CutShort
    | FewRequests
    | Holdup
    | StuckRollout
    | BrokenOldPods
    | FailedJob
    | LostClaim
    | DeadEnd
    | MissingObject
    | HookDeadlock
    | RepeatedValues
    | Exit
    | FailingTest
    | InRollback
)
"""The evidence of a finding. A ``Silence`` stands for a Service that does not answer."""


@frozen
class RunFinding:
    """One failed check of a run: ``object`` violated ``invariant``.

    ``object`` names a Kubernetes object, or something else that was checked, such as a history.
    """

    invariant: str
    object: str
    time_s: float
    detail: Detail


class Lack(Enum):
    """What a run lacked to test something that the user asked for."""

    ROOM = auto()
    """A rollout's new pod fits on no node."""
    NEW_POD = auto()
    """An upgrade changed a workload whose strategy keeps its old pods."""
    PAGE = auto()
    """A Service gave only status 400 or 404."""
    WORKING_PAGE = auto()
    """A page of visitors gave server errors before any fault, while others or other pods worked."""
    PORT = auto()
    """The scripted pods of a Service listen on any port, but declare only others."""
    PROGRAM = auto()
    """A Job or a hook failed, perhaps only because some image did not run."""
    PROBED_PROGRAM = auto()
    """The pods of a ``--probe`` are scripted."""
    REPEATABLE_TEST = auto()
    """A test of ``--suite`` failed at its second run without faults."""
    FAULT = auto()
    """The API refused a fault of the user's schedule."""
    ROLLBACK = auto()
    """Trouble with the machine spoilt the rollback."""
    DECISION = auto()
    """The history that the pods logged could not be judged."""
    DISK = auto()
    """A power cut hit no volume that can lose data."""
    SPACE = auto()
    """The writes for the crash points filled a volume."""
    WHOLE_READ = auto()
    """The reads did not keep up with the writes for the crash points."""
    START_ON_FUSE = auto()
    """The application did not start on FUSE volumes."""


class Untested(NamedTuple):
    """Something that a run was to test, and did not. It is neither a finding nor a pass."""

    lack: Lack
    subject: str


@frozen
class Stall:
    """The host machine was so busy that the load generator could not run."""

    begin_s: float
    end_s: float


@frozen
class Starvation:
    """Pods had to wait for the host machine's CPUs during an outage, the start or the recovery."""

    subject: str
    duration_s: float
    waited_s: float


@frozen
class Unstartable:
    """A container that the simulation does not support, or that the machine cannot run."""

    container: str
    cause: Literal["unsupported", "not created", "not installed", "not provided", "no node"]
    message: str


@frozen
class Limited:
    """The application did not start, perhaps because the host machine lacks a feature.

    ``lack`` describes that feature, and ``stop`` is the problem that ended the run.
    """

    stop: Stop
    lack: str


@frozen
class UnusableClient:
    """The ``--client`` file's set-up, or one of its functions, never succeeded before any fault."""

    stop: Stop


Trouble = Stall | Starvation | Unstartable | UnusableClient | Limited


@frozen
class RunVerdict:
    """The judgement of one run.

    Attributes:
        findings: What ended the run comes first, then wrong data, then exceeded limits.
        trouble: A problem of the host machine that may have hidden a finding, or caused all
            findings.
        accepted: The findings whose ids the user has accepted.
        untested: What the run was to test, and did not.
        exempted: The observed failures that an exemption covers.
        checked: The names of the checks that applied to this run.
        crashes: The containers that ended although no fault and no deletion ended them.
        writes: Which writes were kept, lost or duplicated, if known.
        starved: The outages that were prolonged because pods waited for a CPU.
        reads: What the reads during the faults showed, if any read succeeded.
        diagnoses: The harms that the run did, whether or not they are findings, and their causes.
        history: The checker's result for the operations of the client file's workload.
        absent_file: The name pattern of the file that the run did not find to corrupt.
        rollback: The verdict on the rollback after the run's upgrade; ``findings`` has its own.
    """

    findings: tuple[RunFinding, ...] = ()
    trouble: Trouble | None = None
    exempted: tuple[Exempted, ...] = ()
    checked: tuple[str, ...] = ()
    crashes: tuple[Exit, ...] = ()
    writes: WriteAudit | None = None
    starved: tuple[Starvation, ...] = ()
    reads: ReadAudit | None = None
    diagnoses: tuple[Diagnosis, ...] = ()
    history: HistoryAudit | None = None
    rollback: "RunVerdict | None" = None
    absent_file: str = ""
    accepted: tuple[RunFinding, ...] = ()
    untested: tuple[Untested, ...] = ()

    @property
    def passed(self) -> bool:
        """True if the run has neither a finding nor trouble."""
        return not (self.findings or self.trouble)

    @property
    def failed_check(self) -> str:
        """The invariant of the first finding; "" if there is none, or trouble spoilt the run."""
        return self.findings[0].invariant if self.findings and not self.trouble else ""


Observation = RunFinding | Exempted | Untested
Observations = list[Observation]
"""The result of a check: what each failure that it saw amounts to."""
