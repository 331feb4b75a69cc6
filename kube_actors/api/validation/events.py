"""Validation of Events. Source: Kubernetes' ``ValidateEventCreate`` and ``ValidateEventUpdate``.

As there, the errors about an Event of events.k8s.io name the fields of the core group.
"""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.kinds import CORE_EVENT_FIELDS
from kube_actors.api.validation.numbers import named, required, unchanged

_LENGTH_LIMITS = {"reportingInstance": 128, "action": 128, "reason": 128, "message": 1024}
_DEPRECATED = ("firstTimestamp", "lastTimestamp", "count", "source")
_IMMUTABLE = (
    *("involvedObject", "reason", "message", *_DEPRECATED, "type", "eventTime", "action"),
    *("related", "reportingController", "reportingInstance"),
)


def _with_core_names(event: Tree) -> Tree:
    return event | {core: event[new] for new, core in CORE_EVENT_FIELDS.items() if new in event}


def any_event(obj: Tree) -> Causes:
    """Apply the rules of both groups. An Event with an ``eventTime`` must say who reports what."""
    event = _with_core_names(obj)
    own = event["metadata"].get("namespace") or ""
    involved = (event.get("involvedObject") or {}).get("namespace") or ""
    if event.get("eventTime"):
        is_misplaced = not involved and own not in ("default", "kube-system")
    else:
        is_misplaced = (involved or "default") != own
    if is_misplaced:
        yield Cause.invalid("involvedObject.namespace", involved, "does not match event.namespace")
    if not event.get("eventTime"):
        return
    reporter = "reportingComponent" if obj["apiVersion"] == "v1" else "reportingController"
    yield from required(event, (reporter, "reportingInstance", "action", "reason"), "")
    yield from named(event.get(reporter, ""), reporter, names.qualified_name)
    for key, most in _LENGTH_LIMITS.items():
        if len(event.get(key, "").encode()) > most:
            yield Cause.invalid(key, "", f"can have at most {most} characters")


def new_event(obj: Tree) -> Causes:
    """Apply the further rules for a new Event of events.k8s.io."""
    event = _with_core_names(obj)
    yield from _series(event)
    yield from required(event, ("eventTime",), "")
    if (type_ := event.get("type", "")) not in ("Normal", "Warning"):
        yield Cause.invalid("type", "", f"has invalid value: {type_}")
    for key in _DEPRECATED:
        if event.get(key):
            yield Cause.invalid(key, "", "needs to be unset")


def event_update(new: Tree, old: Tree) -> Causes:
    """Validate an update through events.k8s.io, which may change only metadata and the series."""
    if new.get("series") != old.get("series"):
        yield from _series(new)
    new, old = _with_core_names(new), _with_core_names(old)
    for key in _IMMUTABLE:
        yield from unchanged(new.get(key, ""), old.get(key, ""), key)


def _series(event: Tree) -> Causes:
    if (series := event.get("series")) is not None:
        if series.get("count", 0) < 2:
            yield Cause.invalid("series.count", "", "should be at least 2")
        yield from required(series, ("lastObservedTime",), "series")
