"""The cluster's PKI and secrets: CA, serving and admin certificates, token keys.

They are generated once and stored in the data directory, so a kubeconfig stays valid across
restarts. Without a data directory they last as long as the cluster.
"""

import errno
import hashlib
from pathlib import Path

import attrs
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from kube_actors._base.frozen import frozen
from kube_actors.apiserver.auth import (
    Entropy,
    KeyPair,
    create_authority,
    create_key,
    encode_key,
    issue_client,
    issue_server,
    load_key,
)
from kube_actors.serialization import (
    OutputError,
    decode_text,
    make_private_directory,
    write_private,
)

ADMIN_USER = "kubernetes-admin"
ADMIN_GROUP = "system:masters"
API_HOSTS = (
    "127.0.0.1",
    "localhost",
    "kubernetes",
    "kubernetes.default",
    "kubernetes.default.svc",
    "kubernetes.default.svc.cluster.local",
)
"""Names in every master's certificate; the last is the token issuer's."""


@frozen
class ClusterKeys:
    """A cluster's credentials. ``admin_token`` is a bearer token with the admin's rights."""

    authority: KeyPair
    server: KeyPair
    admin: KeyPair
    service_account_key_pem: bytes = attrs.field(repr=False)
    admin_token: str = attrs.field(repr=False)


def cluster_number(authority: KeyPair) -> int:
    """Return the cluster's unique id, derived from its CA's public key.

    It is the same in every process, across restarts, and after the CA certificate is renewed.
    """
    public = authority.certificate().public_key()
    encoded = public.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    return int.from_bytes(hashlib.sha256(encoded).digest()[:8]) >> 1


def make_keys(hosts: list[str], *, now_s: float, entropy: Entropy) -> ClusterKeys:
    """Make the keys of a new cluster; ``hosts`` are the names its serving certificate is for."""
    authority = create_authority("kube-actors-ca", now_s=now_s, entropy=entropy)
    return ClusterKeys(
        authority=authority,
        server=issue_server(authority, "kube-apiserver", hosts, now_s=now_s, entropy=entropy),
        admin=issue_client(authority, ADMIN_USER, [ADMIN_GROUP], now_s=now_s, entropy=entropy),
        service_account_key_pem=encode_key(create_key(entropy)),
        admin_token=entropy(24).hex(),
    )


def _pair(directory: Path, name: str) -> KeyPair:
    return KeyPair(
        (directory / f"{name}.crt").read_bytes(), (directory / f"{name}.key").read_bytes()
    )


class KeysUnreadable(OSError):
    """The stored keys are damaged; the message says what to do."""


def token_in(path: Path, data: bytes) -> str:
    """Parse a bearer token from ``data``, the content of the file at ``path``.

    Raises ValueError, naming the file, if it is empty or not ASCII.
    """
    token = decode_text(data, path).strip()
    if not token.isascii():
        raise ValueError(f"{path} must hold a token in ASCII")
    if not token:
        # Otherwise an empty bearer token would authenticate.
        raise ValueError(f"{path} is empty: it must hold a token")
    return token


def _load(directory: Path, hosts: list[str], *, now_s: float, entropy: Entropy) -> ClusterKeys:
    authority = _pair(directory, "ca")
    service_account_key_pem = (directory / "sa.key").read_bytes()
    load_key(service_account_key_pem)
    token = directory / "admin.token"
    return ClusterKeys(
        authority=authority,
        server=issue_server(authority, "kube-apiserver", hosts, now_s=now_s, entropy=entropy),
        admin=issue_client(authority, ADMIN_USER, [ADMIN_GROUP], now_s=now_s, entropy=entropy),
        service_account_key_pem=service_account_key_pem,
        admin_token=token_in(token, token.read_bytes()),
    )


def load_or_make(
    directory: Path, hosts: list[str], *, now_s: float, entropy: Entropy
) -> ClusterKeys:
    """Load the keys from ``directory``, or generate and store them.

    The file written last marks a complete set. The serving certificate is reissued each time,
    because its hosts may have changed. Raises KeysUnreadable if a stored key is damaged.
    """
    make_private_directory(directory)
    marker = directory / "admin.token"
    if marker.exists():
        try:
            return _load(directory, hosts, now_s=now_s, entropy=entropy)
        except (ValueError, OSError) as error:
            raise KeysUnreadable(
                f"the keys in {directory} cannot be read ({error}): restore them, or remove that "
                "directory to generate new ones, which invalidates old kubeconfigs and tokens"
            ) from error
    keys = make_keys(hosts, now_s=now_s, entropy=entropy)
    check_replaceable(directory, ("ca.crt", "ca.key", "sa.key"), keys.authority)
    write_private(directory / "ca.crt", keys.authority.certificate_pem)
    write_private(directory / "ca.key", keys.authority.key_pem)
    write_private(directory / "sa.key", keys.service_account_key_pem)
    write_private(marker, keys.admin_token.encode())
    return keys


def keys_for(
    data_dir: Path | None, addresses: tuple[str, ...], *, now_s: float, entropy: Entropy
) -> ClusterKeys:
    """Return the keys of a cluster that serves at ``addresses``, kept in ``data_dir`` or in memory.

    Raises KeysUnreadable.
    """
    hosts = list(dict.fromkeys([*addresses, *API_HOSTS]))
    if data_dir is not None:
        return load_or_make(data_dir / "pki", hosts, now_s=now_s, entropy=entropy)
    return make_keys(hosts, now_s=now_s, entropy=entropy)


def is_own_certificate(pem: bytes) -> bool:
    """Check by its issuer's name whether this package made a certificate. It proves no trust."""
    try:
        return "CN=kube-actors-" in KeyPair(pem, b"").certificate().issuer.rfc4514_string()
    except ValueError:
        return False


def check_replaceable(directory: Path, names: tuple[str, ...], authority: KeyPair) -> None:
    """Raise OutputError unless a set of keys is absent, or an earlier start wrote it.

    The first of ``names`` that exists decides, so certificates come before their keys. The file
    ``block`` marks a directory of ``pki init``, whose authority other processes rely on.
    """
    path = next((directory / name for name in names if (directory / name).exists()), None)
    if path is None or (pem := path.read_bytes()) == authority.certificate_pem:
        return
    if not is_own_certificate(pem) or (directory / "block").exists():
        problem = "it belongs to another PKI; move it, or choose another directory"
        raise OutputError(errno.EEXIST, problem, str(path))
