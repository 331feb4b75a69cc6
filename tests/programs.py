"""Other people's programs that tests drive: from `.ci/conda`, or else from PATH."""

import os
import shutil
import sys


def find_program(name: str) -> str | None:
    """Return the path of a program, or None if this machine does not have it."""
    path = os.pathsep.join((f"{sys.prefix}/conda/{name}/bin", os.environ.get("PATH", "")))
    return shutil.which(name, path=path)
