"""Explores a mended example operator in the checkout on ``PYTHONPATH``; prints its number of runs.

python -P explored_runs.py NAME BUDGET
"""

import sys
from pathlib import Path

from kube_actors.operators import OperatorTest, Program, search


def main(name: str, budget: int) -> None:
    folder = Path(__file__).parents[2] / "examples" / "operators"
    program = Program(folder / f"{name}.py", {"MENDED": "1"})
    test = OperatorTest(program, setup=folder / "setup.yaml", steps=[folder / "resize.yaml"])
    verdict = search(test, explore=True, budget=budget)
    assert not verdict.findings, verdict
    print(verdict.runs)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
