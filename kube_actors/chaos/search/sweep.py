"""Executes the runs of a chaos test: each single fault, and random combinations of faults."""

from collections.abc import Callable, Collection, Generator, Iterable, Iterator
from contextlib import closing
from functools import partial

from kube_actors.campaign import Budget, Round, StatefulPool, run_rounds
from kube_actors.campaign.runner import Forks
from kube_actors.chaos.plan import Experiment, Plan, has_upgrade, sweep
from kube_actors.chaos.report import Result
from kube_actors.chaos.search.moves import MOVED, kills_after_moves, more_rollouts, moves_pods
from kube_actors.chaos.search.seeds import (
    BASELINE,
    conclude,
    fresh_install_of,
    new_run,
    repeated,
    run_seed,
)
from kube_actors.chaos.search.series import serve_series
from kube_actors.chaos.search.upgrades import crashed_upgrades

Runs = Generator[Result]


def run_seeds(
    plan: Plan,
    seeds: Iterable[int],
    *,
    jobs: int = 1,
    shrink: bool = True,
    budget: Budget | None = None,
) -> Runs:
    """Yield the result of ``run_seed`` for each seed, in order."""
    run = partial(run_seed, plan, shrink=shrink)
    with closing(run_rounds(run, [Round(seeds, jobs)], budget)) as results:
        yield from (result for _, result in results)


def run_sweep(
    plan: Plan,
    seed: int,
    *,
    jobs: int = 1,
    groups: Collection[str] = (),
    budget: Budget | None = None,
    planned: Callable[[int], object] = lambda count: None,
) -> Runs:
    """Yield a run without faults and, if that passes, a run for each single-fault experiment.

    ``groups`` names the kinds of experiment to run. If no pod runs a process, all runs are forked
    from one cluster. With ``plan.skip_idle``, each worker starts the application once and runs
    experiments on it in turn, and results are yielded as they finish. ``planned`` is called with
    the total number of runs whenever that grows. Afterwards, ``budget.reached`` is set only if a
    run was left out.
    """
    has_processes = plan.real_time or not all(
        map(callable, plan.cluster.get("images", {}).values())
    )

    def boot(experiment: Experiment) -> Result:
        return conclude(plan, new_run(plan, seed, experiment).execute())

    def run(experiment: Experiment) -> Result:
        record = None if has_upgrade(experiment.schedule) else forks.fork(experiment)
        result = conclude(plan, record) if record else boot(experiment)
        return repeated(plan, result, partial(boot, experiment))

    def rounds() -> Iterator[Round[Experiment]]:
        yield Round([BASELINE])
        baseline = done[0]
        if not baseline.verdict.passed:
            return
        app, inside = baseline.application, baseline.record.real_pod_faults
        # Real pods would not move in the same way again.
        follows_moves = not plan.real_time and (not groups or MOVED in groups)
        first = [
            found
            for found in sweep(
                plan, app, baseline.record.scripted, inside, seed, baseline.record.groups
            )
            if not groups or found.group in groups or (follows_moves and moves_pods(found.group))
        ]
        yield announced(first)
        if crashed := crashed_upgrades(done):
            yield announced(crashed)
        if follows_moves:
            yield announced(more_rollouts(plan, done))
            yield announced(kills_after_moves(plan, done, groups))

    def announced(experiments: list[Experiment]) -> Round[Experiment]:
        sizes.append(len(experiments))
        planned(sum(sizes))
        fresh = fresh_install_of(done[0].record)
        return Round([each._replace(fresh=fresh) for each in experiments], jobs)

    done: list[Result] = []
    sizes, remaining = [1], rounds()
    forks = Forks(partial(new_run, plan, seed, BASELINE), () if has_processes else (0,))
    with (
        forks,
        closing(StatefulPool(partial(serve_series, plan, seed), jobs)) as pool,
        closing(run_rounds(pool if plan.skip_idle else run, remaining, budget)) as results,
    ):
        for experiment, result in results:
            again = partial(boot, experiment)
            done.append(repeated(plan, result, again) if plan.skip_idle else result)
            yield done[-1]
    if budget and len(done) == sum(sizes) and not any(each.tasks for each in remaining):
        budget.reached = None
