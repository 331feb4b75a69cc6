"""Certificate admission: records the requester of a CSR, and checks approval and signing.

Write access to a CSR grants no rights over its signer. Those need ``approve``, ``sign`` or
``attest`` on the resource ``signers``, by name or for a whole domain. Source: the reference page
"Certificates and Certificate Signing Requests".
"""

import base64
import binascii
from collections.abc import Callable
from datetime import datetime

from cryptography import x509
from cryptography.x509.oid import NameOID

from kube_actors.api import Cause, Kind, Object, errors
from kube_actors.apiserver.admission.attributes import Admission

POD_CERTIFICATES = "podcertificaterequests.certificates.k8s.io"
_CLOCK_SKEW_S = 300
_REQUESTS = ("certificates.k8s.io", "certificatesigningrequests")
_CLIENT_SIGNER = "kubernetes.io/kube-apiserver-client"
_ALMIGHTY = "system:masters"
_VERBS = {"approval": "approve", "status": "sign"}
_SIGNED = ("certificate", "conditions")


def admit(admission: Admission, obj: Object) -> None:
    """Record the authenticated user as the requester in a CertificateSigningRequest's spec.

    Whatever the client put into those fields is overwritten. Raises ``StatusError`` 403 for a
    client certificate in the group ``system:masters``.
    """
    spec, user = obj.get("spec"), admission.user
    if not isinstance(spec, dict):
        return
    for field in ("uid", "extra"):
        spec.pop(field, None)
    spec["username"], spec["groups"] = user.name, list(user.groups)
    if user.uid:
        spec["uid"] = user.uid
    if user.extra:
        spec["extra"] = {key: list(values) for key, values in user.extra}
    if spec.get("signerName") == _CLIENT_SIGNER and _ALMIGHTY in _organizations(admission, obj):
        detail = f"use of {_CLIENT_SIGNER} signer with {_ALMIGHTY} group is not allowed"
        raise admission.forbidden(obj, detail)


def _organizations(admission: Admission, obj: Object) -> list[str]:
    try:
        subject = requested_subject(obj)
    except ValueError as error:
        detail = f"failed to parse CSR: {error}"
        raise admission.forbidden(obj, detail) from None
    return [str(one.value) for one in subject.get_attributes_for_oid(NameOID.ORGANIZATION_NAME)]


def requested_subject(obj: Object) -> x509.Name:
    """Return the subject of a CSR; raises ValueError if the CSR cannot be parsed."""
    try:
        pem = base64.b64decode((obj.get("spec") or {}).get("request") or "")
    except binascii.Error as error:
        raise ValueError(str(error)) from None
    return x509.load_pem_x509_csr(pem).subject


def restrict_signing(
    allows: Callable[[str, str], bool], kind: Kind, subresource: str, new: Object, old: Object
) -> None:
    """Raise ``StatusError`` 403 if the caller may not approve or sign for the CSR's signer.

    ``allows`` checks whether the caller may ``approve`` or ``sign`` for a signer name.
    """
    verb = _VERBS.get(subresource)
    if verb is None or (kind.group, kind.plural) != _REQUESTS:
        return
    before, after = old.get("status") or {}, new.get("status") or {}
    if verb == "sign" and all(before.get(each) == after.get(each) for each in _SIGNED):
        return
    signer = str(old["spec"]["signerName"])
    if not _may(allows, verb, signer):
        detail = f'user not permitted to {verb} requests with signerName "{signer}"'
        raise errors.forbidden(kind, old["metadata"]["name"], detail)


def restrict_issuing(
    allows: Callable[[str, str], bool],
    user: str,
    kind: Kind,
    new: Object,
    old: Object,
    now_s: float,
) -> None:
    """Raise ``StatusError`` 422 unless a PodCertificateRequest's new status is its signer's.

    A certificate must also have become valid at about ``now_s``, a Unix time.
    """
    status, signer = new["status"], old["spec"]["signerName"]
    if status == old["status"]:
        return
    begin = status.get("notBefore")
    if begin and abs(datetime.fromisoformat(begin).timestamp() - now_s) >= _CLOCK_SKEW_S:
        detail = "must be set to within 5 minutes of kube-apiserver's current time"
        cause = Cause.invalid("status.notBefore", begin, detail)
    elif not _may(allows, "sign", signer):
        detail = f'User "{user}" is not permitted to "sign" for signer "{signer}"'
        cause = Cause.forbidden("spec.signerName", detail)
    else:
        return
    raise errors.invalid(kind, old["metadata"]["name"], [cause])


def restrict_attesting(
    allows: Callable[[str, str], bool], kind: Kind, new: Object, old: Object | None
) -> None:
    """Raise ``StatusError`` 403 if the caller may not attest for a trust bundle's signer."""
    signer = (new.get("spec") or {}).get("signerName")
    if not signer or (old is not None and _attested(old) == _attested(new)):
        return
    if not _may(allows, "attest", signer):
        detail = f'user not permitted to attest for signerName "{signer}"'
        raise errors.forbidden(kind, errors.name_of(new), detail)


def _attested(bundle: Object) -> tuple[object, ...]:
    """Return the fields of a trust bundle whose change needs the ``attest`` permission.

    Owners and finalizers are left out, so that the garbage collector can change them.
    """
    metadata = bundle["metadata"]
    return bundle["spec"], metadata.get("labels"), metadata.get("annotations")


def _may(allows: Callable[[str, str], bool], verb: str, signer: str) -> bool:
    return allows(verb, signer) or allows(verb, signer.partition("/")[0] + "/*")
