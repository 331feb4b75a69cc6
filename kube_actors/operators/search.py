"""Many runs of one trial: mishaps by seeds or each in turn, and what breaks made small."""

import re
from collections.abc import Callable, Iterable, Sequence
from contextlib import closing
from functools import partial
from itertools import islice
from typing import NamedTuple

from kube_actors.operators.comparison import Mask
from kube_actors.operators.mishaps import Mishap, draw, places
from kube_actors.operators.record import Record
from kube_actors.operators.run import live_through
from kube_actors.operators.trial import BadTrial, Trial
from kube_actors.operators.verdict import Finding, Verdict
from kube_actors.simulation import Lost, minimize, run_in_order

_Live = Callable[[int, Sequence[Mishap]], Record]


class _Plan(NamedTuple):
    seed: int
    mishaps: tuple[Mishap, ...]
    again: str


def search(
    trial: Trial,
    *,
    seeds: Iterable[int] = (),
    explore: bool | Iterable[int] = False,
    budget: int = 1000,
    findings_max: int = 5,
    jobs: int = 1,
    progress: Callable[[Verdict, int], None] = lambda verdict, planned: None,
    option: str = "--",
) -> Verdict:
    """Run twice without faults; to ``explore``, with each place in turn, or those of some numbers;
    then with up to four of them for each of ``seeds``.

    It ends after ``budget`` runs or ``findings_max`` different findings. ``jobs`` are forked
    processes. ``option`` is how the options begin that repeat a run. Raises BadTrial.
    """
    verdict = _without_faults(trial)
    if verdict.findings:
        return verdict
    verdict.possible, verdict.pruned = places(verdict.faultless, len(trial.steps), trial.faults)
    chosen = set(
        range(1, explore * len(verdict.possible) + 1) if isinstance(explore, bool) else explore
    )
    if max(chosen, default=0) > len(verdict.possible):
        raise BadTrial(f"there is no place {max(chosen)}: this story has {len(verdict.possible)}")
    numbered = enumerate(verdict.possible, 1)
    plans = [_Plan(0, (each,), f"{option}place {n}") for n, each in numbered if n in chosen]
    explored = len(plans)
    plans += [
        _Plan(n, draw(n, verdict.possible), f"{option}seed {n}") for n in islice(seeds, budget)
    ]
    del plans[budget:]
    if (plans or explore) and not verdict.possible:
        faults = ", ".join(sorted(trial.faults)) or "none were chosen"
        raise BadTrial(f"no fault can be injected into this test ({faults}): choose other faults")
    live = partial(live_through, trial, faultless=verdict.faultless, mask=verdict.mask)
    known: set[tuple[str, str]] = set()
    records = run_in_order(lambda plan: live(plan.seed, plan.mishaps), plans, jobs=jobs)
    with closing(records):
        for plan, record in zip(plans, records, strict=True):
            if isinstance(record, Lost):
                raise BadTrial(f"the run of {plan.again} was lost: {record.reason}")
            _count(verdict, plan, record)
            if verdict.runs > explored:
                verdict.digests[plan.seed] = record.digest
            for oracle in record.breaches:
                if _sort(oracle, record) not in known:
                    finding = _shrunk(live, plan, record, oracle, verdict.runs)
                    if _sort(oracle, finding.record) not in known:
                        verdict.findings.append(finding)
                    known |= {_sort(oracle, record), _sort(oracle, finding.record)}
            progress(verdict, len(plans))
            if len(verdict.findings) >= findings_max:
                break
    verdict.lines = trial.operator.lines_missed() if jobs == 1 else ""
    return verdict


def _without_faults(trial: Trial) -> Verdict:
    # Seed 0 comes second: the first run of a process is that in which libraries are imported.
    first = live_through(trial, 1)
    second = first if first.breaches else live_through(trial, 0)
    findings = [Finding(oracle, (), second) for oracle in second.breaches]
    mask = Mask(trial.ignore)
    return Verdict(second, mask if findings else mask.taught(first, second), findings)


def _count(verdict: Verdict, plan: _Plan, record: Record) -> None:
    verdict.runs += 1
    verdict.missed += not record.happened
    verdict.broken += bool(record.breaches)
    verdict.lasted_s += record.lasted_s
    verdict.covered.update(plan.mishaps[number] for number in record.happened)


def _sort(oracle: str, record: Record) -> tuple[str, str]:
    """Findings are one if they differ in nothing but names and numbers."""
    return oracle, re.sub(r"/\S+|\d+", "", record.breaches[oracle])


def _shrunk(live: _Live, plan: _Plan, record: Record, oracle: str, run: int) -> Finding:
    kept = tuple(plan.mishaps[number] for number in sorted(record.happened))

    def reproduce(faults: tuple[Mishap, ...]) -> Record | None:
        again = live(plan.seed, faults)
        return again if oracle in again.breaches else None

    if reproduce(kept) is None:
        return Finding(oracle, kept, record, run, plan.again, repeats=False)
    smallest = minimize(kept, record, reproduce)
    return Finding(oracle, smallest.faults, smallest.failure, run, plan.again)
