"""``Result``: a view of one chaos test run's record and verdict, in the form that reports show."""

from collections import Counter
from collections.abc import Callable
from copy import deepcopy

from attrs import define, evolve, field

from kube_actors._base.invariants import Violation
from kube_actors.chaos.judge.causes.losses import pods_at
from kube_actors.chaos.judge.causes.signals import signals_of
from kube_actors.chaos.judge.findings import RunFinding, RunVerdict
from kube_actors.chaos.judge.identity import id_of
from kube_actors.chaos.plan import Plan, PodState, disk_points_of
from kube_actors.chaos.record import Exit, Record
from kube_actors.chaos.report import wording
from kube_actors.chaos.report.audits import compressed_history
from kube_actors.chaos.report.disks import ranked_losses
from kube_actors.chaos.report.hazards import find_hazards
from kube_actors.chaos.report.phrases import event_lines
from kube_actors.chaos.report.run_remarks import Remark, remarks_on
from kube_actors.chaos.report.unused_input import why_data_unchecked
from kube_actors.faults import Evidence


class _View[T]:
    """An attribute of ``Result`` that is computed on first use, and then kept."""

    def __init__(self, compute: Callable[["Result"], T]) -> None:
        self._compute = compute

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, result: "Result | None", owner: type | None = None) -> T:
        if result is None:
            return self  # type: ignore[return-value]
        value = self._compute(result)
        vars(result)[self._name] = value
        return value


def _evidence(result: "Result") -> Evidence:
    evidence = deepcopy(result.record.totals)
    evidence.checked.update(result.verdict.checked)
    return evidence


def _ids(finding: RunFinding, result: "Result") -> tuple[str, ...]:
    own = id_of(finding, result.record, result.verdict.diagnoses)
    return (own,) if own else ()


def _accepted(result: "Result") -> list[tuple[Violation, tuple[str, ...]]]:
    record, verdict = result.record, result.verdict
    return [
        (wording.violation_of(each, record, verdict), _ids(each, result))
        for each in verdict.accepted
    ]


@define(slots=False)
class Result:
    """One run of a chaos test: what it observed, how that was judged, and views of both.

    A view words or selects what they hold, and outlasts ``drop_details``. One without a description
    has the meaning of the ``Record``'s field with its name.

    Attributes:
        remarks: The warnings about the run, which also depend on its plan.
        repeats: How often the run was repeated because it failed.
        recurrences: How many of those repeats violated the same invariant.
        is_whole: False after ``drop_details``, when the record is no longer fit to be saved.
        unprovoked: The crashes that also happened in a run without faults, as that run saw them.
    """

    record: Record = field(repr=False)
    verdict: RunVerdict
    remarks: tuple[Remark, ...] = ()
    repeats: int = 0
    recurrences: int = 0
    is_whole: bool = True
    unprovoked: tuple[Exit, ...] = ()

    seed = _View(lambda run: run.record.seed)
    schedule = _View(lambda run: run.record.schedule)
    group = _View(lambda run: run.record.group)
    title = _View(lambda run: run.record.title)
    end_s = _View(lambda run: run.record.end_s)
    application = _View(lambda run: run.record.application)
    traffic = _View(lambda run: run.record.judged_traffic)
    pod_logs = _View(lambda run: list(run.record.pod_logs))
    log = _View(lambda run: list(run.record.errors))
    """The first errors that the cluster's components logged."""
    refused_starts = _View(lambda run: [member.pod for member in run.record.refused_starts])
    """The pods that refused to start on a damaged disk."""
    sent = _View(lambda run: run.record.writes.own if run.record.writes else ())
    """The writes that this run's client sent, without those of earlier runs."""

    _violations = _View(lambda run: wording.violations(run.record, run.verdict))
    violation = _View[Violation | None](lambda run: next(iter(run._violations), None))
    """The verdict's first finding in words, or else the ``set_up_error``."""
    further_violations = _View[list[Violation]](lambda run: run._violations[1:])
    set_up_error = _View(lambda run: wording.set_up_error(run.record, run.verdict))
    """The trouble with the machine that spoilt the run, and says nothing about the application."""
    warnings = _View(lambda run: [remark.text for remark in run.remarks])
    injected = _View(lambda run: wording.injected(run.record))
    """The begin, end and description of each fault."""
    skipped = _View(lambda run: [f"{each.entry}: {each.message}" for each in run.record.withheld])
    """The faults that had no target when they were due, with the reason."""
    unmeasured = _View(lambda run: wording.unmeasured(run.record))
    """Why each Service that served nothing before the faults could not be measured."""
    waiting_lines = _View(lambda run: wording.waiting_lines(run.record))
    """After a failed start, the last log lines of the unready containers, as (container, line)."""
    not_measured = _View(lambda run: why_data_unchecked(run.verdict))
    """Why the run could not check for data loss, although it was meant to."""
    starvation = _View(lambda run: wording.longest_starvation(run.verdict))
    """The longest wait of the pods for a processor, and the warning about that wait."""
    rollback = _View(lambda run: wording.describe_rollback(run.record, run.verdict))
    """How the rollback after the run's upgrade went; empty if there was none."""
    ids = _View(lambda run: [_ids(each, run) for each in run.verdict.findings])
    """The ids of each of the ``violations``."""
    accepted = _View(_accepted)
    """The violations that the user has accepted, each with its ids."""
    evidence = _View(_evidence)
    hazards = _View(lambda run: find_hazards(run.record))
    """The risks that the manifests show, but the run did not."""
    signals = _View(lambda run: signals_of(run.record))
    """The Events and pod conditions of the workloads."""
    event_lines = _View(lambda run: event_lines(run.record))
    """The cluster's Events, as (time, object, text)."""
    history_file = _View(lambda run: compressed_history(run.record.operations))
    """The client's operations as Jepsen's EDN, compressed with zlib."""
    losses = _View(lambda run: ranked_losses(run.record))
    """The data that the run's faults destroyed in files, the most relevant first."""

    @property
    def violations(self) -> list[Violation]:
        """All violations of the run."""
        return [self.violation, *self.further_violations] if self.violation else []

    def finding_behind(self, violation: Violation) -> RunFinding | None:
        """Return the typed finding that one of the ``violations`` words; None for set-up errors."""
        pairs = zip(self.violations, self.verdict.findings, strict=False)
        return next((finding for worded, finding in pairs if worded is violation), None)

    def drop_details(self, log_lines_max: int | None = None) -> None:
        """Free the memory of the objects and operations that only the judge needs.

        With ``log_lines_max``, only that many of the last lines of the logs are kept.
        """
        for name, attribute in vars(Result).items():
            if isinstance(attribute, _View):
                getattr(self, name)
        if log_lines_max:
            del self.pod_logs[:-log_lines_max]
        self.is_whole = False
        # The objects explain a finding, for which the last screen quotes the pods' crashes.
        objects = self.record.objects if self.violation else {}
        self.record = evolve(
            self.record, objects=objects, operations=None, writes=None, history="", pod_logs=()
        )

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
        missed = self.record.disk_activity.missed if self.record.disk_activity else ()
        if any(point in missed for point in disk_points_of(self.schedule)[-1:]):
            return f"{self.title} (not reached, so the fault came later)"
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
        return pods_at(self.record.pods, workloads, time_s)


def result_of(plan: Plan, record: Record, verdict: RunVerdict) -> Result:
    """Return the view of a judged run, from which the terminal, HTML, JUnit and JSON are made."""
    return Result(record, verdict, remarks_on(plan, record, verdict))
