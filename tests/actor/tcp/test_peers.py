"""Limits on the requests that one peer may keep open."""

import attrs
import pytest

from kube_actors.actor import Address
from kube_actors.actor.messaging import CALL, CANCEL, STREAM, Envelope
from kube_actors.actor.tcp.frames import to_bytes
from tests.actor.tcp.test_hostile import HASTY, lines, peer
from tests.actor.tcp.worlds import process

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.both_loops]


@pytest.mark.parametrize("kind", [CALL, STREAM])
async def test_peer_with_too_many_open_requests_is_disconnected(
    kind: int, caplog: pytest.LogCaptureFixture
) -> None:
    delivered: list[Envelope] = []
    config = attrs.evolve(HASTY, conversations_max=2, handshake_s=60)
    async with process("b", config=config) as b, peer(b) as other:
        b.network.attach(Address("here"), delivered.append, b.system.timers)
        for number in range(3):
            await other.stream.send(to_bytes(Envelope(kind, Address("x"), Address("here"), number)))
        await other.read_until_closed()
        assert [envelope.kind for envelope in delivered] == [kind] * 3 + [CANCEL] * 3
        assert lines(caplog) == ["b: x: the peer has more than 2 calls and streams open"]
