"""Judges the runs of generated scenarios: confirms new violations, and groups them by cause."""

from attrs import evolve

from kube_actors.operators.judge import (
    Failure,
    JudgedRecord,
    RunResult,
    add_finding,
    index_of_cause,
    is_doubted,
    updates,
)
from kube_actors.operators.plan import OperatorTest, PlannedRun
from kube_actors.operators.record.record import NON_FATAL
from kube_actors.operators.scenarios.generation import OWN
from kube_actors.operators.scenarios.novelty import Injection
from kube_actors.operators.scenarios.probe import Probe
from kube_actors.operators.search import SEED, Attempt, Baseline, confirm


class Judge:
    """Adds the runs of generated scenarios to the tally of the user's scenario, ``own``.

    ``references`` has each scenario's test, and the fault-free run to compare its other runs with.
    """

    def __init__(self, own: Baseline) -> None:
        self._own = own
        self._tally = own.tally
        self._baselines = {OWN: own}
        self._doubted: dict[str, Failure] = {}
        self.references: dict[str, Attempt] = {}

    def add_probe(self, probe: Probe) -> None:
        """Add the results of a scenario's fault-free runs to the tally.

        The results include any comparison with direct creation that had to be skipped.
        """
        tally, name = self._tally, probe.scenario.name
        tally.exempted.update(probe.exempted)
        tally.matched_patterns |= probe.matched_patterns
        if probe.measured:
            tally.comparisons[probe.measured] = tally.comparisons.get(probe.measured, 0) + 1
        if probe.obstacle:
            tally.unmeasured.append(updates.Unmeasured(probe.obstacle, name))
        if probe.finding:
            reference = probe.finding.reference or tally.fault_free
            add_finding(tally.findings, evolve(probe.finding, scenario=name, reference=reference))
        for count in probe.varying_counts:
            tally.observe(evolve(count, scenario=name))
        if probe.leak:
            tally.add(evolve(probe.leak, scenario=name))
        if probe.doubted:
            self._doubted[name] = probe.doubted
            tally.add(evolve(probe.doubted, scenario=name))

    def add_run(self, injection: Injection, record: JudgedRecord) -> None:
        """Add a scenario's run with a fault to the tally, first confirming any new violation."""
        tally = self._tally
        faults = (injection.point,)
        name = injection.scenario
        replay = f"--inject {injection.point}"
        findings = self._findings(name, PlannedRun(SEED, faults, replay), record)
        if record.moments and not findings:
            tally.exempted.update(self.references[name].exempted(record))
        indexes = []
        for finding in findings:
            located = evolve(
                finding, scenario=name, run=tally.runs + 1, replay=finding.replay or replay
            )
            located = evolve(
                located, reference=finding.reference or self.references[name].fault_free
            )
            if not (located.faults or located.revealed_by):
                located = evolve(located, revealed_by=faults)
            indexes.append(add_finding(tally.findings, located))
        tally.count_run(record, findings)
        index = min(indexes, default=None)
        happened = faults if record.happened else ()
        tally.results.append(RunResult(replay, faults, bool(happened), index, name, happened))

    def _findings(self, name: str, plan: PlannedRun, record: JudgedRecord) -> list[Failure]:
        """Return the violations in a scenario's run that have a known cause or recur in reruns."""
        reference, known = self.references[name], self._tally.findings
        findings = list(reference.findings(record, plan.faults))
        new = {finding.invariant for finding in findings if index_of_cause(known, finding) is None}
        baseline = self._baselines.get(name)
        if not new or (new == {"final-state"} and baseline and baseline.ends_as_long_run(record)):
            return [finding for finding in findings if finding.invariant not in new]
        if new == {"no-loss"} and len(findings) == 1 and reference.test.operator.real_time:
            # It does not depend on the mask, which would take many slow runs to learn.
            outcome = reference.confirm(plan, record, ())
            self._tally.exempted.update(outcome.exempted)
            return [finding for finding in outcome.confirmed if finding.invariant in new]
        baseline = baseline.reused() if baseline else self._scenario_baseline(reference.test)
        if baseline.usable:
            self._baselines[name] = baseline
        result = confirm(baseline, plan.faults[0])
        if not updates.scenario_failures(result.fault_free):
            self.references[name] = Attempt(baseline.test, result.fault_free, result.mask)
        doubted = self._doubted.get(name)
        # The scenario's probe has judged the rest of what its fault-free runs show.
        findings = [
            finding
            for finding in result.findings
            if (finding.run or finding.invariant not in NON_FATAL)
            and not is_doubted(finding, doubted)
        ]
        self._tally.slow += result.slow
        self._tally.exempted.update(result.exemptions)
        for failure in result.undecided:
            if failure.faults:
                add_finding(self._tally.undecided, evolve(failure, scenario=name))
        for observation in result.observations:
            self._tally.observe(evolve(observation, scenario=name))
        return findings

    def _scenario_baseline(self, test: OperatorTest) -> Baseline:
        """Make a scenario's fault-free runs, to learn its expected final state.

        In real time, the fields already known to vary in other scenarios are masked from the start.
        """
        if not test.operator.real_time:
            return Baseline(test, self._own.jobs)
        tally = self._tally
        has_race = any(each.invariant == "race" for each in (*tally.findings, *tally.observations))
        is_first = all(each.invariant != "final-state" for each in tally.findings)
        doubles = has_race or is_first
        return Baseline(test, self._own.jobs, varying=tally.mask, doubles=doubles)
