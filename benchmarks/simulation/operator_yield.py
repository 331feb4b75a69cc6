"""Which injections reveal the example operators' bugs, and how soon a search reaches them.

    python -m benchmarks.simulation.operator_yield [--smoke] [--json]

Every injection point of every operator is run once. The yields in
``kube_actors/operators/plan/ordering.py`` are these shares, so the order is judged on its own data.
"""

import argparse
from collections import Counter
from collections.abc import Mapping
from pathlib import Path

from benchmarks.harness.report import Row, publish
from kube_actors.operators import InjectionPoint, JudgedRecord, OperatorTest, Program, search
from kube_actors.operators.plan.ordering import PlannedRun, PlanQueue, kind_of
from kube_actors.operators.search.checkpoints import Checkpoints

FOLDER = Path(__file__).parents[2] / "examples" / "operators"
RESIZE, DELETE = FOLDER / "resize.yaml", "delete database/main"
STEPS: dict[str, list[str | Path]] = {
    "swallowed_conflict": [RESIZE],
    "client_half_done": [RESIZE],
    "kopf_twice": [RESIZE],
    "kr8s_missed_deletion": [DELETE],
    "unseen_generation": [RESIZE],
    "stale_cache": [RESIZE],
    "skipped_relist": [RESIZE],
    "time_travel": [DELETE, RESIZE],
    "stuck_finalizer": [DELETE],
    "logged_secret": [RESIZE],
}
Runs = Mapping[InjectionPoint, JudgedRecord]


def explore(name: str, limit: int | None) -> tuple[JudgedRecord, Runs]:
    """Return the fault-free run, and that of each point in the order of their numbers."""
    program, setup = Program(FOLDER / f"{name}.py"), FOLDER / "setup.yaml"
    test = OperatorTest(program, setup=setup, steps=STEPS[name], schedules=1, settle_s=10)
    verdict = search(test)
    given = verdict.fault_free, verdict.mask
    with Checkpoints(test, *given, range(len(test.steps) + 1)) as checkpoints:
        runs = {p: checkpoints.run(test, 0, [p], *given) for p in verdict.possible[:limit]}
    return verdict.fault_free, runs


def runs_by_yield(fault_free: JudgedRecord, runs: Runs) -> int:
    """Count the runs up to the first that fails, when each is chosen after the one before."""
    plans = [
        PlannedRun(0, (point,), f"--point {n}", origin="point") for n, point in enumerate(runs, 1)
    ]
    queue, count = PlanQueue(plans, fault_free, lambda run: 0), 1
    assert queue.adapts, "the queue keeps the order of the numbers"
    while not (record := runs[(plan := queue.pop()).faults[0]]).symptoms:
        queue.observe(plan, record, 0)
        count += 1
    return count


def summarize(explored: Mapping[str, tuple[JudgedRecord, Runs]]) -> list[Row]:
    rows = []
    for name, (fault_free, runs) in explored.items():
        number = next(n for n, record in enumerate(runs.values(), 1) if record.symptoms)
        rows.append(Row(name, runs_by_yield(fault_free, runs), f"runs (by number: {number})"))
    outcomes = [item for _, runs in explored.values() for item in runs.items() if item[0].step]
    made = Counter(kind_of(point) for point, _ in outcomes)
    failed = Counter(kind_of(point) for point, record in outcomes if record.symptoms)
    return rows + [Row(" ".join(k), failed[k], f"of {made[k]} runs fail") for k in sorted(made)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--smoke", action="store_true", help="a few, to see that it works")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    names, limit = (list(STEPS)[:1], 4) if options.smoke else (list(STEPS), None)
    rows = summarize({name: explore(name, limit) for name in names})
    publish("operator_yield", "example operators with one bug each", rows, as_json=options.json)


if __name__ == "__main__":
    main()
