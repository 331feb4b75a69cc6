"""Campaigns: many randomized runs of a protocol until the first violation, which is then shrunk.

The search is coverage-guided. Each round runs some new seeds, and branches new runs (variants) off
the earlier runs that reached rare abstract states.
"""

import gc
import math
import time
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from random import Random
from typing import Final

from attrs import evolve, frozen

from kube_actors._base.invariants import Violation
from kube_actors.campaign import (
    Budget,
    Corpus,
    Finding,
    Round,
    State,
    run_rounds,
)
from kube_actors.consensus import LabError, Protocol
from kube_actors.faults import Evidence, Schedule
from kube_actors.lab.guards import SharedState
from kube_actors.lab.randomized.abstraction import FAMILIES, RIVALRY, Step
from kube_actors.lab.randomized.audit import check_determinism
from kube_actors.lab.randomized.calibration import calibrate
from kube_actors.lab.randomized.identifiers import violation_id
from kube_actors.lab.randomized.isolation import note_on_clock
from kube_actors.lab.randomized.mix import Mix
from kube_actors.lab.randomized.nemesis import Trial, run_mix
from kube_actors.lab.randomized.overrides import faults_of, overrides_of, with_overrides
from kube_actors.lab.randomized.promises import CATCH_UP, LASTING_CUT, REASONS, unpromised
from kube_actors.lab.randomized.recorder import replay
from kube_actors.lab.randomized.setup import Setup
from kube_actors.lab.randomized.shrinker import SHRINK_S, Shrinker
from kube_actors.lab.randomized.simulator import ATTEMPTS_PER_NODE, simulate
from kube_actors.lab.randomized.sizes import PROBE_SEED, FailedProbe
from kube_actors.lab.randomized.summary import Counterexample, Summary, describe_gaps, missed_faults
from kube_actors.lab.randomized.swarm import GROUPS, SIZES, Swarm, enabled_faults, recovery_s
from kube_actors.lab.randomized.variants import (
    Branch,
    draw_isolation,
    draw_opening,
    draw_suspension,
    draw_variant,
)
from kube_actors.lab.stepper import Trace
from kube_actors.lab.untimed import Subject
from kube_actors.serialization import checked_as
from kube_actors.workloads import Undecided, is_register

_FIRST_SEEDS: Final = 24
"""The seeds of the first round, which has no variants."""
_ROUND_SEEDS: Final = 2
_OPENING_SHARE: Final = 0.2
_VARIANT_WORK: Final = 2.5
"""The steps spent on runs branched from earlier runs, per step of a fresh seed.

It applies only to protocols that elect leaders, which have rare states to aim at.
"""
_VARIANTS_PER_SEED_MAX: Final = 24
_SUSPENSIONS_PER_SEED: Final = 10
"""The number of runs that suspend nodes, for each seed. Each costs about a tenth of a seed."""
_SUSPENDING_SEEDS: Final = 100
"""After this many seeds, a campaign adds only one node-pausing run for each further seed."""
_BUSY_STEPS: Final = 200
_EXCUSED_CUTS_MAX: Final = 3
_BLIND_TO_DATA: Final = frozenset({"exception", "progress"})
"""The checks that a protocol passes whatever it does with the data."""


@checked_as(LabError)
def run_seeds(
    protocol: Protocol,
    seeds: Sequence[int],
    setup: Setup | None = None,
    *,
    schedule: Schedule | None = None,
    faults: str | Collection[str] = (),
    jobs: int = 1,
    on_seed: Callable[[Summary], None] = lambda summary: None,
    expired: Callable[[], bool] = lambda: False,
    vary: str | Collection[str] | None = None,
    seek_new: bool = True,
    on_violation: Callable[[int, Violation], None] = lambda seed, violation: None,
    shrink_s: float = SHRINK_S,
    accepted: Collection[str] = (),
) -> Summary:
    """Run randomized simulations until the first violation, and shrink the failing run.

    Args:
        protocol: The protocol to run.
        seeds: The seeds; the first also runs twice, to check that the protocol is deterministic.
        setup: The nodes, latencies and workload; each seed picks random latencies, client pauses, a
            client timeout and a share of reads, except where these differ from their defaults.
        schedule: The faults of every seed, instead of generated faults. The settings are then not
            randomized either.
        faults: The names or groups of the faults to generate, or ``none``.
        jobs: The number of processes. It does not change the result.
        on_seed: Called after each seed, and after a failing variant (see ``seek_new``).
        expired: Asked after each run; True ends the campaign.
        vary: Which of ``nodes``, ``clients``, ``keys`` and ``duration_s`` are randomized for each
            seed too. The default is all of them, or none if ``setup`` is given.
        seek_new: From the 25th seed on, add variants: runs that repeat an earlier run up to a
            rare state, and go on with other faults. They take up to three quarters of the work.
        on_violation: Called with the seed and its violation, before shrinking begins.
        shrink_s: The CPU time for shrinking.
        accepted: The ids of known findings, which do not end the campaign.

    Raises:
        LabError: An argument cannot work, or the protocol is not deterministic.
    """
    if vary is None:
        vary = () if setup else SIZES
    faults, vary = (each.split() if isinstance(each, str) else each for each in (faults, vary))
    setup = setup or Setup()
    setup = evolve(setup, accepted=setup.accepted.union(accepted))
    campaign = _Campaign(protocol, setup, schedule, faults, vary, seeds)
    summary = campaign.summary
    failures: list[tuple[_Task, _Result]] = []
    results = run_rounds(
        campaign.run,
        (Round(tasks, jobs) for tasks in campaign.rounds(seek_new)),
        Budget(findings=lambda: len(failures), findings_max=1, expired=expired),
        on_lost=lambda task, lost: LabError(f"seed {task.seed}: {lost.reason}"),
        # The rest of the round would only wait for the same check to fail.
        ends_round=lambda result: bool(result.excuse),
    )
    with closing(results):
        for task, result in results:
            campaign.record(task, result)
            if result.violation or not task.is_variant:
                on_seed(summary)
            if result.violation:
                failures.append((task, result))
    if campaign.failed_probe and not failures:
        task = _Task(PROBE_SEED, None, campaign.failed_probe)
        failures.append((task, campaign.run(task)))
        campaign.record(*failures[0])
        on_seed(summary)
    for task, result in failures:
        assert result.violation is not None
        try:
            on_violation(task.seed, result.violation)
            summary.finding = campaign.counterexample(task, result, shrink_s)
        except KeyboardInterrupt:  # The caller has the summary from ``on_seed``.
            summary.finding = campaign.counterexample(task, result, 0)
            raise
    return summary


def _listed(seeds: Sequence[int]) -> str:
    return ", ".join(map(str, seeds[:10])) + (", …" if len(seeds) > 10 else "")


@contextmanager
def _rare_collections() -> Iterator[None]:
    """Postpone garbage collection, since most objects of a run live until the run ends."""
    thresholds = gc.get_threshold()
    gc.set_threshold(thresholds[0] and 100_000)
    try:
        yield
    finally:
        gc.set_threshold(*thresholds)


@frozen
class _Task:
    """A run for a worker to make: a seed, and where its faults come from.

    The faults are generated from ``mix``, or are those of a failed calibration run (``probe``).
    With neither, the run uses the campaign's fixed schedule.
    """

    seed: int
    mix: Mix | None
    probe: FailedProbe | None = None

    @property
    def is_variant(self) -> bool:
        return self.probe is not None or bool(self.mix and self.mix.variant)


@frozen
class _Result:
    """The result of one run, from a worker.

    ``sent`` and ``served`` count requests by kind. ``excuse`` names a failed liveness check that is
    no bug, because the protocol never gave that guarantee.
    """

    schedule: Schedule
    excuse: str
    violation: Violation | None
    steps: int
    sent: Counter[str]
    served: Counter[str]
    is_stalled: bool
    states: Mapping[State, tuple[int, float]]
    evidence: Evidence
    cpu_s: float
    has_read_clock: bool
    lease_tests: int
    is_undecided: bool
    accepted: Mapping[str, Violation]


class _Campaign:
    def __init__(
        self,
        protocol: Protocol,
        setup: Setup,
        schedule: Schedule | None,
        faults: Collection[str],
        vary: Collection[str],
        seeds: Sequence[int],
    ) -> None:
        if not seeds:
            raise LabError("there are no seeds to run, so nothing would be checked")
        if unknown := sorted({*vary} - {*SIZES}):
            raise LabError(f"cannot vary {unknown[0]!r}; choose from {', '.join(SIZES)}")
        protocol.validate(setup.nodes)
        self._protocol = protocol
        self._setup = setup
        self._seeds = seeds
        names = enabled_faults(protocol.node, faults)
        self._shared = SharedState(protocol.node)
        self._harmless: set[Hashable] = set()
        # The probes use faults whatever the user has chosen, and the protocol must survive those.
        survived = {*names, *enabled_faults(protocol.node, ())}
        self._profile = calibrate(protocol, setup, vary if schedule is None else (), survived)
        self._named = [word for word in faults if word != "none"] if schedule is None else []
        self._missed = set() if schedule is None else missed_faults(schedule, Evidence())
        if schedule is not None and not overrides_of(schedule).recovery_s:
            schedule = with_overrides(schedule, recovery_s=recovery_s(protocol.node, self._profile))
        self._schedule = schedule
        self._sent: Counter[str] = Counter()
        self._served: set[str] = set()
        self._checks_registers = bool(
            setup.check and setup.clients and is_register(protocol.node, setup.workload)
        )
        self._swarm = Swarm(protocol.node, self._profile, setup, names, vary)
        self._random = Random(f"variants/{seeds[0]}")
        self._corpus: Corpus[Branch] = Corpus(FAMILIES, self._random)
        self._suspension_random = Random(f"suspensions/{seeds[0]}")
        self._rivalries: Corpus[Branch] = Corpus({RIVALRY: 1}, self._suspension_random)
        self._seed_steps = self._variant_steps = self._variants = 0
        self._lease_tests = self._cut_short = self._undecided_variants = 0
        self._undecided: list[int] = []
        self._excuses: Counter[str] = Counter()
        self.summary = Summary()
        self.failed_probe: FailedProbe | None = None
        """The first calibration run with a violation that is not accepted."""
        for probe in self._profile.failures:
            name = violation_id(protocol, probe.violation, probe.size)
            if name in setup.accepted:
                self._accept(name, PROBE_SEED, probe.violation)
            else:
                self.failed_probe = self.failed_probe or probe

    def _accept(self, name: str, seed: int, violation: Violation) -> None:
        finding = Finding.of(self._protocol.name, seed, violation, ids=[name])
        self.summary.accepted.setdefault(name, finding)

    def rounds(self, has_variants: bool) -> Iterator[list[_Task]]:
        """Yield batches of runs until all seeds are done; batches grow to keep workers busy."""
        while (done := self.summary.seeds) < len(self._seeds):
            swarm = self._swarm
            is_first = done < _FIRST_SEEDS
            count = _FIRST_SEEDS - done if is_first else min(max(_ROUND_SEEDS, done // 24), 256)
            tasks = []
            for seed in self._seeds[done : done + count]:
                if has_variants and swarm.names and self._corpus and not is_first:
                    tasks += [self._variant(seed) for _ in range(self._variants_per_seed())]
                    if swarm.can_suspend:
                        is_early = done < _SUSPENDING_SEEDS
                        suspensions = _SUSPENSIONS_PER_SEED if is_early else 1
                        tasks += [self._suspension(seed) for _ in range(suspensions)]
                    if swarm.adds_isolations and seed % 2:
                        tasks.append(self._isolation(seed))
                if self._schedule is None:
                    tasks.append(self._task(seed, swarm.draw_mix(seed)))
                else:
                    tasks.append(_Task(seed, None))
            yield tasks
            if self.failed_probe:  # The first seeds could show that its size is not the cause.
                return

    def _variant(self, seed: int) -> _Task:
        if self._random.random() < _OPENING_SHARE and "partition" in self._swarm.names:
            return self._task(seed, draw_opening(self._random, self._swarm))
        branch = self._corpus.choose()
        return self._task(branch.seed, draw_variant(self._random, branch, self._swarm))

    def _suspension(self, seed: int) -> _Task:
        random = self._suspension_random
        is_opening = not self._rivalries or random.random() < _OPENING_SHARE
        branch = None if is_opening else self._rivalries.choose()
        return _Task(branch.seed if branch else seed, draw_suspension(random, self._swarm, branch))

    def _isolation(self, seed: int) -> _Task:
        random, swarm = Random(f"isolations/{seed}"), self._swarm
        return self._task(seed, draw_isolation(random, swarm, swarm.draw_overrides(random)))

    def _variants_per_seed(self) -> int:
        seed_steps = self._seed_steps / self.summary.seeds
        variant_steps = (self._variant_steps + seed_steps / 2 + 1) / (self._variants + 1)
        work = _VARIANT_WORK if self._profile.elects else 1
        return min(math.ceil(work * seed_steps / variant_steps), _VARIANTS_PER_SEED_MAX)

    def _task(self, seed: int, mix: Mix) -> _Task:
        """Return the task for one run, without the liveness checks that do not fit the protocol.

        A check does not fit if it tests a guarantee that the protocol never gave.
        """
        if self._excuses[CATCH_UP]:
            mix = evolve(mix, overrides=evolve(mix.overrides, catch_up=False))
        if self._excuses[LASTING_CUT] >= _EXCUSED_CUTS_MAX:
            mix = evolve(mix, ends_with_cut=False)
        return _Task(seed, mix)

    def run(self, task: _Task) -> _Result:
        """Simulate one task's run in a worker, and return a summary of its result."""
        began_s = time.process_time()
        node = self._protocol.node
        with _rare_collections():
            trial = self._trial(task)
        outcome = trial.outcome
        operations = trial.outcome.operations
        if not trial.is_undecided:
            self._audit(task, trial)
        served = [operation for operation in operations if operation.outcome == "ok"]
        healed_s = max((entry.end_s for entry in faults_of(trial.schedule)), default=0.0)
        last_s = max((operation.invoked_s for operation in served), default=-1.0)
        undeclared = {"read", "write"} - {*node.functions}
        functions = (operation.request.function for operation in operations)
        excuse = ""
        if task.mix:
            excuse = unpromised(self._protocol, self._setup, trial, self._swarm.scale_s)
        return _Result(
            schedule=trial.schedule,
            excuse=excuse,
            violation=None if excuse else outcome.violation,
            steps=outcome.steps,
            sent=Counter(function for function in functions if function not in undeclared),
            served=Counter(operation.request.function for operation in served),
            is_stalled=bool(operations) and last_s < healed_s <= operations[-1].invoked_s,
            states=trial.states,
            evidence=outcome.evidence,
            cpu_s=time.process_time() - began_s,
            has_read_clock=outcome.has_read_clock,
            lease_tests=trial.lease_tests,
            is_undecided=trial.is_undecided,
            accepted=outcome.accepted,
        )

    def _audit(self, task: _Task, trial: Trial) -> None:
        """Check determinism and shared state in the first run, and in each run with new behaviour.

        A run has new behaviour if it changes another global or class variable, or if a node handles
        another kind of message, such as a snapshot that only some faults call for.
        """
        steps = (step for _, step in trial.states if isinstance(step, Step))
        features = {*self._shared.changed(), *(step.cause for step in steps)}
        is_first = task.seed == self._seeds[0] and not task.is_variant
        if is_first or not self._harmless.issuperset(features):
            check_determinism(self._protocol, task.seed, trial.schedule, self._setup, self._shared)
            self._harmless.update(features)

    def record(self, task: _Task, result: _Result) -> None:
        """Add a run's result to the campaign's summary, and its states to the coverage corpus."""
        summary = self.summary
        attempts_min = ATTEMPTS_PER_NODE * self._setup.nodes
        summary.evidence.add(result.evidence)
        summary.seeds += not task.is_variant
        summary.variants += task.is_variant
        # Additional isolations must not divert the coverage guidance from the other bugs.
        is_added = bool(task.mix and task.mix.isolation) and self._swarm.adds_isolations
        if not task.is_variant:
            self._seed_steps += result.steps
        elif not (is_added or (task.mix and task.mix.suspends)):
            self._variant_steps += result.steps
            self._variants += 1
        summary.steps += result.steps
        summary.completed += result.served.total()
        summary.cpu_s += result.cpu_s
        if result.is_stalled and not (result.violation or result.excuse or task.is_variant):
            summary.stalled += (task.seed,)
        if result.excuse:
            self._excuses[result.excuse] += 1
        if result.has_read_clock and not self._swarm.profile.reads_clock:
            self._swarm = evolve(self._swarm, profile=evolve(self._profile, reads_clock=True))
        self._lease_tests += result.lease_tests
        if result.is_undecided and task.is_variant:
            self._undecided_variants += 1
        elif result.is_undecided:
            self._undecided.append(task.seed)
        for name, violation in result.accepted.items():
            self._accept(name, task.seed, violation)
            self._cut_short += violation.invariant == "exception"
        self._missed &= missed_faults(result.schedule, result.evidence)
        if self._excuses[CATCH_UP]:
            summary.evidence.checked.discard(CATCH_UP)
        self._sent += result.sent
        self._served.update(result.served)
        if self._history_gap():
            summary.evidence.checked.discard("linearizability")
        missing = self._sent.keys() - self._served
        summary.unanswered = tuple(
            sorted(kind for kind in missing if self._sent[kind] >= attempts_min)
        )
        # A finding ends the campaign early, so it says nothing of the coverage.
        summary.untested = () if result.violation else tuple(self._untested())
        summary.notes = () if result.violation else tuple(self._notes())
        if task.mix and not is_added:
            self._record_states(task.seed, task.mix, result)
            summary.states = len(self._corpus) + len(self._rivalries)

    def _history_gap(self) -> str:
        """Say why the registers' histories could not have shown lost data; "" if they could."""
        if self._checks_registers:
            for kind in ("read", "write"):
                if self._served.isdisjoint((kind, "cas")):
                    return f"no {kind} or cas completed, so lost data would not show in a reply"
        return ""

    def _untested(self) -> Iterator[str]:
        """Yield a sentence for each thing that the user asked for, and that no run has tested."""
        summary, evidence = self.summary, self.summary.evidence
        if self._setup.clients and not summary.completed:
            yield "no request got a reply"
        elif summary.unanswered:
            yield f"no {' or '.join(summary.unanswered)} got a reply"
        elif self._setup.check and evidence.checked <= {"exception"}:
            yield "the protocol has no clients, invariants or log, so there was nothing to check"
        elif evidence.checked <= _BLIND_TO_DATA and (gap := self._history_gap()):
            yield gap
        draws_default_faults = self._schedule is None and self._swarm.names and not self._named
        if draws_default_faults and not evidence.injected:
            yield "no fault was injected; run more seeds or longer ones, or ask for the fault none"
        for word in self._named:
            if evidence.injected.keys().isdisjoint(GROUPS.get(word, (word,))):
                yield f"the fault {word} was never injected; run more seeds, or name it alone"
        if LASTING_CUT in self._named and self._excuses[LASTING_CUT]:
            yield REASONS[LASTING_CUT]
        yield from describe_gaps(self._missed, evidence)
        if self._undecided:
            yield f"the history was too hard to check in these seeds: {_listed(self._undecided)}"
        yield from self._profile.errors
        if 2 * self._cut_short > summary.seeds + summary.variants:
            yield "an accepted exception ended most runs before their checks; fix it first"

    def _notes(self) -> Iterator[str]:
        """Yield a sentence for each limit of the coverage that the user did not ask about."""
        node = self._protocol.node
        yield from self._profile.left_out
        if self.summary.evidence.checked - _BLIND_TO_DATA and (gap := self._history_gap()):
            yield gap
        yield from map(REASONS.__getitem__, self._excuses)
        yield from note_on_clock(self._swarm, self._lease_tests, self._schedule is not None)
        if node.sometimes or node.eventually:
            yield "only `lab explore` checks the properties in `sometimes` and `eventually`"
        if count := self._undecided_variants:
            yield f"{count:,} of the variants had a history too hard to check"
        if count := self._cut_short:
            yield f"an accepted exception ended {count:,} of the runs early"
        if stalled := self.summary.stalled:
            yield f"no request completed after the faults in these seeds: {_listed(stalled)}"

    def _record_states(self, seed: int, mix: Mix, result: _Result) -> None:
        """Add a run's abstract states to the corpus from which runs of its style branch off."""
        corpus = self._rivalries if mix.suspends else self._corpus
        # A variant repeats the steps up to its state, and then goes on under the same load.
        duration_s = mix.overrides.duration_s or self._setup.duration_s
        further_steps = result.steps * min(4 * self._swarm.scale_s / duration_s, 1)
        if not self._profile.elects:  # Without heartbeats, the cheapest runs are the idle ones.
            further_steps = max(further_steps, _BUSY_STEPS)
        for state, (steps, time_s) in result.states.items():
            has_begun_there = time_s == mix.start_s
            if (state[0] == RIVALRY) == mix.suspends and not has_begun_there:
                branch = Branch(seed, mix, result.schedule, time_s)
                corpus.record(state, branch, steps + further_steps)

    def counterexample(self, task: _Task, result: _Result, shrink_s: float) -> Counterexample:
        """Shrink the faults of a failed run for up to ``shrink_s``, and record the result."""
        protocol = self._protocol
        setup = self._setup
        seed, mix, original = task.seed, task.mix, result.schedule
        shrunk, outcome = Shrinker(protocol, seed, original, setup, shrink_s, self._shared).run(mix)
        violation = outcome.violation
        assert violation is not None
        assert result.violation is not None
        details = replay(protocol, seed, shrunk, self._setup, violation.time_s)
        defaults = protocol.node.defaults
        nodes = len(details.outcome.statuses)
        options = {
            name: value for name, value in protocol.options.items() if value != defaults[name]
        }
        subject = Subject(protocol.node, nodes, options, slow_disks=True, recorded=True)
        trace = Trace(subject, details.steps)
        size, advice = (task.probe.size, task.probe.advice) if task.probe else ("", "")
        # Shrinking may lead to another message of the same invariant.
        ids = {violation_id(protocol, each, size) for each in (result.violation, violation)}
        return Counterexample(
            seed,
            violation,
            original,
            shrunk,
            details,
            trace,
            task.is_variant,
            (*sorted(ids),),
            advice,
        )

    def _trial(self, task: _Task) -> Trial:
        protocol = self._protocol
        schedule = self._schedule if task.probe is None else task.probe.schedule
        if task.mix:
            return self._generated_trial(task, task.mix)
        assert schedule is not None
        return Trial(schedule, simulate(protocol, task.seed, schedule, self._setup))

    def _generated_trial(self, task: _Task, mix: Mix) -> Trial:
        """Make a run with generated faults. Raises Undecided if the user's load is too heavy.

        An isolation, and so its variants, may add load that the user cannot reduce. Such a run is
        repeated without the checks instead.
        """
        try:
            return run_mix(self._protocol, task.seed, mix, self._setup)
        except Undecided:
            if not (mix.isolation or (mix.variant and self._swarm.isolation_share)):
                raise
        trial = run_mix(self._protocol, task.seed, mix, evolve(self._setup, check=False))
        return evolve(trial, states={}, lease_tests=0, is_undecided=True)
