"""An idle cluster says little: what costs nothing at a quiet moment is left for a loud one."""

from collections import Counter

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.actor import Clock
from kube_actors.actor.messaging import Envelope, decode
from kube_actors.selftest.harness.network_log import LoggedNetwork

pytestmark = [pytest.mark.anyio, pytest.mark.system]

QUIET_S = 60
HEARTBEATS = 2 * 10 * QUIET_S
"""To two followers, ten times a second."""


async def test_what_recurs_is_answered_at_hand_and_asked_once() -> None:
    network = LoggedNetwork(1)
    counts: Counter[str] = Counter()

    def hear(envelope: Envelope) -> None:
        if envelope.frame.header:
            counts[type(decode(envelope.frame)).__name__] += 1

    async with Cluster(
        3, 2, runtime="simulated", listen=None, seed=1, clock=Clock(1.8e9), network=network
    ):
        await anyio.sleep(10)
        network.listeners.append(hear)
        await anyio.sleep(QUIET_S)
        network.listeners.clear()
    # No heartbeat of a node and no look at a lease asks the store's majority.
    assert counts["CurrentRevision"] == 0
    assert counts["ReadIndex"] == 0
    assert counts["Heartbeat"] <= HEARTBEATS * 1.01
    # Two followers make sure of each other; one of them asks.
    assert counts["Greeting"] <= QUIET_S * 5
    # Nobody comes to the door, so its masters are seldom asked.
    assert counts["GetStatus"] <= QUIET_S * 2.5
