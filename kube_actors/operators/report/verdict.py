"""``Verdict``: a search's tally with its wording, and as the verdict that all reports show."""

from collections import Counter
from collections.abc import Collection, Iterator
from copy import copy
from typing import Any

from attrs import define, evolve, field, fields

from kube_actors.campaign import CampaignVerdict, Ending, RunSummary, describe_exemptions
from kube_actors.campaign.redaction import Redactor, current_redactor
from kube_actors.campaign.report import closing
from kube_actors.operators.judge import Gap, Tally
from kube_actors.operators.plan import FAULTS, OperatorTest
from kube_actors.operators.record.events import MachineNote
from kube_actors.operators.record.record import OperatorRecord, written
from kube_actors.operators.report import notes
from kube_actors.operators.report.failures import Diagnosis
from kube_actors.serialization import printable

_GAPS = {
    Gap.NO_FAULT: "no fault was injected (to test without faults, give --runs 0)",
    Gap.OUT_OF_TIME: "no fault was injected before the time was up (give a longer --time)",
    Gap.NO_SCENARIO: "no scenario was run (give a longer --time, or choose other scenarios)",
    Gap.NO_INPUT: "the operator had nothing to do (give --example or --step)",
    Gap.NOTHING_COMPARED: (
        "everything the operator wrote is exempted from comparison (give --expect to check it)"
    ),
    Gap.NO_MAIN_JOB: (
        "the operator never did its main job: it only updated your own objects, and seems to wait "
        "for something (give it that with --setup or --stand-ins, or check its status with "
        "--expect)"
    ),
    Gap.NO_UPDATE_COMPARED: (
        "no update could be compared with a direct creation (give another --example, or "
        "--without path-independence)"
    ),
    Gap.CUT_SHORT: "the time was up before all the runs that you asked for (give a longer --time)",
    Gap.OVER_BUDGET: "you asked for more runs than the budget allows (give a larger --budget)",
}
_TO_DECIDE = (
    "if the test lacks something, add it with --setup, --stand-ins or --runtime; to pass without "
    "a decision, put the id into the --accepted file"
)
_ONLY_STATUS = notes.Advice(
    "the operator only updated your own objects: if it should do more, say so with --expect"
)


@define
class Verdict(Tally[Diagnosis]):
    """The result of a search: the attributes of ``Tally``, and their wording."""

    redactor: Redactor = field(factory=current_redactor, kw_only=True, eq=False, repr=False)

    _kept = staticmethod(Diagnosis.wording)

    @classmethod
    def of(cls, tally: Tally[Any]) -> "Verdict":
        """Return the verdict on a search's results so far. Later runs do not change the verdict."""
        values = {each.name: getattr(tally, each.name) for each in fields(Tally)}
        values |= {
            name: copy(value) for name, value in values.items() if isinstance(value, Collection)
        }
        for name in ("findings", "undecided", "accepted"):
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
            accepted=[finding.to_finding() for finding in self.accepted],
            untested=self.untested,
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
        undecided = [line for each in self.undecided for line in ("undecided:", *each.lines())]
        yield evolve(first, details=[*first.details, *undecided, *self.coverage])
        yield from others
        for number, run in enumerate(self.results, 1):
            name = f"run {number}: {' + '.join(map(str, run.faults))} {run.scenario}".strip()
            if run.finding is not None:
                yield _failed_run(name, findings[run.finding])
            else:
                yield RunSummary(name, skipped="" if run.injected else "no fault was injected")

    @property
    def passed(self) -> bool:
        """True if the exit code is 0: there is no finding, and nothing is ``untested``."""
        return not (self.findings or self.untested)

    @property
    def untested(self) -> list[str]:
        """A line for each thing that the user asked for, and that was not tested."""
        lines = [f"{each.invariant}: {each.text}" for each in self.undecided]
        # A search that has found a bug may have stopped early because of that.
        if not self.findings:
            lines += [_GAPS[self.gap]] if self.gap else []
            if self.missing_faults and self.gap not in (Gap.NO_FAULT, Gap.OUT_OF_TIME):
                lines.append(
                    f"no run injected {', '.join(self.missing_faults)} (search for longer, add "
                    "steps that need the fault's kind of request, or leave the fault out)"
                )
            lines += (str(notes.unmatched(*each)) for each in self.wrong_patterns.items())
        return self.redactor.data(lines)

    @property
    def not_measured(self) -> list[str]:
        """Lines that name the comparisons of runs that were skipped, or had nothing to compare."""
        return list(notes.not_measured(self.unmeasured, {} if self.findings else self.comparisons))

    @property
    def headline(self) -> str:
        """The result in one line, without the share of the search that was done."""
        injected = self.runs - self.missed
        if self.broken:
            return f"the operator fails in {self.broken} of {_runs(self.runs)} with faults"
        if self.findings:
            return "the operator fails without any fault"
        if self.accepted:
            return (
                f"no new finding in {_runs(self.runs)} with faults ({len(self.accepted)} accepted)"
            )
        if self.untested:
            return f"no finding in {_runs(injected)} with faults" if injected else ""
        text = "the operator passes the fault-free runs (no fault was injected)"
        if injected:
            text = f"the operator has survived {_runs(injected)} with faults"
        return f"{text}, but some comparisons were not measured" if self.not_measured else text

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
        untested = () if self.findings else self.wrong_patterns
        unmatched = (each for each in self.unmatched_patterns.items() if each[0] not in untested)
        lines = [
            *(notes.unmatched(*each) for each in unmatched),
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
            _ONLY_STATUS if self.passed and self.fault_free.wrote and self.lacks_main_job else "",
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
        """The findings and the undecided failures, as text that is safe to print."""
        lines = []
        for number, finding in enumerate(self.findings, 1):
            lines.append(f"{number:>2}. {finding}")
            if alike := self.same_symptom(finding):
                lines.append(f"    same symptom, other cause: finding {', '.join(map(str, alike))}")
        return lines + [f"undecided: {each}\n    {_TO_DECIDE}" for each in self.undecided]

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


def _failed_run(name: str, finding: Diagnosis) -> RunSummary:
    lines = finding.lines()
    return RunSummary(name, failure=lines[0], details=lines)


def _describe_remarks(record: OperatorRecord) -> Iterator[str]:
    """Yield how a run differed from a real cluster. The user can change all but the machine."""
    for remark in record.remarks:
        if remark.who == "note":
            yield remark.text if isinstance(remark, MachineNote) else notes.Advice(remark.text)


def _describe_scratch_files(record: OperatorRecord) -> str:
    """Return a note listing the operator's volume files, if none of its writes count as work."""
    if record.wrote or not record.files:
        return ""
    files = notes.abbreviate([*record.files], ", ")
    return notes.Advice(f"files in the operator's volumes that do not count as work: {files}")


def _runs(count: int) -> str:
    return "1 run" if count == 1 else f"{count} runs"
