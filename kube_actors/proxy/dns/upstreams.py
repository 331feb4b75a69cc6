"""Forwarding of DNS queries to upstream name servers, with a timeout.

To resist spoofing, each query gets an unpredictable ID and source port. Only a response that
matches the query is accepted.
"""

import socket
from collections.abc import Callable
from pathlib import Path
from random import Random

import anyio

AT_ONCE = 200
ATTEMPT_S = 2.0
ROUNDS = 2
ANSWER_MAX = 65535
_HEADER = 12


class Upstreams:
    """Forwards DNS queries for names outside the cluster to upstream name servers.

    ``servers`` lists the (address, port) of each, and may be empty.
    """

    def __init__(self, servers: tuple[tuple[str, int], ...], random: Random) -> None:
        self.servers = servers
        self._random = random
        self._asking = 0

    async def ask(self, question: bytes, *, tcp: bool) -> bytes | None:
        """Forward a DNS query to the upstream servers in turn, and return the first response.

        The response has the query's original ID. Returns None if no server responds, or if too many
        queries are being forwarded already.
        """
        if self._asking >= AT_ONCE:
            return None
        self._asking += 1
        try:
            for _ in range(ROUNDS):
                for server in self.servers:
                    answer = await self._attempt(server, question, tcp=tcp)
                    if answer is not None:
                        return question[:2] + answer[2:]
        finally:
            self._asking -= 1
        return None

    async def _attempt(
        self, server: tuple[str, int], question: bytes, *, tcp: bool
    ) -> bytes | None:
        number = self._random.randbytes(2)
        query = number + question[2:]
        exchange = _over_tcp if tcp else _over_udp
        with anyio.move_on_after(ATTEMPT_S):
            try:
                return await exchange(server, query, lambda answer: answers(answer, query))
            except OSError, anyio.BrokenResourceError, anyio.EndOfStream:
                return None
        return None


def answers(answer: bytes, question: bytes) -> bool:
    """Check whether a response matches a query: same ID and same question."""
    end = question_end(question)
    return (
        len(answer) >= end
        and answer[:2] == question[:2]
        and bool(answer[2] & 0x80)
        and answer[_HEADER:end].lower() == question[_HEADER:end].lower()
    )


def question_end(packet: bytes) -> int:
    """Return the offset at which the first question of a well-formed query ends."""
    at = _HEADER
    while packet[at]:
        at += packet[at] + 1
    return at + 5


async def _over_udp(
    server: tuple[str, int], query: bytes, belongs: Callable[[bytes], bool]
) -> bytes:
    """Query over a new connected socket, so a closed port fails at once on asyncio and trio."""
    family = socket.AF_INET6 if ":" in server[0] else socket.AF_INET
    with socket.socket(family, socket.SOCK_DGRAM) as sock:
        sock.setblocking(False)
        sock.connect(server)
        sock.send(query)
        while True:
            await anyio.wait_readable(sock)
            answer = sock.recv(ANSWER_MAX)
            if belongs(answer):
                return answer


async def _over_tcp(
    server: tuple[str, int], query: bytes, belongs: Callable[[bytes], bool]
) -> bytes | None:
    async with await anyio.connect_tcp(*server) as stream:
        await stream.send(len(query).to_bytes(2) + query)
        received = b""
        while len(received) < 2 or len(received) < 2 + int.from_bytes(received[:2]):
            received += await stream.receive(ANSWER_MAX)
        answer = received[2 : 2 + int.from_bytes(received[:2])]
        return answer if belongs(answer) else None


def machine_servers(own: str, path: Path = Path("/etc/resolv.conf")) -> tuple[tuple[str, int], ...]:
    """Return up to three of the host's name servers from resolv.conf, as (address, port).

    The address ``own``, that of the cluster's DNS server, is left out. The result is empty if the
    file cannot be read.
    """
    try:
        lines = path.read_text(encoding="utf-8", errors="replace").splitlines()
    except OSError:
        return ()
    words = [line.split() for line in lines]
    named = [each[1] for each in words if len(each) > 1 and each[0] == "nameserver"]
    return tuple((each, 53) for each in dict.fromkeys(named) if each != own)[:3]
