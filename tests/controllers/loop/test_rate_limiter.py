"""A key whose decisions bring about their own events goes no faster than its pace."""

import anyio
import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.actor import Metrics
from kube_actors.client.work_queue import QUEUE_MEANINGS
from kube_actors.controllers import ControllersConfig
from kube_actors.controllers.loop import Controller, Patch, Watch, own_key, run_controller, whole
from kube_actors.controllers.loop.rate_limiter import BURST, INTERVAL_S, KeyRateLimiter
from tests.controllers.plane import plane

ENOUGH = 400


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.parametrize("failing", [False, True])
async def test_a_key_that_wakes_itself_slows_down_and_holds_up_no_other(failing):
    decided = {"default/spins": [], "default/calm": []}

    def reconcile(key, round_):
        decided[key].append(round_.now_s)
        if key == "default/calm" or len(decided[key]) >= ENOUGH:
            return ()
        again = {"stringData": {"round": str(len(decided[key]))}}
        names = ("spins", "missing") if failing else ("spins",)
        return tuple(Patch("secrets", "default", name, again) for name in names)

    watch = Watch("secrets", whole, own_key, namespace="default")
    spinner = Controller(
        "spinner", "generic-garbage-collector", (watch,), lambda _view, key: key, reconcile
    )
    secret = {"apiVersion": "v1", "kind": "Secret"}
    async with plane() as p, anyio.create_task_group() as tasks:
        config = ControllersConfig(1, ("apiserver/1",))
        tasks.start_soon(run_controller, p.actor, spinner, config, Metrics(QUEUE_MEANINGS))
        await p.client.create(secret | {"metadata": {"name": "spins", "namespace": "default"}})
        await anyio.sleep(2)
        made_s = p.actor.clock.now()
        await p.client.create(secret | {"metadata": {"name": "calm", "namespace": "default"}})
        await anyio.sleep(2)
        tasks.cancel_scope.cancel()
    assert 4 / INTERVAL_S <= len(decided["default/spins"]) <= BURST + 4 / INTERVAL_S + 10
    assert decided["default/calm"][0] - made_s < INTERVAL_S / 2


@given(st.lists(st.floats(0, 0.3), min_size=1, max_size=120), st.integers(1, 5))
def test_who_waits_as_told_keeps_the_rate_over_every_stretch(pauses, burst):
    pace, now_s, times = KeyRateLimiter(0.1, burst), 0.0, []
    for pause_s in pauses:
        now_s += pause_s
        now_s += pace.wait_s("key", now_s)
        pace.spend("key", now_s)
        times.append(now_s)
    for first, began_s in enumerate(times):
        for last in range(first, len(times)):
            assert last - first + 1 <= burst + (times[last] - began_s) / 0.1 + 1e-6


def test_a_burst_is_served_at_once_and_timers_make_no_debt():
    pace = KeyRateLimiter(1.0, 3)
    waits = []
    for _ in range(10):
        waits.append(pace.wait_s("key", 0.0))
        pace.spend("key", 0.0)
    assert waits == [0, 0, 0, *[1.0] * 7]
    assert pace.wait_s("other", 0.0) == pace.wait_s("key", 1.0) == 0


def test_keys_at_rest_are_forgotten():
    pace = KeyRateLimiter()
    for number in range(10_000):
        pace.spend(f"key-{number}", number * 0.01)
    assert len(pace) < 100
