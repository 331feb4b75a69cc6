"""Wait queues on trio: deadlines, and wake-ups that race with cancellation."""

from collections.abc import Callable

import pytest
import trio
from trio.testing import MockClock, wait_all_tasks_blocked

from kube_actors.actor.loop import WaitQueue, running_library

pytestmark = pytest.mark.trio


class Waiters:
    """Tasks that wait in order, each in its own cancel scope, and their outcomes."""

    def __init__(self, nursery: trio.Nursery, parking: WaitQueue) -> None:
        self.parking = parking
        self.woken: list[str] = []
        self.cancelled: list[str] = []
        self.scopes: dict[str, trio.CancelScope] = {}
        self._nursery = nursery

    async def park(self, name: str, deadline_s: float = float("inf")) -> None:
        self.scopes[name] = trio.CancelScope(deadline=deadline_s)
        self._nursery.start_soon(self._wait, name)
        await wait_all_tasks_blocked()

    async def _wait(self, name: str) -> None:
        with self.scopes[name] as scope:
            await self.parking.wait()
            self.woken.append(name)
        if scope.cancelled_caught:
            self.cancelled.append(name)


@pytest.fixture
def parking() -> Callable[[], WaitQueue]:
    return lambda: running_library().parking()


async def test_timed_out_task_leaves_the_wait_queue(
    nursery: trio.Nursery, mock_clock: MockClock, parking: Callable[[], WaitQueue]
) -> None:
    waiters = Waiters(nursery, parking())
    await waiters.park("first", deadline_s=5)
    await waiters.park("second")
    mock_clock.jump(6)
    await wait_all_tasks_blocked()
    assert waiters.cancelled == ["first"]
    waiters.parking.wake()
    await wait_all_tasks_blocked()
    assert waiters.woken == ["second"], "the wake-up is not spent on a task that has left"


async def test_a_task_that_is_woken_and_then_cancelled_keeps_its_wake_up(
    nursery: trio.Nursery, parking: Callable[[], WaitQueue]
) -> None:
    waiters = Waiters(nursery, parking())
    for name in ("first", "second"):
        await waiters.park(name)
    waiters.parking.wake()
    waiters.scopes["first"].cancel()
    await wait_all_tasks_blocked()
    assert (waiters.woken, waiters.cancelled) == (["first"], [])
    waiters.parking.wake()
    await wait_all_tasks_blocked()
    assert waiters.woken == ["first", "second"]


async def test_wake_skips_a_cancelled_waiter(
    nursery: trio.Nursery, parking: Callable[[], WaitQueue]
) -> None:
    waiters = Waiters(nursery, parking())
    for name in ("first", "second"):
        await waiters.park(name)
    waiters.scopes["first"].cancel()
    waiters.parking.wake()
    await wait_all_tasks_blocked()
    assert (waiters.woken, waiters.cancelled) == (["second"], ["first"])


async def test_wake_all_skips_a_cancelled_waiter(
    nursery: trio.Nursery, parking: Callable[[], WaitQueue]
) -> None:
    waiters = Waiters(nursery, parking())
    for name in ("first", "second", "third"):
        await waiters.park(name)
    waiters.scopes["second"].cancel()
    waiters.parking.wake_all()
    await wait_all_tasks_blocked()
    assert (sorted(waiters.woken), waiters.cancelled) == (["first", "third"], ["second"])


async def test_wait_in_a_cancelled_scope_is_a_checkpoint_and_leaves_no_waiter(
    nursery: trio.Nursery, parking: Callable[[], WaitQueue]
) -> None:
    waiters = Waiters(nursery, parking())
    with trio.CancelScope() as scope:
        scope.cancel()
        with trio.testing.assert_checkpoints():
            await waiters.parking.wait()
    assert scope.cancelled_caught
    await waiters.park("next")
    waiters.parking.wake()
    await wait_all_tasks_blocked()
    assert waiters.woken == ["next"]


async def test_reply_that_races_with_cancellation_is_delivered(nursery: trio.Nursery) -> None:
    slot = running_library().slot()
    results = []
    scope = trio.CancelScope()

    async def wait() -> None:
        with scope:
            results.append(await slot)

    nursery.start_soon(wait)
    await wait_all_tasks_blocked()
    slot.set_result("yes")
    scope.cancel()
    await wait_all_tasks_blocked()
    assert (results, scope.cancelled_caught) == (["yes"], False)


async def test_slot_keeps_a_result_set_after_its_waiter_timed_out(
    autojump_clock: MockClock,
) -> None:
    slot = running_library().slot()
    with trio.move_on_after(5) as scope:
        await slot
    assert (scope.cancelled_caught, trio.current_time(), slot.done()) == (True, 5, False)
    slot.set_result("late")
    with trio.fail_after(1):
        assert await slot == "late"
    assert trio.current_time() == 5


async def test_sleep_ends_on_time_and_propagates_an_outer_deadline(
    autojump_clock: MockClock,
) -> None:
    library = running_library()
    await library.sleep(10)
    assert library.time() == 10
    with trio.move_on_after(1) as outer_scope:
        await library.sleep(10)
        pytest.fail("the deadline around a sleep is not the sleep's")
    assert (outer_scope.cancelled_caught, library.time()) == (True, 11)
