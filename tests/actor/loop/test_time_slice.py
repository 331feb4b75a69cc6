"""A task that never waits gives way after each slice, except on virtual time."""

from itertools import count

import anyio
import pytest

from kube_actors.actor.loop import TimeSlice, time_slice, work_takes_time

pytestmark = [pytest.mark.anyio, pytest.mark.both_loops]


@pytest.mark.parametrize(("share", "expected"), [(None, []), (0.3, [3, 7])])
async def test_a_task_yields_each_time_that_its_slice_is_used(share, expected, monkeypatch):
    if share:
        monkeypatch.setattr(time_slice, "loop_time", count(0, share * time_slice.SLICE_S).__next__)
    assert work_takes_time() == bool(share)
    used, yielded = TimeSlice(), []
    for item in range(10):
        await anyio.sleep(1)
        with used:
            pass
        with anyio.CancelScope() as scope:
            scope.cancel()
            await used.yield_if_used()
        yielded += [item] * scope.cancelled_caught
    assert yielded == expected
