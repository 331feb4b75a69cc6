"""``Verdict``: a search's tally with its wording, and as the verdict that all reports show."""

from collections import Counter
from collections.abc import Collection, Iterator
from copy import copy
from typing import Any

from attrs import define, evolve, field, fields

from kube_actors._base.compat_hooks import OldAttribute, accepts_old_fields
from kube_actors.campaign import CampaignVerdict, Ending, RunSummary, describe_exemptions
from kube_actors.campaign.redaction import Redactor, current_redactor
from kube_actors.campaign.report import closing
from kube_actors.operators.judge import Gap, Tally
from kube_actors.operators.plan import FAULTS, OperatorTest
from kube_actors.operators.record import IncidentType, MachineNote, Record, written
from kube_actors.operators.report import notes
from kube_actors.operators.report.failures import WordedFailure
from kube_actors.serialization import printable

_GAPS = {
    Gap.NO_FAULT: "no fault was injected (to test without faults, give --runs 0)",
    Gap.OUT_OF_TIME: "no fault was injected before the time was up (give a longer --time)",
    Gap.NO_SCENARIO: "no scenario was run (give a longer --time, or choose other scenarios)",
    Gap.NO_INPUT: "the operator had nothing to do (give --example or --step)",
    Gap.NOTHING_COMPARED: (
        "everything the operator wrote is exempted from comparison (give --expect to check it)"
    ),
}
_CAVEATS: dict[object, str] = {
    IncidentType.POD_CANNOT_START: "a real cluster would not start its pod",
    IncidentType.IMAGE_MISSING: "an image was missing",
}
_NOTHING_HAPPENED = notes.Advice(
    "the operator had nothing to do, so a pass proves little: give --example or --step"
)


@accepts_old_fields
@define
class Verdict(Tally[WordedFailure]):
    """The result of a search: the attributes of ``Tally``, and their wording."""

    redactor: Redactor = field(factory=current_redactor, kw_only=True, eq=False, repr=False)

    faultless = OldAttribute()
    _kept = staticmethod(WordedFailure.wording)

    @classmethod
    def of(cls, tally: Tally[Any]) -> "Verdict":
        """Return the verdict on a search's results so far. Later runs do not change the verdict."""
        values = {each.name: getattr(tally, each.name) for each in fields(Tally)}
        values |= {
            name: copy(value) for name, value in values.items() if isinstance(value, Collection)
        }
        for name in ("findings", "warnings", "accepted"):
            values[name] = list(map(cls._kept, values[name]))
        return cls(**values)

    def for_campaign(self, ending: Ending = Ending.COMPLETE) -> CampaignVerdict:
        """Return the verdict in the form that gives the exit code, and that every report shows."""
        verdict = CampaignVerdict(
            self.headline,
            list(self._summarize_runs()),
            [finding.to_finding() for finding in self.findings],
            self.exemptions,
            self.not_measured,
            self.searched,
            self.evidence if self.test else None,
            notes=list(map(str, self._notes)),
            ending=ending,
            untested=[_GAPS[self.gap]] if self.gap else [],
        )
        return self.redactor.data(verdict)

    def _summarize_runs(self) -> Iterator[RunSummary]:
        """Summarize the fault-free runs, each finding without a run, and the runs with faults."""
        findings = self.findings
        shown = {run.finding for run in self.results}
        summaries = []
        if all(finding.run for finding in findings):
            summaries.append(RunSummary("without faults"))
        for index, finding in enumerate(findings):
            if not finding.run or index not in shown:
                where = f"run {finding.run}" if finding.run else "without faults"
                name = f"{where}: {finding.invariant} {finding.scenario}".strip()
                summaries.append(_failed_run(name, finding))
        first, *others = summaries
        warnings = [line for warning in self.warnings for line in ("warning:", *warning.lines())]
        yield evolve(first, details=[*first.details, *warnings, *self.coverage])
        yield from others
        for number, run in enumerate(self.results, 1):
            name = f"run {number}: {' + '.join(map(str, run.faults))} {run.scenario}".strip()
            if run.finding is not None:
                yield _failed_run(name, findings[run.finding])
            else:
                yield RunSummary(name, skipped="" if run.injected else "no fault was injected")

    @property
    def not_measured(self) -> list[str]:
        """Lines that name the comparisons of runs that were skipped, or had nothing to compare."""
        return list(notes.not_measured(self.unmeasured, {} if self.findings else self.comparisons))

    @property
    def headline(self) -> str:
        """The result in one line, without the share of the search that was done."""
        if self.broken:
            text = f"the operator fails in {self.broken} of {_runs(self.runs)} with faults"
        elif self.findings:
            text = "the operator fails without any fault"
        elif self.gap:
            text = f"the test proves nothing: {_GAPS[self.gap]}"
        elif self.accepted:
            text = (
                f"no new finding in {_runs(self.runs)} with faults ({len(self.accepted)} accepted)"
            )
        elif self.runs > self.missed:
            text = f"the operator has survived {_runs(self.runs - self.missed)} with faults"
        else:
            text = "the operator passes the fault-free runs (no fault was injected)"
        kinds = [warning.symptom.kind for warning in self.warnings if warning.invariant == "goal"]
        if kinds and not self.findings:
            caveats = (_CAVEATS.get(kind, "the operator never finished its work") for kind in kinds)
            return f"{text}, but {' and '.join(dict.fromkeys(caveats))}"
        if count := len(self.warnings):
            text += f", with {count} {'warning' if count == 1 else 'warnings'}"
        if self.passed and self.lacks_main_job:
            has_objects = self.test and self.test.steps
            deed = "at most updated your own objects" if has_objects else "was given no input"
            return f"{text}, but it never did its main job: it {deed}"
        if self.passed and self.not_measured:
            return f"{text}, but some comparisons were not measured"
        return text

    @property
    def coverage(self) -> list[str]:
        """Describe, line by line, what the search tested and what it left out."""
        lines = (*self._notes, describe_exemptions(self.exemptions), *self.not_measured)
        return self.redactor.data(list(filter(None, lines)))

    @property
    def advice(self) -> list[str]:
        """The lines of ``coverage`` that the user can act on, which the terminal shows."""
        return [str(note) for note in self._notes if isinstance(note, notes.Advice)]

    @property
    def _notes(self) -> list[str]:
        """The remarks on how the runs were made. Those that a terminal shows are ``Advice``."""
        slow = f"{_runs(len(self.slow))} recovered only when repeated with a longer wait"
        lines = [
            *(notes.unmatched(*each) for each in self.unmatched_patterns.items()),
            *(self._describe_scenario(self.test) if self.test else ()),
            self._describe_points(),
            f"in {_runs(self.missed)} the operator made no request that the fault could hit"
            if self.missed
            else "",
            f"{slow}, after up to {max(self.slow):.0f} s" if self.slow else "",
            notes.learned(self.mask),
            *map(notes.observed, self.observations),
            _describe_scratch_files(self.fault_free),
            notes.Advice(self.lines),
            *self.notes,
            *dict.fromkeys(_describe_remarks(self.fault_free)),
        ]
        return self.redactor.data(list(filter(None, lines)))

    def _describe_scenario(self, test: OperatorTest) -> list[str]:
        """Return the report's lines on the test's steps, its fault-free runs and its wait times.

        Some lines may be empty.
        """
        timing = self.fault_free.timing
        compared = ", ".join(sorted(written(self.fault_free)))
        return [
            f"steps: {'; '.join(step.text for step in test.steps) or 'none'}",
            f"fault-free runs: {self.fault_free_runs}; compared: {compared or 'nothing'}",
            "" if compared or test.steps else _NOTHING_HAPPENED,
            notes.waits(timing) if timing else "",
            notes.Advice(f"not checked: {', '.join(sorted(test.without))}") if test.without else "",
        ]

    def _describe_points(self) -> str:
        """Say how many injection points were reached, in total and per fault; "" if none exist."""
        possible = Counter(point.fault for point in self.possible)
        injected = Counter(point.fault for point in self.covered.intersection(self.possible))
        kinds = ", ".join(
            f"{fault} {injected[fault]}/{possible[fault]}" for fault in FAULTS if possible[fault]
        )
        if not kinds:
            return ""
        return f"injection points: {injected.total()} of {possible.total()} ({kinds})"

    @property
    def details(self) -> list[str]:
        """The findings, accepted findings and warnings, as text that is safe to print."""
        lines = []
        for number, finding in enumerate(self.findings, 1):
            lines.append(f"{number:>2}. {finding}")
            if alike := self.same_symptom(finding):
                lines.append(f"    same symptom, other cause: finding {', '.join(map(str, alike))}")
        lines += [
            printable(f"accepted: {finding.text} ({', '.join(finding.ids)})")
            for finding in self.accepted
        ]
        return lines + [f"warning: {warning}" for warning in self.warnings]

    def __str__(self) -> str:
        shared = self.for_campaign()
        # Each finding has its own replay line, so none is suggested as the next command.
        last_lines = closing.last_lines(evolve(shared, findings=()))
        lines = map(printable, (*self.advice, *last_lines))
        return "\n".join((closing.summary(shared), *self.details, *lines))


class OperatorBroken(AssertionError):
    """Raised by a fixture whose search found a bug; ``verdict`` has the details."""

    def __init__(self, verdict: Verdict) -> None:
        super().__init__(str(verdict))
        self.verdict = verdict


def _failed_run(name: str, finding: WordedFailure) -> RunSummary:
    lines = finding.lines()
    return RunSummary(name, failure=lines[0], details=lines)


def _describe_remarks(record: Record) -> Iterator[str]:
    """Yield how a run differed from a real cluster. The user can change all but the machine."""
    for remark in record.remarks:
        if remark.who == "note":
            yield remark.text if isinstance(remark, MachineNote) else notes.Advice(remark.text)


def _describe_scratch_files(record: Record) -> str:
    """Return a note listing the operator's volume files, if none of its writes count as work."""
    if record.wrote or not record.files:
        return ""
    files = notes.abbreviate([*record.files], ", ")
    return notes.Advice(f"files in the operator's volumes that do not count as work: {files}")


def _runs(count: int) -> str:
    return "1 run" if count == 1 else f"{count} runs"
