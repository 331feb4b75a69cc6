from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.operators.clusters import without_workloads


@pytest.fixture(scope="session")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """One folder for the programs of all tests, so that they share a template process."""
    return tmp_path_factory.mktemp("programs")


@pytest.fixture
def no_workloads() -> Iterator[None]:
    with without_workloads():
        yield
