"""Pod Security controls for kernel confinement: AppArmor, SELinux, seccomp, /proc, sysctls."""

from collections.abc import Callable, Collection
from typing import Any

from kube_actors.api import Object, containers_of, quote
from kube_actors.apiserver.admission.pod_security.violation_details import (
    Finding,
    counted,
    in_containers,
    in_contexts,
    plural,
    quoted,
)

_KINDS = ("RuntimeDefault", "Localhost")
_APP_ARMOR = "container.apparmor.security.beta.kubernetes.io/"
_SECCOMP_POD = "seccomp.security.alpha.kubernetes.io/pod"
_SECCOMP = "container.seccomp.security.alpha.kubernetes.io/"
_SELINUX = ("", "container_t", "container_init_t", "container_kvm_t")
_SYSCTLS = (
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.ping_group_range",
    "net.ipv4.ip_unprivileged_port_start",
)
_SYSCTLS_27 = (*_SYSCTLS, "net.ipv4.ip_local_reserved_ports")
_SYSCTLS_29 = (
    *_SYSCTLS_27,
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
)
_SYSCTLS_32 = (*_SYSCTLS_29, "net.ipv4.tcp_rmem", "net.ipv4.tcp_wmem")
_SYSCTLS_37 = (*_SYSCTLS_32, "net.ipv4.tcp_slow_start_after_idle", "net.ipv4.tcp_notsent_lowat")
Check = Callable[[Object, Object], Finding | None]


def app_armor(metadata: Object, spec: Object) -> Finding | None:
    """Forbid disabling AppArmor, whether by field or by annotation."""
    found = in_contexts(spec, _other_kind("appArmorProfile"))
    given = _annotations(metadata).items()
    annotations = sorted(
        f"{key}={quote(value)}"
        for key, value in given
        if key.startswith(_APP_ARMOR)
        and value not in ("", "runtime/default")
        and not value.startswith("localhost/")
    )
    setters = [str(found)] if found else []
    if annotations:
        setters.append(plural("annotation", annotations))
    if not setters:
        return None
    values = (*found.values, *annotations)
    text = f"{' and '.join(setters)} must not set AppArmor profile type to {quoted(values)}"
    return Finding(plural("forbidden AppArmor profile", values), text)


def seccomp_annotations(metadata: Object, spec: Object) -> Finding | None:
    """Forbid disabling seccomp through the legacy annotations."""
    annotations = _annotations(metadata)
    keys = {
        _SECCOMP_POD,
        *(_SECCOMP + each.get("name", "") for each in containers_of(spec, ephemeral=True)),
    }
    found = sorted(
        f"{key}={quote(value)}"
        for key in keys
        if (value := annotations.get(key)) is not None
        and value not in ("runtime/default", "docker/default")
        and not value.startswith("localhost/")
    )
    text = f"forbidden {plural('annotation', found)} {', '.join(found)}"
    return Finding("seccompProfile", text) if found else None


def seccomp(_metadata: Object, spec: Object) -> Finding | None:
    """Forbid disabling seccomp."""
    found = in_contexts(spec, _other_kind("seccompProfile"))
    text = f"{found} must not set securityContext.seccompProfile.type to {quoted(found.values)}"
    return Finding("seccompProfile", text) if found else None


def seccomp_set(metadata: Object, spec: Object) -> Finding | None:
    """Require a seccomp profile on the pod or on every container."""
    found = seccomp(metadata, spec)
    if found is not None or (spec.get("securityContext") or {}).get("seccompProfile"):
        return found
    silent = [
        each["name"]
        for each in containers_of(spec, ephemeral=True)
        if not (each.get("securityContext") or {}).get("seccompProfile")
    ]
    text = (
        f"pod or {counted('container', silent)} must set securityContext.seccompProfile.type "
        'to "RuntimeDefault" or "Localhost"'
    )
    return Finding("seccompProfile", text) if silent else None


def proc_mount(_metadata: Object, spec: Object) -> Finding | None:
    """Forbid a non-default ``procMount``."""

    def look(container: dict[str, Any]) -> tuple[str] | None:
        given = (container.get("securityContext") or {}).get("procMount")
        return None if given in (None, "Default") else (given,)

    found = in_containers(spec, look)
    text = f"{found} must not set securityContext.procMount to {quoted(found.values)}"
    return Finding("procMount", text) if found else None


def _selinux(types: Collection[str]) -> Check:
    def check(_metadata: Object, spec: Object) -> Finding | None:
        def look(context: dict[str, Any]) -> list[str] | None:
            options = context.get("seLinuxOptions") or {}
            wrong = [key for key in ("user", "role") if options.get(key)]
            kind = options.get("type") or ""
            # In the message, types come before users and roles.
            return ([f"type {kind}"] if kind not in types else []) + wrong or None

        found = in_contexts(spec, look)
        if not found:
            return None
        kinds = [each.removeprefix("type ") for each in found.values if each.startswith("type ")]
        data = [counted("type", kinds)] if kinds else []
        data += [f"{key} may not be set" for key in ("user", "role") if key in found.values]
        text = f"{found} set forbidden securityContext.seLinuxOptions: {'; '.join(data)}"
        return Finding("seLinuxOptions", text)

    return check


def _sysctls(allowed: Collection[str]) -> Check:
    def check(_metadata: Object, spec: Object) -> Finding | None:
        given = (spec.get("securityContext") or {}).get("sysctls") or ()
        found = [each["name"] for each in given if each["name"] not in allowed]
        return Finding("forbidden sysctls", ", ".join(found)) if found else None

    return check


def _other_kind(profile: str) -> Callable[[dict[str, Any]], tuple[str] | None]:
    def look(context: dict[str, Any]) -> tuple[str] | None:
        given = context.get(profile)
        if given is None or given.get("type") in _KINDS:
            return None
        return (given.get("type", ""),)

    return look


def _annotations(metadata: Object) -> dict[str, str]:
    return metadata.get("annotations") or {}


selinux, selinux_31 = _selinux(_SELINUX), _selinux((*_SELINUX, "container_engine_t"))
sysctls, sysctls_27 = _sysctls(_SYSCTLS), _sysctls(_SYSCTLS_27)
sysctls_29, sysctls_32 = _sysctls(_SYSCTLS_29), _sysctls(_SYSCTLS_32)
sysctls_37 = _sysctls(_SYSCTLS_37)
