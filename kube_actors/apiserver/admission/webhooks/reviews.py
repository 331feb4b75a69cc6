"""Build AdmissionReview requests and verify the webhooks' responses.

Rules and messages are those of kube-apiserver's ``admission/plugin/webhook/request``.
"""

import base64
from collections.abc import Mapping, Sequence
from typing import Any

import orjson
from attrs import evolve, field

from kube_actors._base.frozen import frozen
from kube_actors.api import Kind, Object, errors, quote
from kube_actors.api.manifest import MalformedManifest, decode_json_body
from kube_actors.api.schema import validate_definition
from kube_actors.apiserver.admission.expressions import review_of
from kube_actors.apiserver.admission.matching import AdmissionRequest
from kube_actors.apiserver.admission.webhooks.registered import Webhook

GROUP = "admission.k8s.io"
JSON_PATCH = "JSONPatch"
_KNOWN = ("v1", "v1beta1")
_STATUS = "io.k8s.apimachinery.pkg.apis.meta.v1.Status"
_GO_TYPES = {str: "string", bool: "bool", list: "array", dict: "object", int: "number"}


class InvalidWebhookResponse(Exception):
    """A webhook's response is invalid.

    The client sees the message after the prefix ``failed calling webhook "…": ``.
    """


@frozen
class Review:
    """An encoded AdmissionReview request."""

    version: str
    uid: str
    text: bytes = field(repr=False)


@frozen
class AdmissionResponse:
    """An admission webhook's response: whether it allows the request, and any patch or warnings.

    ``patch`` is an encoded JSON Patch, or empty.
    """

    allowed: bool
    status: Mapping[str, Any] = field(factory=dict)
    patch: bytes = field(default=b"", repr=False)
    patch_type: str = ""
    annotations: Mapping[str, str] = field(factory=dict)
    warnings: Sequence[str] = ()

    def refusal(self, webhook: str) -> errors.StatusError:
        """Return the error for the client, with the webhook's message and status code."""
        status, message = self.status, f"admission webhook {quote(webhook)} denied the request"
        explanation = status.get("message") or status.get("reason")
        code = status.get("code") or 0
        return errors.StatusError(
            # Replace a code that is not a valid HTTP error status.
            code if 400 <= code <= 999 else 400,
            status.get("reason") or "",
            f"{message}: {explanation}" if explanation else f"{message} without explanation",
            status.get("details"),
        )


def review(webhook: Webhook, request: AdmissionRequest, matched: Kind, uid: str) -> Review:
    """Build the AdmissionReview for ``request``, whose objects are at the ``matched`` version.

    Raises ``InvalidWebhookResponse`` if the webhook accepts none of our AdmissionReview versions.
    """
    version = next((each for each in webhook.versions if each in _KNOWN), None)
    if version is None:
        text = "webhook does not accept known AdmissionReview versions (v1, v1beta1)"
        raise InvalidWebhookResponse(f"could not create admission objects: {text}")
    review_request = {"uid": uid, "options": None, **review_of(request, matched)}
    review_request |= {"object": request.obj, "oldObject": request.old}
    body = {
        "kind": "AdmissionReview",
        "apiVersion": f"{GROUP}/{version}",
        "request": review_request,
    }
    return Review(version, uid, orjson.dumps(body))


def parse_review_response(sent_review: Review, text: bytes, *, mutating: bool) -> AdmissionResponse:
    """Parse and verify the response to a review; raises ``InvalidWebhookResponse``."""
    try:
        answer = decode_json_body(text, find_duplicates=False).value
    except (MalformedManifest, errors.StatusError) as error:
        raise _undecodable(str(error)) from None
    answer = {} if answer is None else answer
    if not isinstance(answer, dict):
        raise _undecodable(f"couldn't get version/kind; json parse error: {_mismatch(answer)}")
    response = _field(answer, "", "response", dict)
    if response is None:
        raise _invalid("webhook response was absent")
    verdict = _verdict(response)
    if sent_review.version == "v1beta1":
        # v1beta1 is lenient: uid and kind are not checked, and the patch type is always JSONPatch.
        patch = verdict.patch if mutating else b""
        return evolve(verdict, patch=patch, patch_type=JSON_PATCH)
    given = response.get("uid") or ""
    if given != sent_review.uid:
        raise _invalid(f"expected response.uid={quote(sent_review.uid)}, got {quote(given)}")
    wanted = f"{GROUP}/v1, Kind=AdmissionReview"
    found = f"{answer.get('apiVersion') or '/'}, Kind={answer.get('kind') or ''}"
    if found != wanted:
        raise _invalid(f"expected webhook response of {wanted}, got {found}")
    _check_patch(verdict, response.get("patchType"), mutating=mutating)
    return verdict


def _check_patch(verdict: AdmissionResponse, patch_type: str | None, *, mutating: bool) -> None:
    if not mutating:
        if verdict.patch:
            raise _invalid("validating webhook may not return response.patch")
        if patch_type is not None:
            raise _invalid("validating webhook may not return response.patchType")
    elif verdict.patch and patch_type is None:
        raise _invalid("webhook returned response.patch but not response.patchType")
    elif not verdict.patch and patch_type is not None:
        raise _invalid("webhook returned response.patchType but not response.patch")
    elif patch_type == "":
        raise _invalid('webhook returned invalid response.patchType of ""')


def _verdict(response: Object) -> AdmissionResponse:
    status = _field(response, "response", "status", dict) or {}
    if status:
        checked = validate_definition(_STATUS, status, strict="Ignore")
        if checked.errors:
            raise _undecodable(checked.errors[0])
        status = checked.obj
    _field(response, "response", "uid", str)
    annotations = _field(response, "response", "auditAnnotations", dict) or {}
    for key in annotations:
        _field(annotations, "response.auditAnnotations", key, str)
    warnings = [each for each in _field(response, "response", "warnings", list) or () if each]
    for warning in warnings:
        if not isinstance(warning, str):
            raise _undecodable(_mismatch(warning, "response.warnings", str))
    try:
        lines = (_field(response, "response", "patch", str) or "").replace("\r", "").split("\n")
        patch = base64.b64decode("".join(lines), validate=True)
    except ValueError:
        raise _undecodable("illegal base64 data in response.patch") from None
    return AdmissionResponse(
        allowed=_field(response, "response", "allowed", bool) or False,
        status=status,
        patch=patch,
        patch_type=_field(response, "response", "patchType", str) or "",
        annotations={key: value or "" for key, value in annotations.items()},
        warnings=warnings,
    )


def _field(obj: Mapping[str, Any], path: str, name: str, wanted: type) -> Any:
    """Return a field's value, raising if it is neither null, absent nor of type ``wanted``."""
    value = obj.get(name)
    if value is not None and type(value) is not wanted:
        raise _undecodable(_mismatch(value, f"{path}.{name}".lstrip("."), wanted))
    return value


def _mismatch(value: Any, path: str = "", wanted: type = dict) -> str:
    given = _GO_TYPES.get(type(value), "number")
    where = f" field AdmissionReview.{path}" if path else " value"
    return f"json: cannot unmarshal {given} into Go{where} of type {_GO_TYPES[wanted]}"


def _undecodable(text: str) -> InvalidWebhookResponse:
    return InvalidWebhookResponse(f"failed to call webhook: {text}")


def _invalid(text: str) -> InvalidWebhookResponse:
    return InvalidWebhookResponse(f"received invalid webhook response: {text}")
