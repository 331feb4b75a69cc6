"""The operators of ``examples/operators``, each with its scenario."""

from pathlib import Path
from typing import Any

from kube_actors.operators import OperatorTest, Program

FOLDER = Path(__file__).parents[2] / "examples" / "operators"
SETUP, RESIZE, DELETE = FOLDER / "setup.yaml", FOLDER / "resize.yaml", "delete database/main"
NAMES = sorted({path.stem for path in FOLDER.glob("*.py")} - {"framework", "database_tests"})
SCENARIOS = {
    "time_travel": (DELETE, RESIZE),
    "stuck_finalizer": (DELETE,),
    "kr8s_missed_deletion": (DELETE,),
}


def example_test(name: str, *, fixed: bool = False, **options: Any) -> OperatorTest:
    program = Program(FOLDER / f"{name}.py", {"MENDED": "1" if fixed else ""})
    scenario = {"setup": SETUP, "steps": SCENARIOS.get(name, (RESIZE,)), "schedules": 1}
    return OperatorTest(program, **scenario | options)


def short_test(name: str, **options: Any) -> OperatorTest:
    """Return an example's test that does not wait for late writes or a long back-off."""
    test = example_test(name, **{"settle_s": 10} | options)
    test.operator.linger_s = 0
    return test
