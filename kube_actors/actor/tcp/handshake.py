"""Peer handshake: identity and compatibility checks. Pure.

Both ends send ``Hello`` first. The name must match the peer's certificate, and the protocol version
and message schemas must agree. Both ends log the reason for a rejection.
"""

import json
from collections.abc import Mapping, Sequence
from typing import Any, Final

from kube_actors._base.frozen import frozen
from kube_actors.actor.errors import MalformedMessage
from kube_actors.actor.tcp.schema import differences
from kube_actors.serialization import Malformed, StrictConverter

PROTOCOL = 2
NAME_MAX = 253

_CONVERTER: Final = StrictConverter()


class HandshakeRejected(Exception):
    """The peer has the wrong identity or is incompatible; the message gives the reason."""


@frozen
class Hello:
    """The handshake message with which each process identifies itself on a new connection.

    ``incarnation`` distinguishes restarts of a process; ``schema`` maps message tags to digests.
    """

    name: str
    incarnation: int
    schema: Mapping[str, str]
    protocol: int = PROTOCOL

    def to_bytes(self) -> bytes:
        """Serialize the handshake message as JSON."""
        return json.dumps(_CONVERTER.write(self), separators=(",", ":")).encode()

    @classmethod
    def from_bytes(cls, data: bytes) -> "Hello":
        """Parse a peer's first message.

        Raises MalformedMessage, or HandshakeRejected if the protocol version differs.
        """
        document = _parse_json(data)
        if not isinstance(document, dict) or type(document.get("protocol")) is not int:
            raise MalformedMessage("a hello without a protocol version")
        if document["protocol"] != PROTOCOL:
            raise HandshakeRejected(
                f"the peer speaks protocol {document['protocol']}, this process speaks {PROTOCOL}: "
                "run the same release in both"
            )
        try:
            hello = _CONVERTER.read(cls, document)
        except Malformed as error:
            raise MalformedMessage(f"a hello whose {error}") from None
        if not 0 < len(hello.name) <= NAME_MAX or not hello.name.isprintable():
            raise MalformedMessage("a hello without a name")
        return hello


def check_hello(local: Hello, remote: Hello, *, expected: str, certified: str | None) -> None:
    """Verify a peer's identity and compatibility by comparing its handshake message with ours.

    ``expected`` is the name that was dialled, or "" for an incoming connection. ``certified`` is
    the name in the peer's certificate, or None without TLS. Raises HandshakeRejected on a mismatch.
    """
    if certified is not None and remote.name != certified:
        certificate_name = certified or "no process"
        raise HandshakeRejected(
            f"the peer calls itself {remote.name}, but its certificate is for {certificate_name}"
        )
    if expected and remote.name != expected:
        raise HandshakeRejected(
            f"the peer calls itself {remote.name}, but {expected} was expected at that address"
        )
    if remote.name == local.name:
        raise HandshakeRejected(
            f"the peer has the same name, {local.name}: every process needs its own"
        )
    mismatched_tags = differences(local.schema, remote.schema)
    if mismatched_tags:
        examples = ", ".join(mismatched_tags[:5]) + (", …" if len(mismatched_tags) > 5 else "")
        raise HandshakeRejected(
            f"the peer has a different schema for {len(mismatched_tags)} messages ({examples}): "
            "run the same release in both"
        )


def certified_name(certificate: Mapping[str, Any] | None) -> str:
    """Return the peer name in a verified certificate (``SSLObject.getpeercert()``), or "".

    That is the common name, provided it is also among the DNS names. Client certificates that the
    same CA issues to users or workloads have no DNS name, so they cannot act as peers.
    """
    if not certificate:
        return ""
    pairs = [pair for relative in certificate.get("subject", ()) for pair in relative]
    names = [value for key, value in pairs if key == "commonName"]
    return names[0] if len(names) == 1 and names[0] in dns_names(certificate) else ""


def dns_names(certificate: Mapping[str, Any] | None) -> list[str]:
    """Return the DNS names in a verified certificate."""
    return [value for key, value in (certificate or {}).get("subjectAltName", ()) if key == "DNS"]


def read_addresses(data: bytes) -> list[str]:
    """Decode the JSON list of actor addresses that a peer announced. Raises MalformedMessage."""
    document = _parse_json(data)
    if not isinstance(document, list) or not all(type(address) is str for address in document):
        raise MalformedMessage("an invalid list of addresses")
    return document


def write_addresses(addresses: Sequence[str]) -> bytes:
    """Encode a list of actor addresses as JSON, to announce them to a peer."""
    return json.dumps(addresses).encode()


def _parse_json(data: bytes) -> Any:
    try:
        return json.loads(data)
    except (ValueError, RecursionError) as error:
        raise MalformedMessage(f"not JSON: {error}") from error
