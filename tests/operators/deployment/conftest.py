import os
from pathlib import Path

import pytest

from tests.support.programs import HELM


@pytest.fixture
def helm(monkeypatch: pytest.MonkeyPatch) -> None:
    """Put helm on the PATH."""
    monkeypatch.setenv("PATH", str(Path(HELM).parent), prepend=os.pathsep)
