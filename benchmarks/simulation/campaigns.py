"""CPU time per simulated second of each campaign, relative to another checkout of this project.

    python -m benchmarks.simulation.campaigns --against DIRECTORY [--only NAME] [--rounds N]

It measures as ``benchmarks.cluster.against_checkout`` does, and exits with 1 if a campaign takes
more than 1.1 times as long as in the other checkout.
"""

import sys

from benchmarks.cluster.against_checkout import measure

RATIO_MAX = 1.1
NAMES = [f"campaign-{name}" for name in ("raft", "store", "cluster", "chaos", "test", "lab")]


def main() -> None:
    figure = "CPU time per simulated second"
    rows = measure(__doc__, NAMES, "campaign-lab", "simulation_campaigns", figure)
    slower = [row.what for row in rows if row.value > RATIO_MAX]
    if slower and any(word.startswith("--against") for word in sys.argv):
        sys.exit(f"more than {RATIO_MAX} times as slow: {', '.join(slower)}")


if __name__ == "__main__":
    main()
