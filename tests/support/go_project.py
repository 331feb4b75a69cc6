"""The small controller-runtime project, whose modules and build `.ci/programs` has cached."""

import os
from pathlib import Path

PROJECT = Path(__file__).parents[1] / "clients" / "controller_runtime"


def go_environment() -> dict[str, str]:
    """Return the variables with which Go uses that cache, and downloads nothing."""
    flags = (PROJECT / "go-flags").read_text().strip()
    return os.environ | {"CGO_ENABLED": "0", "GOFLAGS": flags, "GOPROXY": "off"}
