"""Which server certificates the engine trusts: those that Go's crypto/x509 does."""

import ssl
from contextlib import suppress
from datetime import UTC, datetime
from ipaddress import ip_address
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID

from kube_actors.etcd import InvalidAddress, addresses, engine
from kube_actors.etcd.addresses import ReloadingDial, client_tls, parse_endpoints
from kube_actors.net.grpc import Endpoint

PEM, PKCS8 = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8
CA = x509.BasicConstraints(ca=True, path_length=None)
NAMES = x509.SubjectAlternativeName([x509.DNSName("etcd"), x509.IPAddress(ip_address("127.0.0.1"))])


class Issued:
    """A certificate without key identifiers or key usage, which strict verification demands."""

    def __init__(
        self, name: str, issuer: "Issued | None", *extensions: Any, key: Any = None, end: int = 2200
    ) -> None:
        self.key = key or ec.generate_private_key(ec.SECP256R1())
        self.name = x509.Name.from_rfc4514_string(f"CN={name}")
        signer, begin = issuer or self, datetime(2000, 1, 1, tzinfo=UTC)
        builder = x509.CertificateBuilder(
            signer.name, self.name, self.key.public_key(), 1, begin, begin.replace(year=end)
        )
        for extension in extensions:
            builder = builder.add_extension(extension, critical=False)
        self.pem = builder.sign(signer.key, hashes.SHA256()).public_bytes(PEM)

    def key_pem(self, encryption: Any = None) -> bytes:
        return self.key.private_bytes(PEM, PKCS8, encryption or serialization.NoEncryption())


ROOT, OTHER = Issued("root", None, CA), Issued("other", None, CA)
MIDDLE = Issued("middle", ROOT, CA)
LEAF = Issued("etcd", MIDDLE, NAMES)
SELF_SIGNED = Issued("etcd", None, NAMES)
FOR_CLIENTS = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.CLIENT_AUTH])


def trusts(client: ssl.SSLContext, chain: list[Issued], host: str, directory: Path) -> bool:
    served = directory / "served.pem"
    served.write_bytes(chain[0].key_pem() + b"".join(each.pem for each in chain))
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.set_ciphers("DEFAULT:@SECLEVEL=0")
    server.load_cert_chain(served)
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    ours = client.wrap_bio(down, up, server_hostname=host)
    for side in (ours, server.wrap_bio(up, down, server_side=True)):
        with suppress(ssl.SSLWantReadError):
            side.do_handshake()
    try:
        ours.do_handshake()
    except ssl.SSLCertVerificationError:
        return False
    return True


@pytest.mark.parametrize(
    ("anchor", "chain", "host", "trusted"),
    [
        pytest.param(ROOT, [LEAF, MIDDLE], "etcd", True, id="root"),
        pytest.param(ROOT, [LEAF, MIDDLE], "127.0.0.1", True, id="ip-address"),
        pytest.param(MIDDLE, [LEAF], "etcd", True, id="intermediate"),
        pytest.param(LEAF, [LEAF], "etcd", True, id="pinned-leaf"),
        pytest.param(SELF_SIGNED, [SELF_SIGNED], "etcd", True, id="self-signed"),
        pytest.param(ROOT, [LEAF], "etcd", False, id="missing-intermediate"),
        pytest.param(OTHER, [LEAF, MIDDLE], "etcd", False, id="other-root"),
        pytest.param(MIDDLE, [LEAF], "127.0.0.2", False, id="other-address"),
        pytest.param(ROOT, [Issued("etcd", ROOT)], "etcd", False, id="common-name-only"),
        pytest.param(ROOT, [Issued("etcd", ROOT, NAMES, end=2001)], "etcd", False, id="expired"),
        pytest.param(ROOT, [Issued("etcd", ROOT, NAMES, FOR_CLIENTS)], "etcd", False, id="usage"),
        pytest.param(MIDDLE, [Issued("x", LEAF, NAMES), LEAF], "etcd", False, id="issuer-not-a-ca"),
    ],
)
def test_certificates_are_judged_as_by_go(
    tmp_path: Path, anchor: Issued, chain: list[Issued], host: str, trusted: bool
) -> None:
    (tmp_path / "ca").write_bytes(anchor.pem)
    assert trusts(client_tls(tmp_path / "ca", None, None), chain, host, tmp_path) is trusted


def test_an_rsa_key_of_1024_bits_is_trusted_where_sha_1_stays_rejected(tmp_path: Path) -> None:
    (tmp_path / "ca").write_bytes(ROOT.pem)
    small = Issued("etcd", ROOT, NAMES, key=rsa.generate_private_key(65537, 1024))
    trusted = trusts(client_tls(tmp_path / "ca", None, None), [small], "etcd", tmp_path)
    assert trusted is (ssl.OPENSSL_VERSION_INFO >= (3,))


def test_the_roots_of_the_system_count_only_without_an_authority(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "system").write_bytes(ROOT.pem)
    (tmp_path / "ca").write_bytes(OTHER.pem)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "system"))
    for authority, trusted in ((None, True), (tmp_path / "ca", False)):
        client = client_tls(authority, None, None)
        assert trusts(client, [LEAF, MIDDLE], "etcd", tmp_path) is trusted


def test_an_encrypted_key_is_rejected_without_a_prompt(tmp_path: Path) -> None:
    (tmp_path / "crt").write_bytes(LEAF.pem)
    (tmp_path / "key").write_bytes(LEAF.key_pem(serialization.BestAvailableEncryption(b"secret")))
    with pytest.raises(InvalidAddress, match="the key is encrypted"):
        engine("https://etcd", certificate=tmp_path / "crt", key=tmp_path / "key")


@pytest.mark.anyio
async def test_rotated_files_are_used_for_the_next_connection(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def context_of(endpoint: Endpoint) -> Any:
        return endpoint.tls

    monkeypatch.setattr(addresses, "dial_tcp", context_of)
    authority = tmp_path / "ca"
    authority.write_bytes(OTHER.pem)
    (endpoint,) = parse_endpoints("https://etcd", authority=authority)
    dial: Any = ReloadingDial(authority, None, None)
    for contents, trusted in ((OTHER.pem, False), (MIDDLE.pem, True), (b"half writ", True)):
        authority.write_bytes(contents)
        assert trusts(await dial(endpoint), [LEAF], "etcd", tmp_path) is trusted
