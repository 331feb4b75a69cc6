"""The fixture ``run``: ``kube_actors.run`` on virtual time, once for each backend."""

from functools import partial
from typing import Any

import pytest

import kube_actors


@pytest.fixture(params=["asyncio", "trio"])
def run(request: pytest.FixtureRequest) -> Any:
    return partial(kube_actors.run, virtual_time=True, backend=request.param)
