"""The fixture ``run``: ``kube_actors.run`` on virtual time, once for each backend."""

import gc
from collections.abc import Iterator
from functools import partial
from typing import Any

import pytest

import kube_actors


@pytest.fixture(params=["asyncio", "trio"])
def run(request: pytest.FixtureRequest) -> Any:
    return partial(kube_actors.run, virtual_time=True, backend=request.param)


@pytest.fixture(autouse=True, scope="module")
def _small_heap() -> Iterator[None]:
    """Each run begins with a full collection, which need not scan what other tests have loaded."""
    gc.collect()
    gc.freeze()
    yield
    gc.unfreeze()
