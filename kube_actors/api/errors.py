"""API errors: Kubernetes' ``Status`` raised as an exception, and a constructor for each reason.

Every constructor produces the code, reason, message and details that kube-apiserver produces for
the same failure (apimachinery's ``api/errors`` and ``util/validation/field``), because clients
switch on them and people read them. A ``kind`` argument is anything with ``group``, ``plural`` and
``kind``. This module only formats errors; it does not detect them.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Protocol

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api.causes import Cause, aggregate, quote

MODIFIED = (
    "the object has been modified; please apply your changes to the latest version and try again"
)
CAUSES_MAX = 100
# Kubernetes' strict decoder reports at most this many duplicate and unknown fields.
STRICT_ERRORS_MAX = 100


class Named(Protocol):
    """The names of a kind that error messages need; ``kinds.Kind`` implements it."""

    @property
    def group(self) -> str:
        """The API group, "" for core."""

    @property
    def plural(self) -> str:
        """The resource's plural name as used in URL paths, such as ``pods``."""

    @property
    def kind(self) -> str:
        """The kind name, such as ``Pod``; only 422 Invalid errors use it."""


@frozen
class Resource:
    """Names a resource in an API error message when the caller has no full ``Kind`` object."""

    group: str
    plural: str
    kind: str = ""


@frozen(slots=False)
class StatusError(Exception):
    """A failed API request: Kubernetes' ``Status`` as an exception.

    Attributes:
        code: The HTTP status code.
        reason: The machine-readable reason, such as ``NotFound``.
        message: The human-readable description.
        details: The Status' ``details`` object, or None.
        token: The continue token with which an expired list can still be resumed.
    """

    code: int
    reason: str
    message: str
    details: Mapping[str, Any] | None = None
    token: str = attrs.field(default="", repr=False)

    def __str__(self) -> str:
        return self.message

    def __reduce__(self) -> tuple[Any, ...]:
        # By default, unpickling an exception assigns its attributes, which a frozen class forbids.
        return _unpickle, (type(self), self.args, vars(self))

    def status(self) -> dict[str, Any]:
        """Return the ``Status`` body."""
        metadata = {"continue": self.token} if self.token else {}
        body: dict[str, Any] = {"kind": "Status", "apiVersion": "v1", "metadata": metadata}
        body["status"] = "Failure"
        if self.message:
            body["message"] = self.message
        if self.reason:
            body["reason"] = self.reason
        if self.details is not None:
            body["details"] = dict(self.details)
        body["code"] = self.code
        return body

    @property
    def retry_after_s(self) -> int:
        """Seconds that the server asks the client to wait before retrying, or 0."""
        return int((self.details or {}).get("retryAfterSeconds", 0))

    @property
    def causes(self) -> list[Cause]:
        """The field errors of an Invalid error, in the server's order."""
        found = (self.details or {}).get("causes") or ()
        return [
            Cause(each.get("reason", ""), each.get("field", ""), each.get("message", ""))
            for each in found
        ]


def _unpickle(kind: type[StatusError], args: tuple[Any, ...], state: dict[str, Any]) -> StatusError:
    error = kind.__new__(kind, *args)
    vars(error).update(state)
    return error


def from_status(body: Any, code: int = 500) -> StatusError:
    """Parse a ``Status`` body; any other body gives client-go's generic error for ``code``."""
    if not isinstance(body, dict) or body.get("kind") != "Status":
        return generic(code, body if isinstance(body, str) else "")
    number = body.get("code") or code
    reason, message = str(body.get("reason", "")), str(body.get("message", ""))
    metadata = body.get("metadata")
    token = str(metadata.get("continue") or "") if isinstance(metadata, dict) else ""
    return StatusError(int(number), reason, message, body.get("details"), token)


_GENERIC: dict[int, tuple[str, str]] = {
    400: ("BadRequest", "the server rejected our request for an unknown reason"),
    401: ("Unauthorized", "the server has asked for the client to provide credentials"),
    403: ("Forbidden", ""),
    404: ("NotFound", "the server could not find the requested resource"),
    405: ("MethodNotAllowed", "the server does not allow this method on the requested resource"),
    406: ("NotAcceptable", ""),
    409: ("Conflict", "the server reported a conflict"),
    410: ("Gone", "the requested resource version is gone"),
    413: ("RequestEntityTooLarge", "the request was too large"),
    415: ("UnsupportedMediaType", ""),
    422: ("Invalid", "the server rejected our request due to an error in our request"),
    429: (
        "TooManyRequests",
        "the server has received too many requests and has asked us to try again later",
    ),
    503: ("ServiceUnavailable", "the server is currently unable to handle the request"),
    504: (
        "Timeout",
        "the server was unable to return a response in the time allotted, "
        "but may still be processing the request",
    ),
}


def generic(code: int, server_message: str = "") -> StatusError:
    """Build client-go's generic error for an HTTP error response that has no ``Status`` body."""
    if code in _GENERIC:
        reason, message = _GENERIC[code]
        return StatusError(code, reason, message or server_message, {})
    if code >= 500:
        message = (
            f"an error on the server ({quote(server_message)}) "
            "has prevented the request from succeeding"
        )
        return StatusError(code, "InternalError", message, {})
    message = (
        f"the server responded with the status code {code} but did not return more information"
    )
    return StatusError(code, "Unknown", message, {})


def _resource(kind: Named) -> str:
    return f"{kind.plural}.{kind.group}" if kind.group else kind.plural


def _details(kind: Named | None, name: str = "", **more: Any) -> dict[str, Any]:
    pairs: list[tuple[str, Any]] = [("name", name)]
    if kind is not None:
        pairs += [("group", kind.group), ("kind", kind.plural)]
    pairs += more.items()
    return {key: value for key, value in pairs if value}


def not_found(kind: Named, name: str) -> StatusError:
    """Make the 404 for an object that does not exist."""
    message = f"{_resource(kind)} {quote(name)} not found"
    return StatusError(404, "NotFound", message, _details(kind, name))


def no_such_path() -> StatusError:
    """Make the 404 for a path or resource that is not served."""
    return generic(404)


def already_exists(kind: Named, name: str) -> StatusError:
    """Make the 409 for a name that is taken."""
    message = f"{_resource(kind)} {quote(name)} already exists"
    return StatusError(409, "AlreadyExists", message, _details(kind, name))


def no_name_left(kind: Named, name: str) -> StatusError:
    """Make the 409 for a ``generateName`` that found no free name; the client may retry."""
    message = (
        f"{_resource(kind)} {quote(name)} already exists, "
        "the server was not able to generate a unique name for the object"
    )
    return StatusError(409, "AlreadyExists", message, _details(kind, name, retryAfterSeconds=1))


def conflict(kind: Named, name: str, detail: str = MODIFIED) -> StatusError:
    """Build the 409 Conflict for a write whose resourceVersion or UID precondition fails."""
    message = f"Operation cannot be fulfilled on {_resource(kind)} {quote(name)}: {detail}"
    return StatusError(409, "Conflict", message, _details(kind, name))


def invalid(kind: Named, name: str, causes: Sequence[Cause]) -> StatusError:
    """Build the 422 Invalid error for an object that failed validation with the given ``causes``.

    As in Kubernetes, its details name the kind, not the resource. At most 100 causes are reported,
    because a longer list is of no use and is slow to format.
    """
    if len(causes) > CAUSES_MAX:
        more = f"{len(causes) - CAUSES_MAX} more errors are not shown"
        causes = [*causes[:CAUSES_MAX], Cause("InternalError", "", more)]
    qualified = f"{kind.kind}.{kind.group}" if kind.group else kind.kind
    message = f"{qualified} {quote(name)} is invalid"
    if causes:
        message += f": {aggregate(str(each) for each in causes)}"
    pairs = [("name", name), ("group", kind.group), ("kind", kind.kind)]
    details: dict[str, Any] = {key: value for key, value in pairs if value}
    if causes:
        details["causes"] = [each.to_object() for each in causes]
    return StatusError(422, "Invalid", message, details)


def unprocessable(why: str) -> StatusError:
    """Make the 422 for a patch that cannot be applied to the object.

    Kubernetes does not say why a patch failed. This error adds the explanation as a cause, which
    kubectl shows.
    """
    cause = {"reason": "FieldValueInvalid", "message": why, "field": "patch"}
    return StatusError(422, "Invalid", _GENERIC[422][1], {"causes": [cause]})


def unexpected(message: str) -> StatusError:
    """Build a 500 without a reason, which Kubernetes returns for some mistakes by the client."""
    return StatusError(500, "", message)


def bad_request(message: str) -> StatusError:
    """Make the 400 for a malformed request."""
    return StatusError(400, "BadRequest", message)


def unauthorized(message: str = "Unauthorized") -> StatusError:
    """Make the 401 for an unauthenticated request."""
    return StatusError(401, "Unauthorized", message)


def name_of(obj: Mapping[str, Any]) -> str:
    """Return an object's name for admission errors: ``name``, or else ``generateName``."""
    return str(obj["metadata"].get("name") or obj["metadata"].get("generateName", ""))


def forbidden(kind: Named | None, name: str, detail: str) -> StatusError:
    """Make the 403; ``kind`` is None for a non-resource path."""
    subject = "forbidden"
    if kind is not None:
        subject = f"{_resource(kind)} {quote(name)} is" if name else f"{_resource(kind)} is"
        subject += " forbidden"
    return StatusError(403, "Forbidden", f"{subject}: {detail}", _details(kind, name))


def gone(message: str) -> StatusError:
    """Build a 410 with the reason Gone; for a compacted resourceVersion, use ``expired``."""
    return StatusError(410, "Gone", message)


def expired(message: str, token: str = "") -> StatusError:
    """Make the 410 for a compacted resourceVersion or continue token; the client must relist.

    With ``token`` the client may continue instead, but the list is then not a consistent snapshot.
    """
    return StatusError(410, "Expired", message, token=token)


def too_old(requested: int, oldest: int) -> StatusError:
    """Make the 410 for a compacted resourceVersion; ``oldest`` is the oldest one still kept."""
    return expired(f"too old resource version: {requested} ({oldest})")


def too_new(requested: int, current: int) -> StatusError:
    """Build the 504 for a requested resourceVersion that the server did not catch up to in time."""
    message = f"Timeout: Too large resource version: {requested}, current: {current}"
    cause = {"reason": "ResourceVersionTooLarge", "message": "Too large resource version"}
    return StatusError(504, "Timeout", message, {"causes": [cause], "retryAfterSeconds": 1})


def too_large(message: str) -> StatusError:
    """Make the 413 for a body above the limit."""
    text = f"Request entity too large: {message}"
    return StatusError(413, "RequestEntityTooLarge", text)


def unsupported_media_type(accepted: Sequence[str]) -> StatusError:
    """Make the 415 for a body whose media type is not in ``accepted``."""
    message = (
        "the body of the request was in an unknown format - accepted media types include: "
        + ", ".join(accepted)
    )
    return StatusError(415, "UnsupportedMediaType", message)


def not_acceptable(accepted: Sequence[str]) -> StatusError:
    """Make the 406 for a client that accepts none of the media types in ``accepted``."""
    message = "only the following media types are accepted: " + ", ".join(accepted)
    return StatusError(406, "NotAcceptable", message)


def method_not_allowed(kind: Named | None = None, action: str = "") -> StatusError:
    """Make the 405 for a verb that a resource does not support.

    ``action`` is the verb. ``kind`` is None if the request was for a non-resource path.
    """
    if kind is None:
        return generic(405)
    message = f"{action} is not supported on resources of kind {quote(_resource(kind))}"
    return StatusError(405, "MethodNotAllowed", message, _details(kind))


def internal(message: str) -> StatusError:
    """Make the 500 for an internal error."""
    details = {"causes": [{"message": message}]}
    return StatusError(500, "InternalError", f"Internal error occurred: {message}", details)


def timeout(message: str, retry_after_s: int = 0) -> StatusError:
    """Build a 504 Timeout. The outcome is unknown, because the request may still complete."""
    details = _details(None, retryAfterSeconds=retry_after_s)
    return StatusError(504, "Timeout", f"Timeout: {message}", details)


def server_timeout(kind: Named, operation: str, retry_after_s: int = 1) -> StatusError:
    """Make the 500 that asks the client to try again after ``retry_after_s``."""
    message = (
        f"The {operation} operation against {_resource(kind)} "
        "could not be completed at this time, please try again."
    )
    details = _details(kind, operation, retryAfterSeconds=retry_after_s)
    return StatusError(500, "ServerTimeout", message, details)


def service_unavailable(message: str, retry_after_s: int = 0) -> StatusError:
    """Build a 503 for a request that had no effect, for example because there is no quorum."""
    details = _details(None, retryAfterSeconds=retry_after_s) or None
    return StatusError(503, "ServiceUnavailable", message, details)


def too_many_requests(
    message: str, retry_after_s: int = 1, causes: Sequence[Cause] = ()
) -> StatusError:
    """Make the 429, which is also the response to an eviction that a disruption budget forbids."""
    found = [each.to_object() for each in causes]
    details = _details(None, causes=found, retryAfterSeconds=retry_after_s)
    return StatusError(429, "TooManyRequests", message, details)
