"""Pod Security controls for process privileges: users, capabilities and escalation."""

from typing import Any

from kube_actors.api import Object, containers_of
from kube_actors.apiserver.admission.pod_security.violation_details import (
    Finding,
    counted,
    in_containers,
    in_contexts,
    quoted,
)

_DEFAULT_CAPABILITIES = frozenset(
    (
        "AUDIT_WRITE",
        "CHOWN",
        "DAC_OVERRIDE",
        "FOWNER",
        "FSETID",
        "KILL",
        "MKNOD",
        "NET_BIND_SERVICE",
        "SETFCAP",
        "SETGID",
        "SETPCAP",
        "SETUID",
        "SYS_CHROOT",
    )
)


def privileged(_metadata: Object, spec: Object) -> Finding | None:
    """Forbid privileged containers."""
    found = in_containers(spec, lambda each: () if _context(each).get("privileged") else None)
    text = f"{found} must not set securityContext.privileged=true"
    return Finding("privileged", text) if found else None


def escalation(_metadata: Object, spec: Object) -> Finding | None:
    """Require ``allowPrivilegeEscalation: false``."""
    key = "allowPrivilegeEscalation"
    found = in_containers(spec, lambda each: None if _context(each).get(key) is False else ())
    text = f"{found} must set securityContext.{key}=false"
    return Finding(f"{key} != false", text) if found else None


def capabilities(_metadata: Object, spec: Object) -> Finding | None:
    """Forbid capabilities beyond the container runtimes' default set."""
    found = in_containers(spec, lambda each: _added(each, _DEFAULT_CAPABILITIES))
    text = f"{found} must not include {quoted(found.values)} in securityContext.capabilities.add"
    return Finding("non-default capabilities", text) if found else None


def few_capabilities(_metadata: Object, spec: Object) -> Finding | None:
    """Require dropping ALL capabilities; only NET_BIND_SERVICE may be added."""
    keeping = in_containers(
        spec, lambda each: None if "ALL" in (_capabilities(each).get("drop") or ()) else ()
    )
    adding = in_containers(spec, lambda each: _added(each, {"NET_BIND_SERVICE"}))
    details = []
    if keeping:
        details.append(f'{keeping} must set securityContext.capabilities.drop=["ALL"]')
    if adding:
        names = quoted(adding.values)
        details.append(f"{adding} must not include {names} in securityContext.capabilities.add")
    return Finding("unrestricted capabilities", "; ".join(details)) if details else None


def not_root(_metadata: Object, spec: Object) -> Finding | None:
    """Require ``runAsNonRoot`` on the pod or on every container."""
    key, reason = "runAsNonRoot", "runAsNonRoot != true"
    found = in_contexts(spec, lambda context: () if context.get(key) is False else None)
    if found:
        return Finding(reason, f"{found} must not set securityContext.{key}=false")
    if _context(spec).get(key):
        return None
    containers = containers_of(spec, ephemeral=True)
    silent = [each["name"] for each in containers if _context(each).get(key) is None]
    text = f"pod or {counted('container', silent)} must set securityContext.{key}=true"
    return Finding(reason, text) if silent else None


def not_user_zero(_metadata: Object, spec: Object) -> Finding | None:
    """Forbid ``runAsUser: 0``."""
    found = in_contexts(spec, lambda context: () if context.get("runAsUser") == 0 else None)
    return Finding("runAsUser=0", f"{found} must not set runAsUser=0") if found else None


def _context(part: dict[str, Any]) -> dict[str, Any]:
    return part.get("securityContext") or {}


def _capabilities(container: dict[str, Any]) -> dict[str, Any]:
    return _context(container).get("capabilities") or {}


def _added(container: dict[str, Any], allowed: "frozenset[str] | set[str]") -> list[str] | None:
    added = _capabilities(container).get("add") or ()
    return [each for each in added if each not in allowed] or None
