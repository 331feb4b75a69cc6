from pathlib import Path

import pytest


@pytest.fixture(scope="session")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """One folder for the programs of all tests, so that they share a template process."""
    return tmp_path_factory.mktemp("programs")
