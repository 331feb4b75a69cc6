"""Validation of the spec of a PersistentVolumeClaim or of a claim template."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.metadata import label_selector
from kube_actors.api.validation.numbers import named, one_of, positive, required

_ACCESS_MODES = ("ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod")
VOLUME_MODES = ("Block", "Filesystem")


def claim_spec(spec: Tree, path: str) -> Causes:
    """Validate a PVC spec: it needs access modes and a positive storage request.

    Source: Kubernetes' ``ValidatePersistentVolumeClaimSpec``.
    """
    yield from access_modes(spec, path, "at least 1 access mode is required")
    if "selector" in spec:
        yield from label_selector(spec["selector"], f"{path}.selector")
    requested = (spec["resources"].get("requests") or {}).get("storage")
    if requested is None:
        yield Cause.required(f"{path}.resources[storage]")
    yield from positive(requested, f"{path}.resources[storage]")
    for key in ("storageClassName", "volumeAttributesClassName"):
        yield from named(spec.get(key) or None, f"{path}.{key}", names.dns1123_subdomain)
    yield from one_of(spec, "volumeMode", path, VOLUME_MODES)
    sources = [key for key in ("dataSource", "dataSourceRef") if key in spec]
    for key in sources:
        source, here = spec[key], f"{path}.{key}"
        yield from required(source, ("name", "kind"), here)
        if source.get("apiGroup"):
            yield from named(source["apiGroup"], f"{here}.apiGroup", names.dns1123_subdomain)
        elif source["kind"] != "PersistentVolumeClaim":
            detail = "must be 'PersistentVolumeClaim' when referencing the default apiGroup"
            yield Cause.invalid(here, source["kind"], detail)
    if len(sources) > 1 and spec["dataSource"] != spec["dataSourceRef"]:
        yield Cause.invalid(path, spec["dataSource"], "must match dataSourceRef")


def access_modes(spec: Tree, path: str, detail: str) -> Causes:
    """Validate a PVC's or PV's access modes; ``detail`` is the message if there are none."""
    modes = spec.get("accessModes") or []
    if not modes:
        yield Cause.required(f"{path}.accessModes", detail)
    for mode in modes:
        if mode not in _ACCESS_MODES:
            yield Cause.not_supported(f"{path}.accessModes", mode, _ACCESS_MODES)
    if "ReadWriteOncePod" in modes and len(modes) > 1:
        why = "may not use ReadWriteOncePod with other access modes"
        yield Cause.forbidden(f"{path}.accessModes", why)
