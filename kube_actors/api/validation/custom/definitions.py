"""Validation of a CustomResourceDefinition, with apiextensions-apiserver's order and messages.

Errors in parts that all versions share (schema, subresources, columns, selectable fields) are
reported once, at the legacy top-level path such as ``spec.validation``.
"""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.conditions import is_true
from kube_actors.api.definitions import approval, is_protected
from kube_actors.api.validation.client_configs import client_config, review_versions
from kube_actors.api.validation.custom.versions import has_defaults, parts_of, version_faults
from kube_actors.api.validation.numbers import immutable, one_of, required

_APPROVED = "metadata.annotations[api-approved.kubernetes.io]"


def definition(obj: Tree) -> Causes:
    """Validate a new CRD (``ValidateCustomResourceDefinition``)."""
    spec, metadata = obj.get("spec") or {}, obj.get("metadata") or {}
    expected = f"{(spec.get('names') or {}).get('plural') or ''}.{spec.get('group') or ''}"
    if metadata.get("name") != expected:
        detail = 'must be spec.names.plural+"."+spec.group'
        yield Cause.invalid("metadata.name", metadata.get("name", ""), detail)
    yield from _spec(spec, established=False)
    yield from _status(obj)
    if is_protected(spec.get("group") or ""):
        state, reason = approval(obj)
        yield from _approval(state, reason, metadata)


def _approval(state: str, reason: str, metadata: Tree) -> Causes:
    if state == "Missing":
        yield Cause.required(_APPROVED, reason)
    elif state == "Invalid":
        given = metadata["annotations"]["api-approved.kubernetes.io"]
        yield Cause.invalid(_APPROVED, given, reason)


def definition_update(new: Tree, old: Tree) -> Causes:
    """Validate a CRD update: group and plural never change, nor scope and kind once established.

    Source: Kubernetes' ``ValidateCustomResourceDefinitionUpdate``.
    """
    after = new.get("spec") or {}
    established = is_true((old.get("status") or {}).get("conditions"), "Established")
    yield from _spec(after, established=established)
    if established:
        yield from immutable("spec.scope", "spec.names.kind")(new, old)
    yield from immutable("spec.group", "spec.names.plural")(new, old)
    yield from _status(new)
    if is_protected(after.get("group") or ""):
        state, reason = approval(new)
        if state != approval(old)[0]:
            yield from _approval(state, reason, new["metadata"])


def definition_status(new: Tree, _old: Tree) -> Causes:
    """Validate the accepted names in a CRD status update.

    Source: Kubernetes' ``ValidateUpdateCustomResourceDefinitionStatus``.
    """
    accepted = (new.get("status") or {}).get("acceptedNames") or {}
    yield from _names(accepted, "status.acceptedNames")


def _spec(spec: Tree, *, established: bool) -> Causes:
    group = spec.get("group") or ""
    if not group:
        yield Cause.required("spec.group")
    elif faults := names.dns1123_subdomain(group):
        yield Cause.invalid("spec.group", group, ",".join(faults))
    elif "." not in group:
        yield Cause.invalid("spec.group", group, "should be a domain with at least one dot")
    yield from one_of(spec, "scope", "spec", ("Cluster", "Namespaced"), required=True)
    versions = spec.get("versions") or []
    for index, each in enumerate(versions):
        if (each.get("schema") or {}).get("openAPIV3Schema") is None:
            yield Cause.required(f"spec.versions[{index}].schema.openAPIV3Schema")
    preserves = bool(spec.get("preserveUnknownFields"))
    if preserves and any(map(has_defaults, versions)):
        detail = "must be false in order to use defaults in the schema"
        yield Cause.invalid("spec.preserveUnknownFields", True, detail)
    shared = parts_of(versions)
    for index, each in enumerate(versions):
        if faults := names.dns1035_label(each.get("name") or ""):
            path = f"spec.versions[{index}].name"
            yield Cause.invalid(path, each.get("name") or "", ",".join(faults))
        yield from version_faults(each, f"spec.versions[{index}]", shared)
    if len({each.get("name") for each in versions}) < len(versions):
        yield Cause.invalid("spec.versions", versions, "must contain unique version names")
    if sum(bool(each.get("storage")) for each in versions) != 1:
        detail = "must have exactly one version marked as storage version"
        yield Cause.invalid("spec.versions", versions, detail)
    found = spec.get("names") or {}
    yield from required(found, ("plural", "singular", "kind", "listKind"), "spec.names")
    yield from _names(found, "spec.names")
    if versions:
        yield from version_faults(versions[0], "spec", frozenset(), only=shared)
    if preserves:
        yield from _preserving(spec)
    yield from _conversion(spec.get("conversion") or {}, established)


def _preserving(spec: Tree) -> Causes:
    strategy = (spec.get("conversion") or {}).get("strategy")
    if strategy not in (None, "None"):
        detail = "must be None if spec.preserveUnknownFields is true"
        yield Cause.invalid("spec.conversion.strategy", strategy, detail)
    detail = (
        "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in "
        "spec.versions[*].schema instead"
    )
    yield Cause.invalid("spec.preserveUnknownFields", True, detail)


def _names(found: Tree, path: str) -> Causes:
    mixed = "may have mixed case, but should otherwise match: "
    for key in ("plural", "singular", "kind", "listKind"):
        value, is_kind = found.get(key) or "", key in ("kind", "listKind")
        faults = names.dns1035_label(value.lower() if is_kind else value) if value else []
        if faults:
            detail = (mixed if is_kind else "") + ",".join(faults)
            yield Cause.invalid(f"{path}.{key}", value, detail)
    yield from _labels(found, "shortNames", path)
    if found.get("kind") and found.get("kind") == found.get("listKind"):
        detail = "kind and listKind may not be the same"
        yield Cause.invalid(f"{path}.listKind", found["listKind"], detail)
    yield from _labels(found, "categories", path)


def _labels(found: Tree, key: str, path: str) -> Causes:
    for index, name in enumerate(found.get(key) or ()):
        if faults := names.dns1035_label(name):
            yield Cause.invalid(f"{path}.{key}[{index}]", name, ",".join(faults))


def _conversion(conversion: Tree, established: bool) -> Causes:
    path, webhook = "spec.conversion", conversion.get("webhook") or {}
    yield from one_of(conversion, "strategy", path, ("None", "Webhook"), required=True)
    config, reviews = webhook.get("clientConfig"), webhook.get("conversionReviewVersions") or []
    if conversion.get("strategy") != "Webhook":
        detail = "should not be set when strategy is not set to Webhook"
        if config is not None:
            yield Cause.forbidden(f"{path}.webhookClientConfig", detail)
        if reviews:
            yield Cause.forbidden(f"{path}.conversionReviewVersions", detail)
        return
    if config is None:
        detail = "required when strategy is set to Webhook"
        yield Cause.required(f"{path}.webhookClientConfig", detail)
    else:
        place = f"{path}.webhookClientConfig"
        yield from client_config(config, place, checked_bundle=established)
    yield from review_versions(reviews, f"{path}.conversionReviewVersions")


def _status(obj: Tree) -> Causes:
    status, versions = obj.get("status") or {}, (obj.get("spec") or {}).get("versions") or []
    yield from _names(status.get("acceptedNames") or {}, "status.acceptedNames")
    path, stored = "status.storedVersions", status.get("storedVersions") or []
    if not stored:
        yield Cause.invalid(path, None, "must have at least one stored version")
        return
    known = {each.get("name") for each in versions}
    for each in versions:
        if each.get("storage") and each.get("name") not in stored:
            detail = f"must have the storage version {each.get('name')}"
            yield Cause.invalid(path, stored, detail)
    for index, version in enumerate(stored):
        if version not in known:
            detail = (
                f"missing from spec.versions; {version} was previously a storage version, and must "
                "remain in spec.versions until a storage migration ensures no data remains "
                f"persisted in {version} and removes {version} from status.storedVersions"
            )
            yield Cause.invalid(f"{path}[{index}]", version, detail)
