"""Validation of APIServices, StorageVersionMigrations and events.k8s.io Events."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.numbers import named, required, spec_of


def api_service(obj: Tree) -> Causes:
    """Validate an APIService (``ValidateAPIService``): its name must be ``<version>.<group>``."""
    spec, name = spec_of(obj), obj["metadata"].get("name", "")
    expected = f"{spec.get('version', '')}.{spec.get('group', '')}"
    if name != expected:
        yield Cause.invalid("metadata.name", name, 'must be `spec.version+"."+spec.group`')
    for key, most in (("groupPriorityMinimum", 20000), ("versionPriority", 1000)):
        value = spec.get(key) or 0
        if not 0 < value <= most:
            detail = f"must be positive and less than {most}"
            yield Cause.invalid(f"spec.{key}", value, detail)


def migration(obj: Tree) -> Causes:
    """Validate a StorageVersionMigration (``ValidateStorageVersionMigration``)."""
    resource = spec_of(obj).get("resource") or {}
    yield from required(resource, ("resource",), "spec.resource", "resource is required")


def event(obj: Tree) -> Causes:
    """Validate a new events.k8s.io Event; the rules are stricter than for core/v1 Events."""
    regarding = (obj.get("regarding") or {}).get("namespace") or ""
    own = obj["metadata"].get("namespace") or ""
    if (regarding or "default") != own and (regarding or own != "kube-system"):
        detail = "does not match event.namespace"
        yield Cause.invalid("regarding.namespace", regarding, detail)
    for key in ("eventTime", "reportingController", "reportingInstance", "action", "reason"):
        if not obj.get(key):
            yield Cause.required(key)
    if obj.get("reportingController"):
        yield from named(obj["reportingController"], "reportingController", names.qualified_name)
    if obj.get("type") not in ("Normal", "Warning"):
        yield Cause.invalid("type", obj.get("type") or "", "has invalid value: ")
