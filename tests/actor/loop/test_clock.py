"""Clocks read the time of the running event loop."""

import anyio
import pytest

from kube_actors.actor import Clock
from kube_actors.actor.loop.clock import loop_time

pytestmark = pytest.mark.both_loops


@pytest.mark.anyio
async def test_clocks_follow_the_running_event_loop() -> None:
    clock = Clock(100.0)
    assert clock.now() == 100.0
    await anyio.sleep(2.5)
    assert loop_time() == clock.monotonic() == anyio.current_time()
    assert clock.now() == 102.5


def test_loop_time_raises_outside_an_event_loop() -> None:
    with pytest.raises(anyio.NoEventLoopError):
        loop_time()
