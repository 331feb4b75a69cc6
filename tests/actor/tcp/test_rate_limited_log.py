"""Repeated warnings are rate-limited."""

import anyio
import pytest

from kube_actors.actor.tcp import rate_limited

pytestmark = pytest.mark.both_loops


@pytest.mark.anyio
async def test_repeated_warning_is_logged_once_a_minute() -> None:
    logged: list[str] = []
    log = rate_limited(logged.append)
    for _ in range(1300):
        log("no descriptors")
        await anyio.sleep(0.1)
    log("gone")
    assert logged == ["no descriptors"] * 3 + ["gone"]
