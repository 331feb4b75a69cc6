"""Parse and validate write options: DeleteOptions, dry run, field manager, patch type. Pure."""

import math
from collections.abc import Mapping, Sequence
from typing import Any

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api import Cause, Kind, errors
from kube_actors.apiserver.decoding import decode_definition, media_type, options_of
from kube_actors.apiserver.request import Request
from kube_actors.apiserver.verbs.field_manager import MANAGER_BYTES_MAX
from kube_actors.serialization import go_duration_s

DEFINITION = "io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions"
APPLY = "application/apply-patch+yaml"
PATCH_TYPES = (
    "application/json-patch+json",
    "application/merge-patch+json",
    "application/strategic-merge-patch+json",
)
_POLICIES = ("Foreground", "Background", "Orphan")
_DELETE_OPTION_FIELDS = (
    "gracePeriodSeconds",
    "preconditions",
    "orphanDependents",
    "propagationPolicy",
)
_OPTIONS = errors.Resource("meta.k8s.io", "", "DeleteOptions")


@frozen
class DeleteOptions:
    """The parsed DeleteOptions of a request.

    If ``grace_s`` is None or ``propagation`` is "", the default applies. ``cascades`` is true for
    the legacy ``orphanDependents: false``. ``given`` holds the options as the client sent them, for
    admission.
    """

    grace_s: int | None = None
    propagation: str = ""
    uid: str | None = None
    resource_version: str | None = None
    dry_run: bool = False
    cascades: bool = False
    given: Mapping[str, Any] = attrs.field(factory=dict, eq=False, repr=False)


def parse_options(request: Request) -> DeleteOptions:
    """Parse DeleteOptions from the body, or from the query if there is no body.

    As in kube-apiserver, a body overrides the whole query, even ``?dryRun=All``. Raises
    ``StatusError`` 400 or 422.
    """
    if request.body.strip():
        return options_from(decode_definition(request, DEFINITION))
    query = request.query
    policy = query.get("propagationPolicy") if query.has("propagationPolicy") else None
    return options_from(
        {
            "gracePeriodSeconds": query.integer("gracePeriodSeconds"),
            "propagationPolicy": policy,
            "orphanDependents": query.flag("orphanDependents"),
            "dryRun": query.all("dryRun"),
        }
    )


def options_from(body: dict[str, Any]) -> DeleteOptions:
    """Validate a decoded DeleteOptions body and return it parsed; raises ``StatusError`` 422."""
    preconditions, dry_run = body.get("preconditions") or {}, body.get("dryRun") or ()
    policy, orphans = body.get("propagationPolicy"), body.get("orphanDependents")
    causes = []
    if policy is not None and orphans is not None:
        detail = "orphanDependents and deletionPropagation cannot be both set"
        causes.append(Cause.invalid("propagationPolicy", policy, detail))
    if policy is not None and policy not in _POLICIES:
        causes.append(Cause.not_supported("propagationPolicy", policy, (*_POLICIES, "nil")))
    causes += _dry_run(dry_run)
    if causes:
        raise errors.invalid(_OPTIONS, "", causes)
    if orphans is not None:
        policy = "Orphan" if orphans else "Background"
    return DeleteOptions(
        body.get("gracePeriodSeconds"),
        policy or "",
        preconditions.get("uid"),
        preconditions.get("resourceVersion"),
        bool(dry_run),
        cascades=orphans is False,
        given={key: body[key] for key in _DELETE_OPTION_FIELDS if body.get(key) is not None},
    )


def is_dry_run(request: Request, kind: Kind) -> bool:
    """Validate the options of a POST, PUT or PATCH, and return whether it is a dry run.

    Raises ``StatusError`` 415 or 422.
    """
    method, query = request.method, request.query
    if method not in ("POST", "PUT", "PATCH") or (method != "PATCH" and not query):
        return False
    media, manager = media_type(request.content_type), query.get("fieldManager")
    if method == "PATCH" and media not in patch_types(kind):
        raise errors.unsupported_media_type(patch_types(kind))
    causes = _dry_run(query.all("dryRun"))
    if method == "PATCH" and media == APPLY:
        if not manager:
            causes.append(Cause.required("fieldManager", "is required for apply patch"))
    elif method == "PATCH" and query.has("force"):
        causes.append(Cause.forbidden("force", "may not be specified for non-apply patch"))
    if len(manager.encode()) > MANAGER_BYTES_MAX:
        causes.append(Cause.too_long("fieldManager", MANAGER_BYTES_MAX))
    for position, char in enumerate(manager):
        if not char.isprintable():
            detail = f"invalid character U+{ord(char):04X} (at position {position})"
            causes.append(Cause.invalid("fieldManager", manager, detail))
    if causes:
        raise errors.invalid(options_of(request), "", causes)
    return query.has("dryRun")


def _dry_run(given: Sequence[str]) -> list[Cause]:
    return [Cause.not_supported("dryRun", list(given), ("All",))] if {*given} - {"All"} else []


def patch_types(kind: Kind) -> tuple[str, ...]:
    """Return the patch media types that a kind accepts."""
    merges = PATCH_TYPES if kind.definition is None else PATCH_TYPES[:2]
    return (*merges, APPLY)


def timeout_s(request: Request) -> float:
    """Return ``?timeout=`` in seconds, infinite if unset; raises ``StatusError`` 400."""
    try:
        requested_s = go_duration_s(request.query.get("timeout") or "0")
    except ValueError as error:
        text = f"invalid timeout specified in the request URL - {error}"
        raise errors.bad_request(text) from None
    return requested_s if requested_s > 0 else math.inf
