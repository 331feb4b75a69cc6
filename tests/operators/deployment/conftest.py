import os
from pathlib import Path

import pytest

from tests.programs import find_program


@pytest.fixture
def helm(monkeypatch: pytest.MonkeyPatch) -> None:
    """Put helm on the PATH."""
    if not (path := find_program("helm")):
        pytest.skip("no helm on this machine: run .ci/conda")
    monkeypatch.setenv("PATH", str(Path(path).parent), prepend=os.pathsep)
