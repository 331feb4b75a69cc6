"""DNS wire format, using dnspython: parses queries and encodes size-limited responses.

dnspython takes tens of milliseconds to import, so this module is loaded on the first query.
"""

import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdataclass
import dns.rdatatype
import dns.rrset

from kube_actors._base.frozen import frozen
from kube_actors.proxy.dns.zone import ResourceRecord

UDP_MAX = 1232
"""Largest UDP response, chosen to avoid fragmentation (DNS flag day 2020); larger ones need TCP."""
PLAIN_MAX = 512
"""Largest UDP response for a client without EDNS (RFC 1035, 4.2.1)."""
TCP_MAX = 65535
_HEADER = 12


@frozen
class Question:
    """A parsed DNS query.

    ``name`` is in lower case and has no trailing dot. ``kind`` is the record type, such as A or
    SRV.
    """

    message: dns.message.Message
    name: str
    kind: str


def read_question(packet: bytes) -> Question | bytes | None:
    """Parse a query; return the question, an error response, or None to send nothing.

    A packet that is itself a response gets no reply, or two servers could loop forever.
    """
    if len(packet) < _HEADER or packet[2] & 0x80:
        return None
    if packet[2] & 0x78:
        # Not a standard query: an update or a notification.
        return refused_bytes(packet, dns.rcode.NOTIMP)
    try:
        message = dns.message.from_wire(packet)
    except dns.exception.DNSException, ValueError:
        return refused_bytes(packet, dns.rcode.FORMERR)
    if len(message.question) != 1:
        return refused_bytes(packet, dns.rcode.FORMERR)
    entry = message.question[0]
    if not packet.startswith(entry.name.to_wire() or b"", _HEADER):
        # The name is a compression pointer into the header, which no resolver sends.
        return refused_bytes(packet, dns.rcode.FORMERR)
    if message.edns > 0:
        return _refused(message, dns.rcode.BADVERS)
    if entry.rdclass != dns.rdataclass.IN or entry.rdtype in (
        dns.rdatatype.AXFR,
        dns.rdatatype.IXFR,
    ):
        return _refused(message, dns.rcode.REFUSED)
    name = entry.name.to_text(omit_final_dot=True).lower()
    return Question(message, name, dns.rdatatype.to_text(entry.rdtype))


def refused_bytes(packet: bytes, code: int) -> bytes:
    """Encode a DNS error response with the response code ``code`` for a rejected packet.

    The response is only a header with the packet's ID and opcode, so the packet may be malformed.
    """
    return packet[:2] + bytes((0x80 | packet[2] & 0x79, code)) + bytes(8)


def failed(question: Question) -> bytes:
    """Encode a SERVFAIL response."""
    return _refused(question.message, dns.rcode.SERVFAIL)


def refused(question: Question) -> bytes:
    """Encode a REFUSED response."""
    return _refused(question.message, dns.rcode.REFUSED)


def _refused(message: dns.message.Message, code: dns.rcode.Rcode) -> bytes:
    response = dns.message.make_response(message, our_payload=UDP_MAX)
    response.set_rcode(code)
    return response.to_wire()


def write_answer(
    question: Question,
    records: tuple[ResourceRecord, ...],
    additional: tuple[ResourceRecord, ...],
    authority: ResourceRecord | None,
    *,
    exists: bool,
    ttl_s: int,
    recursive: bool,
    tcp: bool,
    foreign: "list[dns.rrset.RRset] | None" = None,
) -> bytes:
    """Encode an authoritative DNS response to a query.

    A response that is too large is truncated and gets the TC flag. ``authority`` is the zone's SOA
    record, for a response without records. ``foreign`` holds the records that an upstream server
    returned for a CNAME target outside the cluster.
    """
    response = dns.message.make_response(
        question.message, recursion_available=recursive, our_payload=UDP_MAX
    )
    response.flags |= dns.flags.AA
    if not exists:
        response.set_rcode(dns.rcode.NXDOMAIN)
    response.answer += [*_sets(question, records, ttl_s), *(foreign or ())]
    response.additional += _sets(question, additional, ttl_s)
    if authority is not None:
        response.authority += _sets(question, (authority,), ttl_s)
    return _fitting(response, TCP_MAX if tcp else payload(question))


def payload(question: Question) -> int:
    """Return the largest UDP response size that the client accepts, capped at ``UDP_MAX``."""
    message = question.message
    return PLAIN_MAX if message.edns < 0 else max(PLAIN_MAX, min(message.payload, UDP_MAX))


def _fitting(response: dns.message.Message, size: int) -> bytes:
    try:
        # Keep our record order; dnspython would shuffle it.
        return response.to_wire(max_size=size, want_shuffle=False)
    except dns.exception.TooBig:
        # The additional section is optional, so drop it before truncating.
        response.additional = []
        return response.to_wire(max_size=size, prefer_truncation=True, want_shuffle=False)


def _sets(
    question: Question, records: tuple[ResourceRecord, ...], ttl_s: int
) -> list[dns.rrset.RRset]:
    data: dict[tuple[str, str], list[str]] = {}
    for record in records:
        data.setdefault((record.name, record.type), []).append(record.data)
    queried_name = question.message.question[0].name
    return [
        # Use the query's letter case, which some clients compare.
        dns.rrset.from_text_list(
            queried_name if name == question.name else dns.name.from_text(name),
            ttl_s,
            "IN",
            kind,
            texts,
        )
        for (name, kind), texts in data.items()
    ]


def ask_for(name: str, kind: str) -> bytes:
    """Encode the DNS query that asks an upstream server for the target of a CNAME."""
    return dns.message.make_query(name, kind, use_edns=0, payload=UDP_MAX).to_wire()


def read_foreign(packet: bytes) -> tuple[list[dns.rrset.RRset], int] | None:
    """Parse an upstream response into its records and TTL in seconds; None if malformed.

    The TTL is 0 for failures and if the response has none.
    """
    try:
        message = dns.message.from_wire(packet)
    except dns.exception.DNSException, ValueError:
        return None
    if message.rcode() not in (dns.rcode.NOERROR, dns.rcode.NXDOMAIN):
        return message.answer, 0
    times = [each.ttl for each in (*message.answer, *message.authority)]
    return message.answer, min(times, default=0)
