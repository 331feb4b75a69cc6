"""``Result``: the outcome of one chaos test run, in the form that the reports show."""

from collections import Counter
from typing import NamedTuple

from attrs import Factory, define, field

from kube_actors.campaign import Exempted
from kube_actors.chaos.judge import HistoryAudit
from kube_actors.chaos.judge.causes import Diagnosis, Signal, pods_at
from kube_actors.chaos.plan import Application, Group, PodState, Visit
from kube_actors.chaos.record import Exit, Hit, Holdup, LogGap, Record, Traffic
from kube_actors.checkers import ReadAudit, Write, WriteAudit
from kube_actors.faults import Evidence, FileLoss, Schedule
from kube_actors.invariants import Violation
from kube_actors.node.runtimes import Property


class Hazard(NamedTuple):
    """A risk that could hurt on a real cluster, but did not show in this run, and its fix."""

    subject: str
    cause: str
    remedy: str


@define
class Result:
    """The outcome of one chaos test run, with its observations and verdict ready for display.

    Times are seconds since the workloads were first ready.

    Attributes:
        injected: The begin, end and description of each fault.
        skipped: The faults that had no target when they were due, with the reason.
        ready: Each workload's ready replicas, as (time, count) at each change.
        requests: The API's and each probe's requests, as (time, latency, succeeded).
        log: The first errors that the cluster's components logged.
        group: For a single-fault run, the kind of its experiment; otherwise empty.
        traffic: The figures of each Service and probe, and of each workload without a Service.
        pods: Each workload's pods, as (time, states) at each change.
        signals: The Events and pod conditions of the workloads.
        is_preparation: True if the faults only moved pods, or were so severe that no application
            could keep serving. Such a run is judged by its data and its recovery, and has no
            ``traffic``.
        holdups: The longest that each workload held up a drain.
        unfinished: The workloads whose rollout did not finish.
        pod_logs: What each container and client wrote, as (time, container, line).
        event_lines: The cluster's Events, as (time, object, text).
        properties: What the pods reported.
        hazards: The risks that the manifests show, but the run did not.
        scripted: The images that were only simulated, and not really run.
        warnings: What the run could not reach, measure or decide.
        real_pod_faults: The names of the faults inside a pod that reach its real pods.
        writes: Which of the client's writes were kept, lost or duplicated, if they were checked.
        repeats: How often the run was repeated because it failed.
        recurrences: How many of those repeats violated the same invariant.
        unmeasured: Why each Service that has no ``traffic`` could not be measured.
        set_up_error: The trouble with the machine that spoilt the run. It then has a violation,
            which says nothing about the application.
        further_violations: The run's violations besides ``violation``.
        exempted: The observed failures that an exemption covers.
        crashes: The containers that ended by themselves.
        title: The name of its experiment, if its faults do not read well.
        series: All faults since the application started, if it also served earlier runs.
        groups: The pods that replicated among themselves before the faults, the primary first.
        addresses: The name of the pod or Service that had each IP address.
        log_gaps: The lines that are not in ``pod_logs``.
        reads: What the reads during the faults showed, if any read succeeded.
        sent: The writes that this run's client sent, without those of earlier runs.
        outdated_images: Why Docker or Podman may have a newer build, by image.
        has_skipped: True if the clock could jump over idle time.
        visits: What the load sent to each Service that runs a program, and has no probe or writes.
        starvation: The longest wait of its pods for a processor, and the warning about it.
        links: The other workloads that each workload talked to before the faults.
        diagnoses: The harms that the run did, and their causes.
        history: The checker's result for the operations of the client file's workload.
        history_file: Those operations as Jepsen's EDN, compressed with zlib.
        losses: The data that the run's faults destroyed in files, the most relevant first.
        refused_starts: The pods that refused to start on a damaged disk.
        not_measured: Why the run could not check for data loss, although it was meant to.
        record: All that the run observed, for saving with the report.
    """

    seed: int
    schedule: Schedule = Factory(Schedule)
    violation: Violation | None = None
    injected: list[tuple[float, float, str]] = Factory(list)
    skipped: list[str] = Factory(list)
    ready: dict[str, list[tuple[float, int]]] = Factory(dict)
    requests: dict[str, list[tuple[float, float, bool]]] = Factory(dict)
    end_s: float = 0.0
    log: list[str] = Factory(list)
    group: str = ""
    application: Application = Factory(Application)
    hits: list[Hit] = Factory(list)
    traffic: dict[str, Traffic] = Factory(dict)
    pods: dict[str, list[tuple[float, tuple[PodState, ...]]]] = Factory(dict)
    holdups: dict[str, Holdup] = Factory(dict)
    unfinished: list[str] = Factory(list)
    pod_logs: list[tuple[float, str, str]] = Factory(list)
    properties: list[Property] = Factory(list)
    hazards: list[Hazard] = Factory(list)
    scripted: set[str] = Factory(set)
    warnings: list[str] = Factory(list)
    evidence: Evidence = Factory(Evidence)
    real_pod_faults: frozenset[str] = frozenset()
    writes: WriteAudit | None = None
    repeats: int = 0
    recurrences: int = 0
    unmeasured: dict[str, str] = Factory(dict)
    set_up_error: str = ""
    event_lines: list[tuple[float, str, str]] = Factory(list)
    signals: list[Signal] = Factory(list)
    is_preparation: bool = False
    further_violations: list[Violation] = Factory(list)
    exempted: list[Exempted] = Factory(list)
    crashes: list[Exit] = Factory(list)
    title: str = ""
    series: Schedule | None = None
    groups: tuple[Group, ...] = ()
    addresses: dict[str, str] = Factory(dict)
    log_gaps: tuple[LogGap, ...] = ()
    reads: ReadAudit | None = None
    sent: tuple[Write, ...] = ()
    has_skipped: bool = False
    outdated_images: dict[str, str] = Factory(dict)
    visits: dict[str, Visit] = Factory(dict)
    starvation: tuple[float, str] | None = None
    links: dict[str, tuple[str, ...]] = Factory(dict)
    diagnoses: tuple[Diagnosis, ...] = ()
    history: HistoryAudit | None = None
    history_file: bytes = field(default=b"", repr=False)
    losses: list[FileLoss] = Factory(list)
    refused_starts: list[str] = Factory(list)
    not_measured: str = ""
    record: Record | None = field(default=None, eq=False, repr=False)

    @property
    def violations(self) -> list[Violation]:
        """All violations of the run."""
        return [self.violation, *self.further_violations] if self.violation else []

    @property
    def recurrence(self) -> str:
        """A phrase such as "recurred in 1 of 2 repeats"; empty if the run was not repeated."""
        count = f"{self.recurrences} of {self.repeats} repeat{'' if self.repeats == 1 else 's'}"
        return f"recurred in {count}" if self.repeats else ""

    @property
    def name(self) -> str:
        """The run's name: its seed or, for a single-fault run, its fault."""
        if not self.group:
            return f"seed {self.seed}"
        if self.title:
            return self.title
        counts = Counter(str(entry.fault) for entry in self.schedule.entries)
        return ", ".join(f"{f} ×{n}" if n > 1 else f for f, n in counts.items()) or "no fault"

    @property
    def restart_title(self) -> str:
        """What the run is called if it restarts the cluster or all pods of a workload; else ""."""
        kind, _, workload = self.group.partition(" ")
        if kind != "restart":
            return ""
        return f"restart of all pods in {workload}" if workload else "restart of the whole cluster"

    def pods_at(self, workloads: tuple[str, ...], time_s: float) -> list[PodState]:
        """Return the states of the pods that ``workloads`` had just before ``time_s``."""
        return pods_at(self.pods, workloads, time_s)
