"""Validation rules of the built-in CSR signers: allowed subjects, SANs and key usages.

A rule is pure and returns the reason for rejection, or "". ``kubernetes.io/legacy-unknown`` has no
rule: the v1 API cannot request it. Source: the reference page "Certificates and Certificate Signing
Requests", "Kubernetes signers".
"""

from collections.abc import Callable, Mapping, Sequence

from cryptography import x509
from cryptography.x509.oid import NameOID

KUBELET_CLIENT = "kubernetes.io/kube-apiserver-client-kubelet"
_NODE, _NODES = "system:node:", ["system:nodes"]
_ANY_CLIENT = frozenset(("client auth", "digital signature", "key encipherment"))
_KINDS = (
    (x509.DNSName, "DNS"),
    (x509.RFC822Name, "Email"),
    (x509.IPAddress, "IP"),
    (x509.UniformResourceIdentifier, "URI"),
)
Rule = Callable[[x509.CertificateSigningRequest, Sequence[str]], str]


def refusal(signer: str, request: x509.CertificateSigningRequest, usages: Sequence[str]) -> str:
    """Return why the built-in ``signer`` rejects a request, or "" if it accepts it."""
    names = _values(request, NameOID.COMMON_NAME)
    if set(names) & set(_hosts(request).get("DNS", ())):
        # Such a certificate would grant the access that the cluster's own processes have.
        return "DNS subjectAltNames must not hold the subject common name"
    return SIGNERS[signer](request, usages)


def kubelet_client(request: x509.CertificateSigningRequest, usages: Sequence[str]) -> str:
    """Validate a kubelet's client certificate request; return why it is rejected, or "".

    The request must have no subject alternative names.
    """
    if _values(request, NameOID.ORGANIZATION_NAME) != _NODES:
        return "subject organization is not system:nodes"
    for kind in _hosts(request):
        return f"{kind} subjectAltNames are not allowed"
    return _of_node(request) or _used("client auth", usages)


def _kubelet_serving(request: x509.CertificateSigningRequest, usages: Sequence[str]) -> str:
    if _values(request, NameOID.ORGANIZATION_NAME) != _NODES:
        return "subject organization is not system:nodes"
    hosts = _hosts(request)
    if "DNS" not in hosts and "IP" not in hosts:
        return "DNS or IP subjectAltName is required"
    for kind in ("Email", "URI"):
        if kind in hosts:
            return f"{kind} subjectAltNames are not allowed"
    return _used("server auth", usages) or _of_node(request)


def _client(_request: x509.CertificateSigningRequest, usages: Sequence[str]) -> str:
    for usage in usages:
        if usage not in _ANY_CLIENT:
            return f"invalid usage for client certificate: {usage}"
    missing = "missing required usage for client certificate: client auth"
    return "" if "client auth" in usages else missing


SIGNERS: Mapping[str, Rule] = {
    "kubernetes.io/kube-apiserver-client": _client,
    KUBELET_CLIENT: kubelet_client,
    "kubernetes.io/kubelet-serving": _kubelet_serving,
}


def _of_node(request: x509.CertificateSigningRequest) -> str:
    names = _values(request, NameOID.COMMON_NAME)
    good = len(names) == 1 and names[0].startswith(_NODE)
    return "" if good else f"subject common name does not begin with {_NODE}"


def _used(purpose: str, usages: Sequence[str]) -> str:
    # "key encipherment" is optional because it applies only to RSA keys.
    wanted = [purpose, "digital signature", "key encipherment"]
    if set(usages) in (set(wanted), set(wanted[:2])):
        return ""
    return f"usages did not match [{' '.join(sorted(wanted))}]"


def _values(request: x509.CertificateSigningRequest, attribute: x509.ObjectIdentifier) -> list[str]:
    return [str(one.value) for one in request.subject.get_attributes_for_oid(attribute)]


def _hosts(request: x509.CertificateSigningRequest) -> dict[str, list[str]]:
    """Return the request's subject alternative names by type, omitting empty types."""
    try:
        found = request.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return {}
    kinds = ((kind, found.get_values_for_type(type_)) for type_, kind in _KINDS)
    return {kind: [str(value) for value in values] for kind, values in kinds if values}
