"""From packet to packet, read by dnspython as a client reads it; and packets nobody should send."""

import dns.flags
import dns.message
import dns.rcode
import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.proxy.dns.resolver import FOREIGN_S, TTL_S, QueryHandler
from kube_actors.proxy.dns.response_cache import ResponseCache
from kube_actors.proxy.dns.upstreams import Upstreams
from kube_actors.proxy.dns.zone import Zone
from tests.proxy.dns.records import Known, endpoints, service

SVC = "default.svc.cluster.local"
MANY = [(f"db-{each}", f"10.1.{each // 250}.{each % 250}", True) for each in range(300)]
KNOWN = Known(
    service("web", "10.0.0.7"),
    service("three"),
    endpoints("three", *MANY[:3]),
    service("few"),
    endpoints("few", *MANY[:40]),
    service("many"),
    endpoints("many", *MANY),
    service("out", type="ExternalName", externalName="Example.com"),
)


class Elsewhere(Upstreams):
    """Another server, which knows one address for every name; it counts what it is asked."""

    def __init__(self, *, answers: bool = True, ttl_s: int = 60) -> None:
        self.servers = (("192.0.2.53", 53),)
        self.asked: list[str] = []
        self._answers = answers
        self._ttl_s = ttl_s

    async def ask(self, question: bytes, *, tcp: bool) -> bytes | None:
        message = dns.message.from_wire(question)
        name = message.question[0].name
        self.asked.append(name.to_text())
        response = dns.message.make_response(message)
        response.answer.append(dns.rrset.from_text(name, self._ttl_s, "IN", "A", "192.0.2.1"))
        return response.to_wire() if self._answers else None


class Server:
    """``QueryHandler`` and its memory, asked as over a socket; the time is the test's."""

    def __init__(self, upstreams: Upstreams | None = None) -> None:
        self.now_s = 100.0
        self.answers = ResponseCache(lambda: self.now_s)
        zone = Zone("cluster.local", "10.0.0.10", KNOWN)
        nobody = Upstreams((), None)  # type: ignore[arg-type]
        self._answering = QueryHandler(zone, self.answers, upstreams or nobody)

    async def send(self, packet: bytes, *, tcp: bool = False) -> bytes | None:
        known = None if tcp else self.answers.find(packet)
        return known if known is not None else await self._answering.answer(packet, tcp=tcp)

    async def ask(
        self, name: str, kind: str = "A", *, tcp: bool = False, payload: int = 0
    ) -> dns.message.Message:
        edns = 0 if payload else None
        query = dns.message.make_query(name, kind, use_edns=edns, payload=payload or None)
        answer = await self.send(query.to_wire(), tcp=tcp)
        assert answer is not None
        response = dns.message.from_wire(answer)
        assert query.is_response(response)
        return response

    async def addresses(self, name: str) -> list[str]:
        answered = (await self.ask(name)).answer
        return [each.to_text() for each in answered[-1]] if answered else []


pytestmark = pytest.mark.anyio


async def test_an_answer_has_authority_and_a_short_life() -> None:
    response = await Server().ask(f"WEB.{SVC}")
    assert response.flags & dns.flags.AA
    assert [str(each) for each in response.answer] == [f"WEB.{SVC}. {TTL_S} IN A 10.0.0.7"]


@pytest.mark.parametrize(
    ("name", "kind", "code"),
    [(f"web.{SVC}", "MX", dns.rcode.NOERROR), (f"absent.{SVC}", "A", dns.rcode.NXDOMAIN)],
)
async def test_a_no_says_how_long_it_holds(name: str, kind: str, code: int) -> None:
    response = await Server().ask(name, kind)
    assert response.rcode() == code
    assert response.answer == []
    assert [dns.rdatatype.to_text(each.rdtype) for each in response.authority] == ["SOA"]


async def test_what_does_not_fit_into_a_datagram_is_cut_and_had_over_tcp() -> None:
    server = Server()
    for payload, name, whole in ((0, "few", False), (1232, "few", True), (65000, "many", False)):
        response = await server.ask(f"{name}.{SVC}", payload=payload)
        assert len(response.to_wire()) <= max(512, min(payload, 1232))
        assert bool(response.flags & dns.flags.TC) is not whole
    response = await server.ask(f"many.{SVC}", tcp=True)
    assert len(response.answer[0]) == 300
    assert not response.flags & dns.flags.TC


async def test_clients_who_take_the_first_address_are_spread() -> None:
    server = Server()
    first = [(await server.addresses(f"three.{SVC}"))[0] for _ in range(9)]
    assert {each: first.count(each) for each in first} == dict.fromkeys(first, 3)
    assert len(set(first)) == 3


async def test_other_names_are_asked_elsewhere_and_remembered_for_a_while() -> None:
    upstreams = Elsewhere()
    server = Server(upstreams)
    assert await server.addresses("example.org") == ["192.0.2.1"]
    assert await server.addresses("example.org") == ["192.0.2.1"]
    assert len(upstreams.asked) == 1
    server.now_s += FOREIGN_S
    await server.addresses("example.org")
    assert len(upstreams.asked) == 2


async def test_an_external_name_comes_with_what_it_leads_to() -> None:
    upstreams = Elsewhere()
    response = await Server(upstreams).ask(f"out.{SVC}")
    assert [str(each).lower() for each in response.answer] == [
        f"out.{SVC}. {TTL_S} in cname example.com.",
        "example.com. 60 in a 192.0.2.1",
    ]
    assert upstreams.asked == ["example.com."]


async def test_who_knows_nobody_to_ask_refuses_and_who_hears_nothing_says_so() -> None:
    assert (await Server().ask("example.org")).rcode() == dns.rcode.REFUSED
    assert (await Server().ask("9.9.9.9.in-addr.arpa", "PTR")).rcode() == dns.rcode.NXDOMAIN
    silent = Server(Elsewhere(answers=False))
    assert (await silent.ask("example.org")).rcode() == dns.rcode.SERVFAIL
    assert [str(each) for each in (await silent.ask(f"out.{SVC}")).answer] == [
        f"out.{SVC}. {TTL_S} IN CNAME Example.com."
    ]
    assert len(silent.answers) == 0


QUERY = dns.message.make_query(f"web.{SVC}", "A", id=0x1234).to_wire()
HEADER, QUESTION = QUERY[:12], QUERY[12:]
HOSTILE = {
    "nothing": (b"", None),
    "half a header": (QUERY[:7], None),
    "an answer": (QUERY[:2] + b"\x81" + QUERY[3:], None),
    "a header alone": (HEADER, "FORMERR"),
    "half a question": (QUERY[:20], "FORMERR"),
    "no question": (HEADER[:4] + bytes(8), "FORMERR"),
    "two questions": (HEADER[:5] + b"\x02" + HEADER[6:] + QUESTION * 2, "FORMERR"),
    "a name that leads to itself": (HEADER + b"\xc0\x0c\0\x01\0\x01", "FORMERR"),
    "a name that leads into the header": (HEADER + b"\xc0\x04\0\x01\0\x01", "FORMERR"),
    "a name that leads beyond the end": (HEADER + b"\xff\xff\0\x01\0\x01", "FORMERR"),
    "a name of 300 letters": (HEADER + (b"\x3f" + b"x" * 63) * 5 + b"\0\0\x01\0\x01", "FORMERR"),
    "much behind its end": (QUERY + bytes(3000), "FORMERR"),
    "an update": (QUERY[:2] + b"\x28" + QUERY[3:], "NOTIMP"),
    "a zone transfer": (dns.message.make_query("cluster.local", "AXFR").to_wire(), "REFUSED"),
    "another class": (dns.message.make_query("version.bind", "TXT", "CH").to_wire(), "REFUSED"),
    "a later EDNS": (dns.message.make_query("cluster.local", "A", use_edns=1).to_wire(), "BADVERS"),
}


@pytest.mark.parametrize("which", HOSTILE)
async def test_a_hostile_packet_is_refused_in_few_bytes(which: str) -> None:
    packet, code = HOSTILE[which]
    answer = await Server(Elsewhere()).send(packet)
    if code is None:
        assert answer is None
        return
    assert answer is not None
    assert answer[:2] == packet[:2]
    assert len(answer) <= max(60, len(packet))
    assert dns.rcode.to_text(dns.message.from_wire(answer).rcode()) == code


@given(
    at=st.integers(0, len(QUERY) - 1),
    junk=st.binary(max_size=40),
    cut=st.integers(0, len(QUERY)),
)
async def test_no_packet_is_an_error(at: int, junk: bytes, cut: int) -> None:
    server = Server(Elsewhere())
    for packet in (junk, QUERY[:at] + junk + QUERY[at + len(junk) :], QUERY[:cut] + junk):
        answer = await server.send(packet)
        assert answer is None or answer[:2] == packet[:2]
