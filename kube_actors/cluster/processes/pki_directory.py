"""PKI directory of a multi-process cluster: CA, certificates and shared secrets.

``create`` initialises it; ``issue`` adds a certificate per process. A master needs ``ca.crt``, its
``NAME.crt`` and ``NAME.key``, ``sa.key``, ``admin.*`` and ``block``; a node only ``ca.crt``, its
key pair, ``NAME.number`` and ``block``. etcd clients have a separate CA, of which a master needs
``etcd-ca.crt``. ``ca.key`` and ``etcd-ca.key`` need not be distributed, but without ``ca.key`` a
master signs no certificate signing requests. Files are owner-only and are never overwritten.
"""

import logging
import re
from datetime import datetime
from pathlib import Path

from cryptography import x509

from kube_actors._base.frozen import frozen
from kube_actors.actor import Tls, mutual_tls
from kube_actors.apiserver.auth import (
    YEAR_S,
    Entropy,
    KeyPair,
    create_authority,
    create_key,
    encode_key,
    issue_client,
    issue_process,
    load_key,
)
from kube_actors.cluster.formats import format_problem
from kube_actors.cluster.keys import ADMIN_GROUP, ADMIN_USER, API_HOSTS, ClusterKeys, token_in
from kube_actors.serialization import (
    EMPTY_FILE,
    expand_home,
    make_private_directory,
    output_directory,
    write_output,
)

logger = logging.getLogger(__name__)

ETCD_AUTHORITY = "etcd-ca"
MASTER_HOST = "kubernetes.default.svc"
"""Only a master's certificate has this name."""
RESERVED = ("ca", ETCD_AUTHORITY, "sa", "admin", *(host for host in API_HOSTS if "." not in host))
_NAME = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")
_CLIENT_NAME = re.compile(r"[A-Za-z0-9][-_.@A-Za-z0-9]{0,62}")


class PkiError(OSError):
    """The directory cannot be used as asked; the message says why and what to do."""


@frozen
class IssuedCertificate:
    """A description of one issued certificate, for display."""

    name: str
    hosts: tuple[str, ...]
    expires: datetime
    authority: bool = False


@frozen
class PkiDirectory:
    """A directory with the CAs, certificates and shared secrets of a multi-process cluster.

    Its methods raise PkiError.
    """

    path: Path

    @classmethod
    def create(cls, path: Path, *, block: int, now_s: float, entropy: Entropy) -> "PkiDirectory":
        """Create a PKI directory with a new CA, token signing key and administrator credentials.

        ``block`` is the loopback block of the cluster's addresses (127.BLOCK.0.0/16).
        """
        path = expand_home(path)
        if path.exists() and (not path.is_dir() or any(path.iterdir())):
            raise PkiError(f"{path} is not empty: nothing is overwritten, choose another path")
        authority = create_authority("kube-actors-ca", now_s=now_s, entropy=entropy)
        admin = issue_client(authority, ADMIN_USER, [ADMIN_GROUP], now_s=now_s, entropy=entropy)
        try:
            # The authority last: a directory without it is no cluster's.
            with output_directory(path, private=True, last="ca.crt") as staged:
                directory = cls(staged)
                directory._keep("block", f"{block}\n".encode())
                directory._keep("sa.key", encode_key(create_key(entropy)))
                directory._keep("admin.token", entropy(24).hex().encode())
                directory._keep_pair("admin", admin)
                directory._make_etcd_authority(now_s, entropy)
                directory._keep_pair("ca", authority)
            # One that was there, empty, may have been made for everybody.
            path.chmod(0o700)
        except OSError as error:
            raise PkiError(f"cannot write {path}: {error.strerror}") from error
        return cls(path)

    def issue(
        self,
        name: str,
        hosts: tuple[str, ...] = (),
        *,
        now_s: float,
        entropy: Entropy,
        valid_s: float = YEAR_S,
        node: bool = False,
    ) -> IssuedCertificate:
        """Issue the certificate of the process ``name``, reachable at ``hosts``.

        A ``node`` certificate cannot be used to impersonate the API server. The name "admin" renews
        the administrator's certificate, once that and its key have been removed.
        """
        if name == "admin" and not (hosts or node or (self.path / "admin.crt").exists()):
            pair = issue_client(
                self._pair("ca"),
                ADMIN_USER,
                [ADMIN_GROUP],
                now_s=now_s,
                entropy=entropy,
                valid_s=valid_s,
            )
            self._keep_pair(name, pair)
            return _issued(name, pair.certificate())
        if not _NAME.fullmatch(name) or name in RESERVED:
            raise PkiError(
                f"{name!r} cannot name a process: use lower-case letters, digits and dashes, and "
                f"none of {', '.join(RESERVED)}"
            )
        certificate, key = self.path / f"{name}.crt", self.path / f"{name}.key"
        if certificate.exists():
            raise PkiError(f"{certificate} already exists: remove it and its key to reissue it")
        if key.exists():
            raise PkiError(f"{key} already exists: move it away, or choose another name")
        authority = self._pair("ca")
        pair = issue_process(
            authority,
            name,
            hosts if node else (*hosts, *API_HOSTS),
            now_s=now_s,
            entropy=entropy,
            valid_s=valid_s,
        )
        if not (self.path / f"{name}.number").exists():
            self._keep(f"{name}.number", f"{self._next_number()}\n".encode())
        self._keep_pair(name, pair)
        return _issued(name, pair.certificate())

    def issue_etcd_client(
        self, name: str, *, now_s: float, entropy: Entropy, valid_s: float = YEAR_S
    ) -> IssuedCertificate:
        """Issue ``etcd-NAME.crt`` and its key, which are valid only for the etcd endpoints.

        etcd's Auth API sees the holder as user ``name``. The CA is created if it is missing.
        """
        if not _CLIENT_NAME.fullmatch(name) or f"etcd-{name}" == ETCD_AUTHORITY:
            raise PkiError(
                f"{name!r} cannot name a client: use letters, digits and -_.@, and not 'ca'"
            )
        if not self.etcd_authority.exists():
            make_private_directory(self.path)
            self._make_etcd_authority(now_s, entropy)
        authority = self._pair(ETCD_AUTHORITY)
        pair = issue_client(authority, name, now_s=now_s, entropy=entropy, valid_s=valid_s)
        self._keep_pair(f"etcd-{name}", pair)
        return _issued(f"etcd-{name}", pair.certificate())

    @property
    def etcd_authority(self) -> Path:
        """The path of the CA certificate for etcd clients."""
        return self.path / f"{ETCD_AUTHORITY}.crt"

    def _make_etcd_authority(self, now_s: float, entropy: Entropy) -> None:
        name = "kube-actors-etcd-clients"
        self._keep_pair(ETCD_AUTHORITY, create_authority(name, now_s=now_s, entropy=entropy))

    def show(self) -> list[IssuedCertificate]:
        """Describe every certificate, the authority first."""
        found = [
            _issued(path.stem, self._certificate(path)) for path in sorted(self.path.glob("*.crt"))
        ]
        if not found:
            raise PkiError(f"no certificates in {self.path}: make them with `pki init`")
        return sorted(found, key=lambda each: (not each.authority, each.name))

    # What processes read.

    def tls(self, name: str) -> Tls:
        """Return the mutual TLS contexts with which the process ``name`` talks to its peers."""
        certificate, key = self.path / f"{name}.crt", self.path / f"{name}.key"
        for path in (self.path / "ca.crt", certificate, key):
            if not path.exists():
                raise PkiError(f"no {path}: issue it with `kube-actors pki issue`")
            self._read(path.name)
        if key.stat().st_mode & 0o077:
            logger.warning("%s may be read by others: chmod 600 %s", key, key)
        if name not in self.hosts(name):
            raise PkiError(
                f"{certificate} is for {', '.join(self.hosts(name)) or 'nobody'}, not for {name}: "
                "the others would refuse it; issue one with `kube-actors pki issue`"
            )
        try:
            return mutual_tls(str(self.path / "ca.crt"), str(certificate), str(key))
        except OSError as error:
            raise PkiError(
                f"{certificate} and {key} cannot be used ({error}): one of them is damaged or they "
                "are not a pair; remove both and issue them anew with `kube-actors pki issue`"
            ) from error

    def keys(self, name: str) -> ClusterKeys:
        """Return the keys of master ``name``, including the CA's private key if it is present."""
        if MASTER_HOST not in self.hosts(name):
            raise PkiError(
                f"{self.path / name}.crt is a node's and cannot serve the API: remove it and its "
                f"key, then `kube-actors pki issue {self.path} {name}` without --node"
            )
        try:
            sa_key, public = self._read("sa.key"), KeyPair(self._read("ca.crt"), b"")
            load_key(sa_key)
            return ClusterKeys(
                authority=self._pair("ca") if (self.path / "ca.key").exists() else public,
                server=self._pair(name),
                admin=self._pair("admin"),
                service_account_key_pem=sa_key,
                admin_token=token_in(self.path / "admin.token", self._read("admin.token")),
            )
        except ValueError as error:
            raise PkiError(f"a key in {self.path} is damaged ({error})") from error

    def hosts(self, name: str) -> tuple[str, ...]:
        """Return the subject alternative names in the certificate of ``name``."""
        return _issued(name, self._certificate(self.path / f"{name}.crt")).hosts

    def block(self) -> int:
        """Return the N of 127.N.0.0/16, the loopback range that the cluster's processes share."""
        return self._number("block")

    def number(self, name: str) -> int:
        """Return the unique number that the process ``name`` was assigned with its certificate.

        A node's IP address and pod CIDR are derived from it.
        """
        return self._number(f"{name}.number")

    # Files.

    def _number(self, file: str) -> int:
        try:
            return int(self._read(file))
        except ValueError as error:
            raise PkiError(f"{self.path / file} does not hold a number") from error

    def _next_number(self) -> int:
        taken = [self._number(path.name) for path in self.path.glob("*.number")]
        return max(taken, default=0) + 1

    def _pair(self, name: str) -> KeyPair:
        return KeyPair(self._read(f"{name}.crt"), self._read(f"{name}.key"))

    def _certificate(self, path: Path) -> x509.Certificate:
        try:
            return x509.load_pem_x509_certificate(self._read(path.name))
        except ValueError as error:
            raise PkiError(f"{path} is not a valid certificate ({error})") from error

    def _check_format(self) -> None:
        if problem := format_problem(self.path):
            raise PkiError(problem)

    def _read(self, file: str) -> bytes:
        self._check_format()
        try:
            return (self.path / file).read_bytes()
        except OSError as error:
            mend = (
                "make the directory with `kube-actors pki init`, or copy the file from where it "
                "was made"
            )
            if isinstance(error, PermissionError):
                mend = "run as its owner, or make the user of this process its owner"
            raise PkiError(f"cannot read {self.path / file} ({error.strerror}): {mend}") from error

    def _keep_pair(self, name: str, pair: KeyPair) -> None:
        self._keep(f"{name}.key", pair.key_pem)
        try:
            self._keep(f"{name}.crt", pair.certificate_pem)
        except BaseException:
            (self.path / f"{name}.key").unlink()  # Alone, it would block the next attempt.
            raise

    def _keep(self, file: str, data: bytes) -> None:
        self._check_format()
        path = self.path / file
        try:
            write_output(path, data, EMPTY_FILE, private=True)
        except FileExistsError:
            raise PkiError(f"{path} already exists: nothing is overwritten") from None
        except OSError as error:
            raise PkiError(f"cannot write {path}: {error.strerror}") from error


def _issued(name: str, certificate: x509.Certificate) -> IssuedCertificate:
    hosts: tuple[str, ...] = ()
    authority = False
    for extension in certificate.extensions:
        if isinstance(extension.value, x509.SubjectAlternativeName):
            hosts = tuple(str(each.value) for each in extension.value)
        elif isinstance(extension.value, x509.BasicConstraints):
            authority = extension.value.ca
    return IssuedCertificate(name, hosts, certificate.not_valid_after_utc, authority)
