"""Finds a repository's envtest suites, which make better scenarios than generated ones."""

import os
import shlex
from pathlib import Path
from typing import Final

from kube_actors.operators.discovery.repository import Repository

_ENVTEST: Final = '"sigs.k8s.io/controller-runtime/pkg/envtest"'
_PACKAGES_MAX: Final = 3


def envtest_command(repository: Repository) -> str:
    """Return the ``go test`` that runs the envtest suites of one module; "" if there are none."""
    users = [path for path in repository.named(r".*\.go") if _ENVTEST in repository.text(path)]
    modules = [path.parent for path in repository.named(r"go\.mod")]
    module = next((each for path in users for each in path.parents if each in modules), None)
    if module is None:
        return ""
    tests = (path for path in users if path.name.endswith("_test.go"))
    packages = sorted({path.parent for path in tests if path.is_relative_to(module)})
    names = [os.path.normpath(package.relative_to(module)) for package in packages]
    if not 0 < len(names) <= _PACKAGES_MAX:  # Without any, a helper package starts envtest.
        names = [os.path.join(os.path.commonpath(names or [""]), "...")]
    command = shlex.join(["go", "test", *(name if name == "." else f"./{name}" for name in names)])
    return command if module == Path() else f"cd {shlex.quote(str(module))} && {command}"
