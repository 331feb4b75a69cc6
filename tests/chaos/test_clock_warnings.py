"""A program that keeps the clock from skipping is named at once, with a remedy."""

import anyio
import pytest

from kube_actors import chaos
from kube_actors.chaos.run import real_pods
from kube_actors.cli.clock_warnings import clock_warnings
from kube_actors.host.time_skipping import Status

RING = "mariadbd has requests in an io_uring, which is not understood"


@pytest.mark.anyio
@pytest.mark.parametrize(("jumps", "expected"), [(True, [RING]), (False, [])])
async def test_a_lasting_reason_is_reported_once_within_the_shortest_start(
    jumps, expected, monkeypatch
):
    monkeypatch.setattr(real_pods, "skipping_status", lambda: Status(0, 0, {RING: 5, "brief": 1}))
    reasons = []
    plan = chaos.Plan([], skip_idle=True, jumps=jumps, on_clock_held=reasons.append)
    with anyio.move_on_after(10):
        await real_pods.watch_clock(plan)
    assert reasons == expected


def test_each_avoidable_reason_gets_one_warning_with_its_remedy(capsys):
    outside = "web is connected to 192.0.2.1 port 25, outside the cluster"
    with clock_warnings() as warn:
        for reason in (RING, "a TCP connection waits for a timer of the kernel", RING, outside):
            warn(reason)
    of_ring, of_peer = capsys.readouterr().err.splitlines()
    assert (RING in of_ring, "switch off io_uring" in of_ring) == (True, True)
    assert (outside in of_peer, "run that peer as a pod" in of_peer) == (True, True)
