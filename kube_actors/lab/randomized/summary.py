"""The result of a campaign: what its runs covered, and its counterexample."""

from collections import Counter
from collections.abc import Iterator

from attrs import Factory, define, field, frozen

from kube_actors._base.invariants import Violation
from kube_actors.campaign import Finding
from kube_actors.faults import Evidence, Schedule
from kube_actors.lab.randomized.recorder import Replay
from kube_actors.lab.stepper import Trace


@frozen
class Counterexample:
    """A violation that ``run_seeds`` found, and what is needed to reproduce it.

    ``schedule`` holds the faults that cause the violation under ``seed``, shrunk from ``original``.
    ``replay`` is the recording of that run, and ``trace`` its steps for the ``Stepper``.
    ``is_variant`` means that the failing run did not use the seed's own faults: for example, it
    branched off another run, or was a calibration run. A replay then needs the schedule as well as
    the seed. A user accepts it by listing its ``ids``. For a calibration run, ``advice`` says how
    to declare that the protocol is not meant for such a run.
    """

    seed: int
    violation: Violation
    original: Schedule
    schedule: Schedule
    replay: Replay
    trace: Trace
    is_variant: bool = False
    ids: tuple[str, ...] = ()
    advice: str = ""

    def to_finding(self, protocol: str, command: str = "") -> Finding:
        """Convert this counterexample to a finding for the report; ``command`` replays it."""
        faults = map(str, self.schedule.entries)
        return Finding.of(protocol, self.seed, self.violation, command, faults, self.ids)


@define
class Summary:
    """The totals of a campaign of randomized runs, which ends at its first failure, ``finding``.

    Attributes:
        stalled: The seeds in which no request completed after the last fault had ended. This
            applies only if the protocol sets ``recovers`` to False; otherwise such a seed is a
            finding.
        unanswered: The kinds of request that were sent often, and got no reply in any seed.
        cpu_s: The CPU time of the runs, in all processes.
        variants: The number of runs that branched off an earlier run, besides the ``seeds``.
        states: The number of abstract states that the runs reached.
        untested: A sentence for each thing that was asked for and not tested, such as a named
            fault that was never injected.
        notes: Sentences on what the runs covered, such as a number of nodes that no seed had.
        accepted: The first finding with each accepted id.
    """

    seeds: int = 0
    steps: int = 0
    completed: int = 0
    stalled: tuple[int, ...] = ()
    finding: Counterexample | None = None
    evidence: Evidence = Factory(Evidence)
    unanswered: tuple[str, ...] = ()
    cpu_s: float = field(default=0.0, eq=False)
    variants: int = 0
    states: int = 0
    untested: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    accepted: dict[str, Finding] = Factory(dict)

    @property
    def passed(self) -> bool:
        """True if there is no finding, and nothing is ``untested``. Assert this in a test."""
        return not (self.finding or self.untested)


def missed_faults(schedule: Schedule, evidence: Evidence) -> set[str]:
    """Return the names of a schedule's faults that its run did not inject."""
    scheduled = Counter(entry.fault.name for entry in schedule.entries)
    return {*(scheduled - evidence.injected)} - {"setup", "operations"}


def describe_gaps(missed: set[str], evidence: Evidence) -> Iterator[str]:
    """Yield a sentence for each scheduled fault in ``missed``, and for each unfinished check."""
    for name in sorted(missed):
        yield (
            f"a scheduled {name} was never injected: no node matched its targets, or the run "
            "ended before it"
        )
    for name in sorted(evidence.checked):
        workload, _, missing = name.partition(" without ")
        if missing and workload not in evidence.checked:
            yield f"every run of {workload} ended without {missing}, so lost data would not show"
