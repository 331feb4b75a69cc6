"""Other servers on real sockets: whose answer is believed, and for how long one waits."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from random import Random

import anyio
import dns.message
import pytest
from anyio.abc import SocketAttribute

from kube_actors.proxy.dns.upstreams import Upstreams, machine_servers

QUERY = dns.message.make_query("Example.org", "A", id=7).to_wire()
pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.both_loops]


def answer_to(packet: bytes) -> bytes:
    return dns.message.make_response(dns.message.from_wire(packet)).to_wire()


@asynccontextmanager
async def server(*answers: Callable[[bytes], bytes]) -> AsyncIterator[tuple[str, int]]:
    """Answer each datagram with all of ``answers``, one after the other."""
    async with await anyio.create_udp_socket(local_host="127.0.0.1") as socket:

        async def serve() -> None:
            async for packet, client in socket:
                for answer in answers:
                    await socket.sendto(answer(packet), *client)

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(serve)
            yield "127.0.0.1", socket.extra(SocketAttribute.local_address)[1]
            tasks.cancel_scope.cancel()


async def test_only_the_answer_to_the_question_is_believed() -> None:
    asked: list[bytes] = []

    def forged_number(packet: bytes) -> bytes:
        asked.append(packet)
        return bytes((packet[0] ^ 1, *answer_to(packet)[1:]))

    def forged_name(packet: bytes) -> bytes:
        return answer_to(packet).replace(b"xample", b"xbmple")

    junk = (forged_number, forged_name, lambda packet: packet, lambda packet: packet[:5])
    async with server(*junk, answer_to) as place:
        answer = await Upstreams((place,), Random(1)).ask(QUERY, tcp=False)
    assert answer == answer_to(QUERY)
    assert asked[0][:2] != QUERY[:2]


async def test_who_refuses_is_passed_over_for_the_next() -> None:
    async with server(answer_to) as place, server(answer_to) as gone:
        pass
    async with server(answer_to) as place:
        found = await Upstreams((gone, place), Random(1)).ask(QUERY, tcp=False)
    assert found == answer_to(QUERY)


def test_the_machines_own_servers_are_asked_but_never_oneself(tmp_path: Path) -> None:
    path = tmp_path / "resolv.conf"
    path.write_text("nameserver 127.50.0.10\nnameserver 192.0.2.1\nnameserver\nsearch x\n")
    assert machine_servers("127.50.0.10", path) == (("192.0.2.1", 53),)
    assert machine_servers("127.50.0.10", tmp_path / "absent") == ()
