"""Build one request's ``audit.k8s.io/v1`` ``Event``, stage by stage.

Pure: given times, users and responses, it returns each stage's line, or None if the policy omits
the stage.
"""

from collections.abc import Iterator, Mapping
from typing import Any

import orjson

from kube_actors.apiserver.audit.matching import Decision
from kube_actors.apiserver.audit.policy import Stage

_STATUS_FIELDS = ("status", "message", "reason", "details")
_SENSITIVE_FIELDS = ("message", "details")


class AuditEventBuilder:
    """Builds the audit Event of one request, and serializes it for each stage.

    If ``secretive`` is true, the message and details of a response's Status are left out, because
    they may quote a Secret's contents.
    """

    def __init__(self, decision: Decision, event: Mapping[str, Any], *, secretive: bool) -> None:
        self.decision = decision
        self._secretive = secretive
        self._annotations: dict[str, str] = {}
        self._event: dict[str, Any] = {
            "kind": "Event",
            "apiVersion": "audit.k8s.io/v1",
            "level": decision.level,
            **event,
        }

    @property
    def wants_request(self) -> bool:
        """True if the audit level includes the request body."""
        return self.decision.level in ("Request", "RequestResponse")

    @property
    def wants_response(self) -> bool:
        """True if the audit level includes the response body."""
        return self.decision.level == "RequestResponse"

    def impersonates(self, user: dict[str, Any]) -> None:
        """Record the impersonated user."""
        self._event["impersonatedUser"] = user

    def annotate(self, name: str, value: str) -> None:
        """Add an annotation; the first value for a name wins."""
        self._annotations.setdefault(name, value)

    def record_request_body(self, obj: Any) -> None:
        """Record the request body in the audit event; ``obj`` may be modified in the process."""
        self._event["requestObject"] = self._shortened(obj)

    def named(self, name: str, uid: str = "") -> None:
        """Fill in the ``objectRef``'s name and uid from the request body."""
        reference = self._event.get("objectRef")
        if reference is not None and not reference.get("name"):
            self._event["objectRef"] = {**reference, "name": name}
            if uid:
                self._event["objectRef"]["uid"] = uid

    def answered(self, code: int, body: Any = None) -> None:
        """Record the response status, and the body if the audit level includes it."""
        status: dict[str, Any] = {"metadata": {}}
        if isinstance(body, dict) and body.get("kind") == "Status":
            omitted = _SENSITIVE_FIELDS if self._secretive else ()
            status.update({k: body[k] for k in _STATUS_FIELDS if k in body and k not in omitted})
        self._event["responseStatus"] = {**status, "code": code}
        if body is not None and self.wants_response:
            self._event["responseObject"] = self._shortened(body)

    @property
    def has_answer(self) -> bool:
        """True once a response has been recorded."""
        return "responseStatus" in self._event

    def line(self, stage: Stage, at: str) -> bytes | None:
        """Return the JSON line for ``stage`` at ``at`` (a MicroTime), or None if it is omitted."""
        if stage in self.decision.omit_stages:
            return None
        event = {**self._event, "stage": stage, "stageTimestamp": at}
        if self._annotations:
            event["annotations"] = self._annotations
        return orjson.dumps(event, option=orjson.OPT_APPEND_NEWLINE)

    def _shortened(self, obj: Any) -> Any:
        if self.decision.omit_managed_fields:
            for each in _objects(obj):
                if isinstance(each.get("metadata"), dict):
                    each["metadata"].pop("managedFields", None)
        return obj


def _objects(obj: Any) -> Iterator[dict[str, Any]]:
    if isinstance(obj, dict):
        yield obj
        if isinstance(items := obj.get("items"), list):
            yield from (item for item in items if isinstance(item, dict))
