"""Client certificate authorization for the etcd listener: a dedicated CA, or listed names.

A certificate from the cluster's own CA (a kubelet's, a user's) grants no access by itself.
"""

import ssl
from collections.abc import Iterable

from attrs import field, frozen
from cryptography import x509
from cryptography.x509.oid import NameOID

from kube_actors.grpc import Certificate, common_name


@frozen
class ClientCertificates:
    """A server's TLS that insists on a certificate, and what it must be besides valid.

    ``issuer`` is the common name of the authority all of whose clients are let in; ``subjects``
    are the common names that another one may vouch for.
    """

    context: ssl.SSLContext = field(repr=False)
    issuer: str
    subjects: frozenset[str] = frozenset()

    @classmethod
    def of_files(
        cls,
        certificate_chain: str,
        key: str,
        authority: str,
        other_authority: str | None = None,
        subjects: Iterable[str] = (),
    ) -> "ClientCertificates":
        """Read PEM files: the server's own pair, the authority of its clients, and another one of
        whose certificates those of ``subjects`` are let in. Raises OSError or ValueError.
        """
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        # The server's order decides. gRPC clients offer only h2; curl and others that offer both
        # want the JSON gateway, which is served over HTTP/1.1.
        context.set_alpn_protocols(["http/1.1", "h2"])
        context.load_cert_chain(certificate_chain, key)
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_verify_locations(authority)
        issuer = _name_in(authority)
        if other_authority is not None:
            if _name_in(other_authority) == issuer:
                raise ValueError(f"{authority} and {other_authority} have one name: {issuer}")
            context.load_verify_locations(other_authority)
        return cls(context, issuer, frozenset(subjects))

    def admits(self, certificate: Certificate) -> bool:
        """Say whether the bearer of a valid certificate is let in."""
        if common_name(certificate, "issuer") == self.issuer:
            return True
        return common_name(certificate) in self.subjects


def _name_in(path: str) -> str:
    with open(path, "rb") as file:
        found = x509.load_pem_x509_certificate(file.read())
    names = found.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    return str(names[-1].value) if names else ""
