"""Validation of APIServices and StorageVersionMigrations."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.numbers import named, port, required, spec_of


def api_service(obj: Tree) -> Causes:
    """Validate an APIService (``ValidateAPIService``): its name must be ``<version>.<group>``."""
    spec, name = spec_of(obj), obj["metadata"].get("name", "")
    group, version = spec.get("group"), spec.get("version", "")
    if name != f"{version}.{group or ''}":
        yield Cause.invalid("metadata.name", name, 'must be `spec.version+"."+spec.group`')
    yield from named(group, "spec.group", names.dns1123_subdomain, required=version != "v1")
    yield from named(version, "spec.version", names.dns1035_label)
    for key, most in (("groupPriorityMinimum", 20000), ("versionPriority", 1000)):
        value = spec.get(key) or 0
        if not 0 < value <= most:
            detail = f"must be positive and less than {most}"
            yield Cause.invalid(f"spec.{key}", value, detail)
    if (service := spec.get("service")) is None:
        for key in ("caBundle", "insecureSkipTLSVerify"):
            if spec.get(key):
                yield Cause.invalid_unshown(f"spec.{key}", f"local APIServices may not have {key}")
        return
    yield from required(service, ("namespace", "name"), "spec.service")
    yield from port(service["port"], "spec.service.port")
    if spec.get("insecureSkipTLSVerify") and spec.get("caBundle"):
        detail = "may not be true if caBundle is present"
        yield Cause.invalid("spec.insecureSkipTLSVerify", True, detail)


def migration(obj: Tree) -> Causes:
    """Validate a StorageVersionMigration (``ValidateStorageVersionMigration``)."""
    resource, path = spec_of(obj).get("resource") or {}, "spec.resource"
    yield from required(resource, ("resource",), path, "resource is required to be set")
    yield from named(resource.get("resource") or None, f"{path}.resource", names.dns1035_label)
    yield from named(resource.get("group") or None, f"{path}.group", names.dns1123_subdomain)
