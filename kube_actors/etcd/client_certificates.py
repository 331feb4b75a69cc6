"""Client certificate authorization for the etcd listener: a dedicated CA, or listed names.

A certificate from the cluster's own CA (a kubelet's, a user's) grants no access by itself.
"""

import ssl
from collections.abc import Iterable

from attrs import field, frozen
from cryptography import x509
from cryptography.x509.oid import NameOID

from kube_actors.net.grpc import Certificate, common_name


@frozen
class ClientCertificates:
    """A server TLS context that requires client certificates, and the rule for accepting them.

    All certificates issued by the CA with the common name ``issuer`` are accepted. Those of another
    trusted CA are accepted only if their common name is in ``subjects``.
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
        """Build the server's TLS context and its rule for client certificates from PEM files.

        Args:
            certificate_chain: The server's certificate chain.
            key: The server's private key.
            authority: The CA whose client certificates are all accepted.
            other_authority: A second CA, whose certificates are accepted only for ``subjects``.
            subjects: The common names accepted from ``other_authority``.

        Raises:
            OSError: A file cannot be loaded.
            ValueError: A CA certificate is malformed, or both CAs have the same common name.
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
                raise ValueError(f"{authority} and {other_authority} have the same name: {issuer}")
            context.load_verify_locations(other_authority)
        return cls(context, issuer, frozenset(subjects))

    def admits(self, certificate: Certificate) -> bool:
        """Check whether a client with this verified certificate is accepted."""
        if common_name(certificate, "issuer") == self.issuer:
            return True
        return common_name(certificate) in self.subjects


def _name_in(path: str) -> str:
    with open(path, "rb") as file:
        found = x509.load_pem_x509_certificate(file.read())
    names = found.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    return str(names[-1].value) if names else ""
