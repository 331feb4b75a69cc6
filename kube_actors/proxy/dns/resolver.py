"""DNS query handler: resolves from the zone and forwards other names upstream."""

from attrs import evolve

from kube_actors.proxy.dns.messages import (
    Question,
    ask_for,
    failed,
    read_foreign,
    read_question,
    refused,
    write_answer,
)
from kube_actors.proxy.dns.response_cache import ORDERS_MAX, ResponseCache
from kube_actors.proxy.dns.upstreams import Upstreams
from kube_actors.proxy.dns.zone import Answer, ResourceRecord, Zone

TTL_S = 5
"""CoreDNS' default TTL: how long a client may cache an endpoint that is gone."""
FOREIGN_S = 30
"""The longest time for which an upstream response is cached."""


class QueryHandler:
    """Resolves DNS queries from the cluster's zone, or forwards them to upstream servers.

    Responses to UDP queries are stored in the response cache ``answers``.
    """

    def __init__(self, zone: Zone, answers: ResponseCache, upstreams: Upstreams) -> None:
        self._zone = zone
        self._answers = answers
        self._upstreams = upstreams

    async def answer(self, packet: bytes, /, *, tcp: bool) -> bytes | None:
        """Return the response to a packet; None if it is not a query."""
        question = read_question(packet)
        if not isinstance(question, Question):
            return question
        found = self._zone.answer(question.name, question.kind)
        if found is None:
            return await self._forward(packet, question, tcp=tcp)
        if found.alias and self._upstreams.servers:
            return await self._follow(packet, question, found, tcp=tcp)
        orders = _orders(found.records)
        if not tcp:
            found = _turned(found, self._answers.next_order(packet) % orders)
        answer = self._write(question, found, tcp=tcp)
        if not tcp:
            self._answers.keep(packet, answer, found.about, orders=orders)
        return answer

    def _write(
        self, question: Question, found: Answer, foreign: bytes | None = None, *, tcp: bool
    ) -> bytes:
        read = read_foreign(foreign) if foreign else None
        return write_answer(
            question,
            found.records,
            found.additional,
            None if found.records else self._zone.authority(self._answers.changes + 1),
            exists=found.exists,
            ttl_s=TTL_S,
            recursive=bool(self._upstreams.servers),
            tcp=tcp,
            foreign=read[0] if read else None,
        )

    async def _follow(
        self, packet: bytes, question: Question, found: Answer, *, tcp: bool
    ) -> bytes:
        """Resolve a CNAME target outside the zone upstream: clients do not follow it themselves."""
        changes = self._answers.changes
        foreign = await self._upstreams.ask(ask_for(found.alias, question.kind), tcp=tcp)
        answer = self._write(question, found, foreign, tcp=tcp)
        if foreign is not None and not tcp and changes == self._answers.changes:
            self._answers.keep(packet, answer, found.about, for_s=TTL_S)
        return answer

    async def _forward(self, packet: bytes, question: Question, *, tcp: bool) -> bytes:
        if not self._upstreams.servers:
            if question.name.endswith(".arpa"):
                return self._write(question, Answer(exists=False), tcp=tcp)
            return refused(question)
        changes = self._answers.changes
        answer = await self._upstreams.ask(packet, tcp=tcp)
        read = read_foreign(answer) if answer is not None else None
        if answer is None or read is None:
            return failed(question)
        for_s = min(read[1], FOREIGN_S)
        if for_s and not tcp and changes == self._answers.changes:
            # Any Service may take this address later, so any change invalidates a reverse lookup.
            about = "" if question.name.endswith(".arpa") else "elsewhere"
            self._answers.keep(packet, answer, about, for_s=for_s)
        return answer


def _orders(records: tuple[ResourceRecord, ...]) -> int:
    return max(1, min(len(records), ORDERS_MAX)) if _same_kind(records) else 1


def _same_kind(records: tuple[ResourceRecord, ...]) -> bool:
    """Check whether records may be reordered; a CNAME must stay before its target."""
    return len({(record.name, record.type) for record in records}) == 1


def _turned(found: Answer, turn: int) -> Answer:
    return evolve(found, records=found.records[turn:] + found.records[:turn])
