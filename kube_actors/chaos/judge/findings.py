"""The typed results of judging a run: findings, problems of the host machine, and the verdict."""

from typing import Literal

from attrs import frozen

from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.causes import Diagnosis
from kube_actors.chaos.plan import PodState
from kube_actors.chaos.record import Exit, Holdup, Read, Silence, SparedVolume, Stop
from kube_actors.checkers import ReadAudit, WriteAudit
from kube_actors.checkers.consistency import Anomaly
from kube_actors.checkers.linearizability import Judgement, Model
from kube_actors.node.runtimes import Property


@frozen
class LongOutage:
    """The longest outage of a Service or workload exceeded ``--max-outage``."""

    outage_s: float
    limit_s: float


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
class FailedJob:
    """A Job failed at the start or in an upgrade. ``crash`` is its pods' last exit, if known."""

    reason: str
    crash: Exit | None


@frozen
class WrongWrites:
    """Acknowledged writes were lost or applied twice; ``wrong`` names the affected replicas.

    Attributes:
        were_read: How many of the lost values had been read during the faults.
        page_size: The number of values that were read, if pagination seems to have cut the read
            off.
    """

    audit: WriteAudit
    wrong: tuple[str, ...]
    right: tuple[str, ...]
    were_read: int = 0
    page_size: int = 0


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
    """The operations that the pods logged are not linearizable, or could not be checked.

    In the second case, ``judgement`` is None.
    """

    model: Model
    judgement: Judgement | None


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
)
"""The evidence of a finding. A ``Silence`` stands for a Service that was not measured."""


@frozen
class RunFinding:
    """One failed check of a run: ``object`` violated ``invariant``.

    ``object`` names a Kubernetes object, or something else that was checked, such as a history.
    """

    invariant: str
    object: str
    time_s: float
    detail: Detail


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
    cause: Literal["unsupported", "not created", "not installed", "not provided"]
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
        exempted: The observed failures that an exemption covers.
        checked: The names of the checks that applied to this run.
        crashes: The containers that ended although no fault and no deletion ended them.
        writes: Which writes were kept, lost or duplicated, if known.
        starved: The outages that were prolonged because pods waited for a CPU.
        is_history_undecided: True if the pods logged a history that could not be judged.
        reads: What the reads during the faults showed, if any read succeeded.
        diagnoses: The harms that the run did, whether or not they are findings, and their causes.
        history: The checker's result for the operations of the client file's workload.
        spared: The volumes that kept their unsynced writes, so that power cuts were only restarts.
        is_unread: True if the data could not be checked, because a damaged member stayed down.
        absent_file: The name pattern of the file that the run did not find to corrupt.
        outdated_images: Each image of which Docker or Podman may have a newer build, and why.
        rollback: The verdict on the rollback after the run's upgrade, which cannot fail the run.
    """

    findings: tuple[RunFinding, ...] = ()
    trouble: Trouble | None = None
    exempted: tuple[Exempted, ...] = ()
    checked: tuple[str, ...] = ()
    crashes: tuple[Exit, ...] = ()
    writes: WriteAudit | None = None
    starved: tuple[Starvation, ...] = ()
    is_history_undecided: bool = False
    reads: ReadAudit | None = None
    diagnoses: tuple[Diagnosis, ...] = ()
    history: HistoryAudit | None = None
    spared: tuple[SparedVolume, ...] = ()
    is_unread: bool = False
    outdated_images: tuple[tuple[str, str], ...] = ()
    rollback: "RunVerdict | None" = None
    absent_file: str = ""

    @property
    def passed(self) -> bool:
        """True if the run has neither a finding nor trouble."""
        return not (self.findings or self.trouble)

    @property
    def failed_check(self) -> str:
        """The invariant of the first finding; "" if there is none, or trouble spoilt the run."""
        return self.findings[0].invariant if self.findings and not self.trouble else ""


Observations = list[RunFinding | Exempted]
"""The result of a check: a finding or an exemption for each failure that it saw."""
