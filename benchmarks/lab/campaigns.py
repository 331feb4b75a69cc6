"""Speed of the lab's seeded runs and elections, and of Raft campaigns beside another release.

``--against DIRECTORY`` names a checkout of that release. Both then run the scenario ``raft-bench``
in alternating processes. All times are processor times.
"""

# The measured code also runs on earlier releases, so it uses the import paths that they have.

import argparse
import subprocess
import sys
import time
from pathlib import Path

from benchmarks.harness.report import Row, median, publish
from kube_actors.lab import Setup, compare, load_protocol, random_schedule, simulate

PROTOCOLS = ("raft", "multi-paxos", "viewstamped", "abd")
RAFT_CAMPAIGN = """
import sys, time
from kube_actors.selftest import find_scenario
scenario, seeds = find_scenario("raft-bench"), int(sys.argv[1])
scenario.run(0)
began_s = time.process_time()
assert not any(scenario.run(seed).findings for seed in range(seeds))
print(seeds / (time.process_time() - began_s))
"""


def raft_campaign(checkout: Path, seeds: int) -> float:
    command = [sys.executable, "-c", RAFT_CAMPAIGN, str(seeds)]
    return float(subprocess.check_output(command, cwd=checkout, timeout=3600))


def seeded(name: str, seeds: int) -> float:
    protocol, setup, began_s = load_protocol(name), Setup(), time.process_time()
    for seed in range(seeds):
        simulate(protocol, seed, random_schedule(seed, setup), setup)
    return seeds / (time.process_time() - began_s)


def elections(seeds: int) -> float:
    began_s = time.process_time()
    results = compare("wan-elections", seeds=range(seeds))
    return 60 * seeds * len(results.rows) / (time.process_time() - began_s)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--against", type=Path)
    parser.add_argument("--seeds", type=int, default=50)
    parser.add_argument("--smoke", action="store_true")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    seeds, rounds = (1, 1) if options.smoke else (options.seeds, 3)
    rows = [Row(f"lab run {name}", seeded(name, seeds), "seeds/s") for name in PROTOCOLS]
    rows.append(Row("wan-elections", elections(20 * seeds), "elections/min"))
    if options.against:
        checkouts = (Path(__file__).parents[2], options.against)
        pairs = [[raft_campaign(each, seeds) for each in checkouts] for _ in range(rounds)]
        rows += [
            Row("raft-bench", median([ours for ours, _ in pairs]), "seeds/s"),
            Row("raft-bench, other release", median([theirs for _, theirs in pairs]), "seeds/s"),
            Row("raft-bench, ratio", median([ours / theirs for ours, theirs in pairs]), "×"),
        ]
    publish("lab_campaigns", f"{seeds} seeds each, one process", rows, as_json=options.json)


if __name__ == "__main__":
    main()
