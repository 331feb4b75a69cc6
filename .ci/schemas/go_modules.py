"""Downloads the Go modules from which the schemas are generated. It needs ``go``."""

import subprocess
import tempfile
from functools import cache
from pathlib import Path

import orjson

RELEASE = "1.37.2"


@cache
def module_directory(name: str) -> Path:
    """Return the source of the module ``k8s.io/NAME``, in Go's module cache."""
    # The modules that are published from Kubernetes' repository have the major version 0.
    version = RELEASE if name == "kubernetes" else "0" + RELEASE.removeprefix("1")
    command = ["go", "mod", "download", "-json", f"k8s.io/{name}@v{version}"]
    found = subprocess.run(command, cwd=tempfile.gettempdir(), stdout=subprocess.PIPE, check=True)
    return Path(orjson.loads(found.stdout)["Dir"])
