"""Compares kube_actors with Kubernetes on clients, commands, rollouts and envtest suites.

    python -m benchmarks.cluster.against_kubernetes [--only GROUP] [--binaries DIRECTORY]
        [--rounds N] [PACKAGE_DIRECTORY=TEST_BINARY …]

The two systems take turns. A ratio is Kubernetes' cost divided by ours, so above 1 is better; it is
the median of the rounds' ratios, and the worst comes first. The arguments are envtest suites, each
built with ``go test -c``. The default is the suite of this project's own small operator.
"""

import argparse
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

from benchmarks.harness.compared import commands, rates, requests, rollouts
from benchmarks.harness.compared.costs import Costs
from benchmarks.harness.compared.servers import Kubernetes, Ours, Side
from benchmarks.harness.compared.suites import Suite, own_suite
from benchmarks.harness.report import Row, median, publish

type Measure = Callable[[Side, bool], Costs]
"""Runs one round of a benchmark on kube_actors or on Kubernetes.

The second argument is ``smoke``: it shrinks the workload to a quick check that the benchmark runs.
"""

GROUPS: dict[str, Measure] = {
    "requests": requests.requests,
    "https": rates.https,
    "store": rates.store,
    "start": rollouts.start,
    "rollout": rollouts.rollout,
    "commands": commands.commands,
}
ALL = (*GROUPS, "suites", "fixtures")


def ratios(rounds: Sequence[tuple[Costs, Costs]]) -> list[Row]:
    """Return each workload's median ratio, from each round's (kube_actors, Kubernetes) costs."""
    rows = []
    for work, (_, unit) in rounds[0][0].items():
        pairs = [(ours[work][0], theirs[work][0]) for ours, theirs in rounds]
        ours, theirs = map(median, zip(*pairs, strict=True))
        ratio = median([their_cost / our_cost for our_cost, their_cost in pairs])
        rows.append(Row(work, ratio, f"× ({ours:.3g} {unit} against {theirs:.3g} {unit})"))
    return rows


def further_async_test(rounds: int, smoke: bool) -> Row:
    """Compare the time per test of the fixture ``async_cluster`` with that of ``cluster``."""
    names, count = ("test_async", "test_blocking"), 2 if smoke else 100
    pairs = [[commands.further_test_s(name, count) for name in names] for _ in range(rounds)]
    async_ms, blocking_ms = (1000 * median(each) for each in zip(*pairs, strict=True))
    return Row(
        "each further test with async_cluster (less is better)",
        median([async_s / blocking_s for async_s, blocking_s in pairs]),
        f"× one with cluster ({async_ms:.3g} ms against {blocking_ms:.3g} ms)",
    )


def parse_suite(text: str) -> Suite:
    package, binary = text.split("=")
    return Suite(Path(package).absolute(), Path(binary).absolute())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("suites", nargs="*", type=parse_suite, metavar="DIRECTORY=BINARY")
    parser.add_argument("--only", action="append", choices=ALL)
    parser.add_argument("--binaries", type=lambda text: Path(text).absolute())
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    only, smoke = options.only or ALL, options.smoke
    rounds = 1 if smoke else options.rounds
    ours, theirs = Ours(), Kubernetes(options.binaries)
    rows = []
    with tempfile.TemporaryDirectory() as directory:
        suites = (options.suites or [own_suite(Path(directory), smoke)]) if "suites" in only else []
        for measure in [*(GROUPS[name] for name in only if name in GROUPS), *suites]:
            rows += ratios([(measure(ours, smoke), measure(theirs, smoke)) for _ in range(rounds)])
    rows.sort(key=lambda row: row.value)
    if "fixtures" in only:
        rows.append(further_async_test(rounds, smoke))
    for suite in suites:
        for line in suite.failures():
            print(line, file=sys.stderr)
    publish("Against Kubernetes", f"medians of {rounds} rounds", rows, as_json=options.json)


if __name__ == "__main__":
    main()
