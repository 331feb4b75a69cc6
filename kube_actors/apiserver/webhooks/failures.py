"""Webhook call errors, with the messages of Go's ``net/http`` and client-go."""

import ssl

import anyio

from kube_actors.api import with_port
from kube_actors.net.outbound import connection_error_reason

_UNTRUSTED = (18, 19, 20, 21)
_OUT_OF_DATE = (9, 10)
_OTHER_HOST = (62, 64)
_CLOSED = (
    anyio.EndOfStream,
    anyio.BrokenResourceError,
    anyio.ClosedResourceError,
    ssl.SSLZeroReturnError,  # The peer closed during the handshake.
)


class WebhookFailed(Exception):
    """A webhook call gave no usable response."""


def describe_connection_error(error: BaseException, host: str, port: int) -> str:
    """Return Go's error message for a failed connection to ``host`` and ``port``."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"tls: failed to verify certificate: x509: {_certificate(error, host)}"
    if isinstance(error, _CLOSED):
        return "EOF"
    if isinstance(error, ssl.SSLError):
        if "WRONG_VERSION_NUMBER" in str(error):
            return "http: server gave HTTP response to HTTPS client"
        return f"remote error: tls: {(error.reason or str(error)).lower().replace('_', ' ')}"
    return f"dial tcp {with_port(host, port)}: connect: {connection_error_reason(error)}"


def _certificate(error: ssl.SSLCertVerificationError, host: str) -> str:
    if error.verify_code in _UNTRUSTED:
        return "certificate signed by unknown authority"
    if error.verify_code in _OUT_OF_DATE:
        return "certificate has expired or is not yet valid"
    if error.verify_code in _OTHER_HOST:
        return f"certificate is not valid for {host}"
    return str(error.verify_message)
