"""The operators of ``examples/operators``, each with its story."""

from pathlib import Path
from typing import Any

from kube_actors.operators import Program, Trial

FOLDER = Path(__file__).parents[2] / "examples" / "operators"
SETUP, RESIZE, DELETE = FOLDER / "setup.yaml", FOLDER / "resize.yaml", "delete database/main"
NAMES = sorted(path.stem for path in FOLDER.glob("*.py") if path.stem != "framework")
STORIES = {
    "time_travel": (DELETE, RESIZE),
    "stuck_finalizer": (DELETE,),
    "kr8s_missed_deletion": (DELETE,),
}


def trial(name: str, *, mended: bool = False, **options: Any) -> Trial:
    program = Program(FOLDER / f"{name}.py", {"MENDED": "1" * mended})
    return Trial(program, **{"setup": SETUP, "steps": STORIES.get(name, (RESIZE,)), **options})
