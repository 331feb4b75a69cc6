"""Leads a Makefile to the stand-in for kind, and past its rules that install the real one."""

import os
import re
from pathlib import Path
from typing import Final

_SPARE_LEVELS: Final = 6
"""How far below the working directory a Makefile may keep its tools."""


def make_variables(script: Path) -> dict[str, str | None]:
    """Return ``$KIND``, which overrides ``KIND ?= …``, and flags for GNU make 4 or newer.

    ``$KIND`` is never a relative path: an install rule would delete the user's file of that name.
    It is None if the script's path needs quotes, which Makefiles do not write.
    """
    if not re.fullmatch(r"[\w/.+@-]+", str(script)):
        return {"KIND": None}
    # The root is its own parent, so this also names the script in `$(LOCALBIN)/$(KIND)`.
    path = "/.." * (len(Path.cwd().parents) + _SPARE_LEVELS) + str(script)
    # The recipes for the script, and for names such as `$(KIND)-v1`, do nothing. Without `private`,
    # neither would those of their prerequisites.
    flags = [
        rf"--eval={pattern}:private\ SHELL=true"
        for pattern in (f"%{script.relative_to('/')}", f"{path}%")
    ]
    return {"KIND": path, "GNUMAKEFLAGS": " ".join((*flags, os.environ.get("GNUMAKEFLAGS", "")))}
