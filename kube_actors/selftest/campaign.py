"""Campaigns: many seeds of several scenarios, run in worker processes and then shrunk.

A seed that kills its process is itself a finding. One that reaches the time limit was not tested,
since a slow machine looks the same as a hang. The result does not depend on the number of workers.
"""

import shlex
import signal
import threading
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import closing, contextmanager
from functools import partial
from hashlib import sha256
from importlib import import_module
from random import Random
from typing import Final

from attrs import Factory, define, evolve, frozen

from kube_actors._base.invariants import without_values
from kube_actors.campaign import Budget, Finding, Lost, Round, WorkerPool, finding_id, run_rounds
from kube_actors.faults import Evidence, Schedule
from kube_actors.selftest.rarity import ROUND_RUNS, Rarity
from kube_actors.selftest.scenario import Run, failures_as_findings
from kube_actors.selftest.shrink import Shrunk, shrink_schedule
from kube_actors.selftest.variant import Variant, name_and_group

NOTHING: Final = Schedule()
SOUND_MAX: Final = 20_000
"""The number of passing runs that are kept for the report's grid."""
_CRASHES: Final = ("crash", "time-passes")
"""The findings of a run that raised, died or looped."""


@frozen
class Task:
    """A worker's job: run one seed, or shrink the failed ``run``, within ``limit_s`` seconds."""

    scenario: str
    seed: int
    limit_s: float
    run: Run | None = None
    runs_max: int = 400


@define
class Campaign:
    """The totals of a campaign.

    ``found`` holds the runs with findings, ``sound`` the (scenario, seed, steps, simulated seconds)
    of the others. ``events`` counts each coverage point over all runs, including those at 0.
    ``accepted`` has the first finding with each accepted id, and ``undecided`` the runs whose
    history was too hard to check. ``cut_short`` counts, for each scenario, the runs that an
    accepted finding ended early, and ``timed_out`` lists those that reached the time limit.
    """

    seeds: int = 0
    steps: int = 0
    simulated_s: float = 0.0
    found: list[Run] = Factory(list)
    sound: list[tuple[str, int, int, float]] = Factory(list)
    shrunk: dict[tuple[str, int], Shrunk] = Factory(dict)
    interrupted: bool = False
    total: int = 0
    events: Counter[str] = Factory(Counter)
    runs: Counter[str] = Factory(Counter)
    evidence: Evidence = Factory(Evidence)
    accepted: dict[str, Finding] = Factory(dict)
    undecided: list[tuple[str, int]] = Factory(list)
    cut_short: Counter[str] = Factory(Counter)
    timed_out: list[Run] = Factory(list)

    @property
    def never(self) -> list[str]:
        """The coverage points that no run reached."""
        return [name for name, count in self.events.items() if not count]

    @property
    def digest(self) -> str:
        """Sixteen hexadecimal digits that are equal for the same runs in any order."""
        return f"{self.total:016x}"

    def has_injected(self, word: str) -> bool:
        """Check whether any run injected the fault, or a fault of the group, with this name."""
        return any(word in name_and_group(name) for name in self.evidence.injected)

    def identify(self, run: Run, accepted: Collection[str]) -> Run:
        """Return the run with ids on its findings, and keep the ``accepted`` findings apart."""
        findings = []
        for each in run.findings:
            name = finding_id(each.property, without_values(each.text))
            finding = evolve(each, ids=(name,))
            if name in accepted:
                self.accepted.setdefault(name, finding)
            else:
                findings.append(finding)
        has_crashed = any(each.property in _CRASHES for each in run.findings)
        if not findings and (has_crashed or run.is_cut_short):
            self.cut_short[run.scenario] += 1
        return evolve(run, findings=tuple(findings))

    def record(self, run: Run) -> None:
        """Add a run: whole if it has findings, else as a summary (up to ``SOUND_MAX`` of those)."""
        self.seeds += 1
        self.runs[run.scenario] += 1
        for name, count in run.events:
            self.events[name] += count
        self.evidence.add(run.evidence)
        self.steps += run.steps
        self.simulated_s += run.simulated_s
        text = f"{run.scenario}/{run.seed}/{run.digest}"
        self.total ^= int(sha256(text.encode()).hexdigest()[:16], 16)
        if run.is_undecided:
            self.undecided.append((run.scenario, run.seed))
        if run.findings:
            self.found.append(run)
            self.found.sort(key=lambda failed_run: (failed_run.scenario, failed_run.seed))
        elif run.is_timed_out:
            self.timed_out.append(run)
        elif len(self.sound) < SOUND_MAX:
            self.sound.append((run.scenario, run.seed, run.steps, run.simulated_s))


def run_campaign(
    scenarios: Sequence[str],
    seeds: Sequence[int],
    *,
    clock: Callable[[], float],
    jobs: int = 1,
    limit_s: float = 60.0,
    findings_max: int = 20,
    shrink_s: float = 30.0,
    seek_rare: bool = False,
    modules: Sequence[str] = (),
    on_run: Callable[[Campaign, Run], None] = lambda campaign, run: None,
    on_shrunk: Callable[[Run, Shrunk], None] = lambda run, shrunk: None,
    faults: Sequence[str] = (),
    mutant: str = "",
    expired: Callable[[], bool] = lambda: False,
    protocol: str = "",
    accepted: Collection[str] = (),
) -> Campaign:
    """Run every seed of every scenario; then shrink the first finding of each invariant.

    Ctrl-C ends it early, with ``interrupted`` set. Workers import ``modules``, which register more
    scenarios. With ``seek_rare``, the same number of runs favours scenarios that reach rare
    coverage points (``Rarity``); each takes seeds from the first on, even beyond the last.
    ``faults``, ``mutant`` and ``protocol`` go to ``Variant.find``. No run starts once ``expired``.
    A finding whose id is ``accepted`` does not count. A run that takes more than ``limit_s``
    is no finding, but counts towards ``findings_max``.
    Raises UnknownScenario, DependencyError, and ValueError if there is nothing to run. Raises
    HelperDied if a worker died, unless its seed kills a second worker too, which is a finding.
    """
    if not scenarios or not seeds:
        raise ValueError("a campaign needs at least one scenario and one seed")
    _import_all(modules)
    for name in scenarios:
        Variant.find(name, faults, mutant, protocol)
    campaign = Campaign()
    rarity = Rarity(tuple(scenarios), Random(f"rare/{len(seeds)}"))
    ordered_tasks = (Task(name, seed, limit_s) for seed in seeds for name in scenarios)
    rounds = _rare_rounds(rarity, seeds, limit_s) if seek_rare else [Round(ordered_tasks)]
    with _catch_sigint() as is_interrupted:
        pool = WorkerPool(
            partial(do_task, faults=tuple(faults), mutant=mutant, protocol=protocol),
            jobs,
            prepare=partial(_import_all, tuple(modules)),
            # A shrinking task checks its own limit between runs, so it may need one run more.
            limit_s=lambda task: task.limit_s + (limit_s if task.run else 0.0),
            clock=clock,
            stopped=is_interrupted,
            deterministic=True,
        )
        budget = Budget(
            findings=lambda: len(campaign.found) + len(campaign.timed_out),
            findings_max=max(findings_max, 1),
            expired=lambda: campaign.seeds > 0 and expired(),
            interrupted=is_interrupted,
            keeps_started=True,
        )
        with closing(pool):
            for _, result in run_rounds(pool, rounds, budget, on_lost=_lost_run):
                assert isinstance(result, Run)
                run = campaign.identify(result, accepted)
                campaign.record(run)
                rarity.record(run)
                on_run(campaign, run)
            pool.close()
            if campaign.found and shrink_s > 0:
                for task, outcome in pool.results(_shrink_tasks(campaign, jobs, shrink_s)):
                    if isinstance(outcome, Shrunk) and task.run is not None:
                        campaign.shrunk[task.scenario, task.seed] = outcome
                        on_shrunk(task.run, outcome)
        campaign.interrupted = is_interrupted()
    return campaign


def _shrink_tasks(campaign: Campaign, jobs: int, shrink_s: float) -> Iterator[Task]:
    """The first finding of each property, as many as there is time for."""
    first_failures: dict[tuple[str, str], Run] = {}
    for run in campaign.found:
        first_failures.setdefault((run.scenario, run.findings[0].property), run)
    runs = [run for run in first_failures.values() if run.digest][: max(4, jobs)]
    limit_per_run_s = min(shrink_s * jobs / max(len(runs), 1), shrink_s)
    return (Task(run.scenario, run.seed, limit_per_run_s, run) for run in runs)


def _rare_rounds(rarity: Rarity, seeds: Sequence[int], limit_s: float) -> Iterator[Round[Task]]:
    """Yield rounds of tasks, each decided when the one before has been recorded."""
    runs_left = len(seeds) * len(rarity.scenarios)
    seeds_used: Counter[str] = Counter()
    while runs_left:
        tasks = []
        for name in rarity.round(min(runs_left, ROUND_RUNS * len(rarity.scenarios))):
            tasks.append(Task(name, seeds[0] + seeds_used[name], limit_s))
            seeds_used[name] += 1
        runs_left -= len(tasks)
        yield Round(tasks)


@contextmanager
def _catch_sigint() -> Iterator[Callable[[], bool]]:
    """Yield a function that tests whether Ctrl-C was pressed; only the second one is raised.

    An exception could be lost if the signal arrived inside a finalizer.
    """
    signals_received: list[int] = []
    if threading.current_thread() is not threading.main_thread():
        yield lambda: False
        return

    def on_sigint(number: int, frame: object) -> None:
        if signals_received:
            raise KeyboardInterrupt
        signals_received.append(number)

    previous_handler = signal.signal(signal.SIGINT, on_sigint)
    try:
        yield lambda: bool(signals_received)
    finally:
        signal.signal(signal.SIGINT, previous_handler)


def _lost_run(task: Task, lost: Lost) -> Run:
    """Return a ``Run`` for a task without a result: timed out, or a crash if its worker died."""
    if lost.is_timed_out:
        return Run(task.scenario, task.seed, (), 0, 0.0, "", NOTHING, is_timed_out=True)
    finding = Finding(task.scenario, task.seed, "crash", lost.reason, 0, 0.0)
    return Run(task.scenario, task.seed, (finding,), 0, 0.0, "", NOTHING)


def _import_all(modules: Sequence[str]) -> None:
    for module in modules:
        import_module(module)


def do_task(
    task: Task, faults: Sequence[str] = (), mutant: str = "", protocol: str = ""
) -> Run | Shrunk:
    """Run or shrink one seed; an exception is the run's finding."""
    scenario = Variant.find(task.scenario, faults, mutant, protocol)
    if task.run is None:
        return failures_as_findings(
            task.scenario, task.seed, NOTHING, lambda: scenario.run(task.seed)
        )
    end_s = time.monotonic() + task.limit_s
    return shrink_schedule(
        task.run,
        lambda schedule: scenario.run(task.seed, schedule=schedule),
        runs_max=task.runs_max,
        expired=lambda: time.monotonic() > end_s,
    )


def replay_command(
    run: Run | Finding,
    schedule_file: str = "",
    modules: Sequence[str] = (),
    mutant: str = "",
    faults: Sequence[str] = (),
    protocol: str = "",
) -> str:
    """Return the command that replays a run; ``modules`` register its scenario."""
    parts = [f"kube-actors sim replay {run.seed} --scenario {run.scenario}"]
    parts += [f"--import {module}" for module in modules]
    if mutant:
        parts.append(f"--mutant {shlex.quote(mutant)}")
    if protocol:
        parts.append(f"--protocol {shlex.quote(protocol)}")
    if schedule_file:
        parts.append(f"--schedule {shlex.quote(schedule_file)}")
    else:
        parts += [f"--fault {shlex.quote(name)}" for name in faults]
    return " ".join(parts)
