"""CertificateSigningRequest controller: approves, signs and cleans up CSRs.

A kubelet's request is auto-approved if its author is authorized (``nodeclient``,
``selfnodeclient``); others need manual approval. An approved request is signed, or marked Failed,
by its signer's rules. Finished requests are deleted after an hour, pending ones after a day.
Source: pkg/controller/certificates.
"""

import base64
import math
from typing import Any

import orjson
from cryptography import x509
from cryptography.x509.oid import NameOID

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.controllers.certificates.signers import (
    KUBELET_CLIENT,
    SIGNERS,
    kubelet_client,
    refusal,
)
from kube_actors.controllers.config import Sign
from kube_actors.controllers.loop import (
    Controller,
    Delete,
    Effect,
    Patch,
    RequeueAfter,
    Review,
    Round,
    View,
    Watch,
    own_key,
    seconds,
    whole,
)

KIND, RESOURCE = "CertificateSigningRequest", "certificatesigningrequests"
VALID_S = 365 * 86_400.0
"""Default and maximum lifetime of a signed certificate: ``--cluster-signing-duration``."""
_SHORTEST_S = 600.0
_SETTLED_S, _PENDING_S = 3600.0, 86_400.0
_RETRY_S = 60.0
_AFTER_REVIEW = "Auto approving {}kubelet client certificate after SubjectAccessReview."


@frozen
class Requested:
    """The input for reconciling one CertificateSigningRequest (CSR).

    ``request`` is the CSR object. ``sign`` issues a certificate signed with the cluster's CA key;
    it is None if the cluster has no such key.
    """

    request: Object
    sign: Sign | None

    @property
    def conditions(self) -> dict[str, Object]:
        """The CSR's status conditions, keyed by type."""
        found = (self.request.get("status") or {}).get("conditions") or ()
        return {each["type"]: each for each in found}

    @property
    def certificate(self) -> bytes:
        """The certificate as PEM, empty until there is one."""
        return base64.b64decode((self.request.get("status") or {}).get("certificate") or "")

    def parsed(self) -> x509.CertificateSigningRequest:
        """Parse the PEM request in the CSR's spec; raises ValueError if it is malformed."""
        return x509.load_pem_x509_csr(base64.b64decode(self.request["spec"]["request"]))


def reconcile(state: Requested, round_: Round) -> tuple[Effect, ...]:
    """Approve, sign or delete a CSR, according to its state."""
    metadata, conditions = state.request["metadata"], state.conditions
    left_s = _ends_s(state) - round_.now_s
    if left_s <= 0:
        return (Delete(KIND, "", metadata["name"], metadata["uid"]),)
    waiting = (RequeueAfter(left_s),) if left_s < math.inf else ()
    if state.certificate or "Denied" in conditions or "Failed" in conditions:
        return waiting
    step = _signed if "Approved" in conditions else _approved
    return (*step(state, round_), *waiting)


def _ends_s(state: Requested) -> float:
    """Return when to delete a CSR; never while it is approved and waiting for its signer."""
    conditions, certificate = state.conditions, state.certificate
    if not conditions:
        return (seconds(state.request["metadata"]["creationTimestamp"]) or math.inf) + _PENDING_S
    settled = [conditions[each] for each in ("Denied", "Failed") if each in conditions]
    ends = [math.inf]
    if certificate:
        settled += [conditions[each] for each in ("Approved",) if each in conditions]
        ends.append(_expires_s(certificate))
    ends += [(seconds(each.get("lastUpdateTime")) or math.inf) + _SETTLED_S for each in settled]
    return min(ends)


def _expires_s(certificate: bytes) -> float:
    try:
        return x509.load_pem_x509_certificate(certificate).not_valid_after_utc.timestamp()
    except ValueError:
        return math.inf


def _approved(state: Requested, round_: Round) -> tuple[Effect, ...]:
    spec = state.request["spec"]
    if spec["signerName"] != KUBELET_CLIENT:
        return ()
    try:
        parsed = state.parsed()
    except ValueError:
        return ()
    if kubelet_client(parsed, spec["usages"]):
        return ()
    (name,) = parsed.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    own = (("selfnodeclient", "self "),) if name.value == spec.get("username") else ()
    for subresource, whose in (*own, ("nodeclient", "")):
        (allowed,) = round_.need(_review(spec, subresource))
        if allowed:
            text = _AFTER_REVIEW.format(whose)
            return (_add_condition(state, round_, "approval", "Approved", "AutoApproved", text),)
    # Retry, so that a role bound later takes effect without a change to the CSR.
    return (RequeueAfter(_RETRY_S),)


def _review(spec: Object, subresource: str) -> Review:
    attributes = {
        "group": "certificates.k8s.io",
        "resource": RESOURCE,
        "subresource": subresource,
        "verb": "create",
    }
    who = {"user": spec.get("username", ""), "groups": spec.get("groups") or []}
    also = {key: spec[key] for key in ("uid", "extra") if spec.get(key)}
    return Review(orjson.dumps({**who, **also, "resourceAttributes": attributes}))


def _signed(state: Requested, round_: Round) -> tuple[Effect, ...]:
    spec = state.request["spec"]
    signer, usages = spec["signerName"], spec["usages"]
    if state.sign is None or signer not in SIGNERS:
        return ()
    try:
        why = refusal(signer, state.parsed(), usages)
        if not why:
            requested_s = spec.get("expirationSeconds") or VALID_S
            valid_s = min(max(requested_s, _SHORTEST_S), VALID_S)
            request = base64.b64decode(spec["request"])
            pem = state.sign(request, usages, now_s=round_.now_s, valid_s=valid_s)
            status = {"certificate": base64.b64encode(pem).decode("ascii")}
            return (_patch(state, "status", status),)
    except ValueError as error:
        why = str(error)
    return (_add_condition(state, round_, "status", "Failed", "SignerValidationFailure", why),)


def _add_condition(
    state: Requested, round_: Round, subresource: str, type_: str, reason: str, message: str
) -> Effect:
    condition = {"type": type_, "status": "True", "reason": reason, "message": message}
    times = dict.fromkeys(("lastUpdateTime", "lastTransitionTime"), round_.timestamp)
    conditions = [*state.conditions.values(), {**condition, **times}]
    return _patch(state, subresource, {"conditions": conditions})


def _patch(state: Requested, subresource: str, status: dict[str, Any]) -> Effect:
    name = state.request["metadata"]["name"]
    return Patch(KIND, "", name, {"status": status}, subresource=subresource, gone_ok=True)


def certificate_requests(sign: Sign | None) -> Controller[Requested]:
    """Create the controller that approves, signs and cleans up CertificateSigningRequests.

    ``sign`` is the function that signs certificates, or None if the cluster has no signing key.
    """

    def gather(view: View, key: str) -> Requested | None:
        known = view.get(RESOURCE, "", key)
        request = known.object() if known is not None else {}
        return Requested(request, sign) if request.get("spec") else None

    return Controller(
        name="certificate-signing-request",
        account="certificate-controller",
        watches=(Watch(RESOURCE, whole, own_key, updated=True),),
        gather=gather,
        reconcile=reconcile,
        idle_without=RESOURCE,
    )
