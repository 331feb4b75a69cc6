"""Many runs of one trial: mishaps by seeds or each in turn, and what breaks made small."""

import multiprocessing
import os
import re
import threading
from collections import deque
from collections.abc import Callable, Generator, Iterable, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import closing
from functools import partial
from itertools import islice
from typing import NamedTuple

from kube_actors.trials.comparison import Mask
from kube_actors.trials.mishaps import Mishap, draw, places
from kube_actors.trials.record import Record
from kube_actors.trials.run import live_through
from kube_actors.trials.trial import BadTrial, Trial
from kube_actors.trials.verdict import Finding, Verdict

_Live = Callable[[int, Sequence[Mishap]], Record]
_inherited: list[_Live] = []
"""A worker's: a story may hold functions, which reach it by its fork and could not be sent."""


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
    with closing(_records(live, plans, jobs)) as records:
        for plan, record in zip(plans, records, strict=True):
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
    repeats = oracle in live(plan.seed, kept).breaches
    untried = list(kept) if repeats else []
    while untried:
        spared = untried.pop()
        fewer = tuple(each for each in kept if each != spared)
        if oracle in (again := live(plan.seed, fewer)).breaches:
            kept, record, untried = fewer, again, list(fewer)
    return Finding(oracle, kept, record, run, plan.again, repeats)


def _records(live: _Live, plans: Sequence[_Plan], jobs: int) -> Generator[Record, None, None]:
    if jobs == 1 or "fork" not in multiprocessing.get_all_start_methods():
        yield from (live(plan.seed, plan.mishaps) for plan in plans)
        return
    forks = multiprocessing.get_context("fork")
    with ProcessPoolExecutor(jobs, forks, _begin_worker, (live,)) as pool:
        begun = (pool.submit(_in_worker, plan) for plan in plans)
        ahead = deque(islice(begun, jobs))
        while ahead:
            ahead.extend(islice(begun, 1))
            yield ahead.popleft().result()


def _begin_worker(live: _Live) -> None:
    def end_with_parent() -> None:
        if parent := multiprocessing.parent_process():
            parent.join()
        os._exit(1)

    _inherited.append(live)
    threading.Thread(target=end_with_parent, daemon=True).start()


def _in_worker(plan: _Plan) -> Record:
    return _inherited[0](plan.seed, plan.mishaps)
