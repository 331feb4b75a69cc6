"""Parsing of etcd client URLs (``http://host:port,…``) and their TLS certificate files.

Certificates are trusted as by etcd's Go client, on every Python version. Any certificate in the CA
file is a trust anchor, including an intermediate or the server's own. Key identifiers and key usage
may be missing, and RSA keys of 1024 bits are accepted with OpenSSL 3. The host must be among the
subject alternative names; the common name is ignored.
"""

import ssl
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

import attrs
from anyio.abc import ByteStream

from kube_actors.net.grpc import Endpoint, dial_tcp

CLIENT_PORT = 2379


class InvalidAddress(ValueError):
    """An etcd URL, certificate or credential setting is invalid."""


def parse_endpoints(
    addresses: str | Sequence[str],
    *,
    authority: str | Path | None = None,
    certificate: str | Path | None = None,
    key: str | Path | None = None,
) -> tuple[Endpoint, ...]:
    """Parse etcd URLs, given as a sequence or as one comma-separated string.

    ``authority`` is the PEM file of the CA that signed the servers' certificates (default: the
    system's CAs). ``certificate`` and ``key`` are the client's PEM files. Raises InvalidAddress.
    """
    listed = addresses.split(",") if isinstance(addresses, str) else list(addresses)
    if (certificate is None) != (key is None):
        raise InvalidAddress("a client certificate and its key must be given together")
    found = [_parse(each.strip()) for each in listed]
    secure = [each for each in found if each[2]]
    if not secure and (authority is not None or certificate is not None):
        raise InvalidAddress(f"certificates require an https URL, not {listed[0]}")
    context = client_tls(authority, certificate, key) if secure else None
    return tuple(
        Endpoint(host, port, context if is_secure else None) for host, port, is_secure in found
    )


def client_tls(
    authority: str | Path | None, certificate: str | Path | None, key: str | Path | None
) -> ssl.SSLContext:
    """Make a TLS context that trusts what Go's ``crypto/x509`` does, on every Python version.

    Raises InvalidAddress when a PEM file cannot be used.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # Any certificate in the file is a trust anchor, and RFC 5280's profile is not enforced.
    context.verify_flags = ssl.VERIFY_X509_TRUSTED_FIRST | ssl.VERIFY_X509_PARTIAL_CHAIN
    context.hostname_checks_common_name = False
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    if ssl.OPENSSL_VERSION_INFO >= (3,):
        # From OpenSSL 3 on, level 1 accepts RSA keys of 1024 bits and rejects SHA-1, as Go does.
        context.set_ciphers("@SECLEVEL=1:ECDHE+AESGCM:ECDHE+CHACHA20")
    context.set_alpn_protocols(["h2"])

    def no_password() -> str:
        # OpenSSL would prompt on the terminal, and block the event loop meanwhile.
        raise InvalidAddress(f"cannot use {key}: the key is encrypted; give an unencrypted copy")

    files = str(authority)
    try:
        if authority is None:
            context.load_default_certs()
        else:
            context.load_verify_locations(authority)
        if certificate is not None:
            files = f"{certificate}, {key}"
            context.load_cert_chain(certificate, key, no_password)
    except OSError as error:
        raise InvalidAddress(f"cannot use {files}: {error}") from error
    return context


class ReloadingDial:
    """Opens connections to etcd, reloading the TLS certificate files whenever they have changed.

    This lets certificates be rotated without a restart.
    """

    def __init__(
        self, authority: str | Path | None, certificate: str | Path | None, key: str | Path | None
    ) -> None:
        self._files = [file and Path(file).absolute() for file in (authority, certificate, key)]
        self._loaded = self._contents()
        self._reloaded: ssl.SSLContext | None = None

    async def __call__(self, endpoint: Endpoint) -> ByteStream:
        if endpoint.tls is None:
            return await dial_tcp(endpoint)
        # In the middle of a rotation the files do not match; the last good ones stay in use.
        with suppress(OSError, InvalidAddress):
            if (contents := self._contents()) != self._loaded:
                self._reloaded, self._loaded = client_tls(*self._files), contents
        return await dial_tcp(attrs.evolve(endpoint, tls=self._reloaded or endpoint.tls))

    def _contents(self) -> list[bytes]:
        # A pipe, such as a shell's process substitution, can be read only once.
        paths = (Path(file) for file in self._files if file is not None)
        return [path.read_bytes() for path in paths if path.is_file()]


def _parse(address: str) -> tuple[str, int, bool]:
    try:
        parts = urlsplit(address)
        host, port = parts.hostname, parts.port
    except ValueError:
        host, port = None, None
    if not host or parts.scheme not in ("http", "https") or parts.path not in ("", "/"):
        raise InvalidAddress(
            f"an etcd URL must be http://HOST:PORT or https://HOST:PORT, not {address!r}"
        )
    return host, port or CLIENT_PORT, parts.scheme == "https"
