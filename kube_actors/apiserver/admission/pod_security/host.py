"""Pod Security controls for host access: namespaces, paths, ports, probes, host processes."""

from typing import Any

from kube_actors.api import Object, containers_of
from kube_actors.apiserver.admission.pod_security.violation_details import (
    Finding,
    counted,
    in_containers,
    in_contexts,
    plural,
    quoted,
)

_ALLOWED_VOLUMES = (
    "configMap",
    "csi",
    "downwardAPI",
    "emptyDir",
    "ephemeral",
    "image",
    "persistentVolumeClaim",
    "projected",
    "secret",
)
_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_HOOKS = ("postStart", "preStop")


def namespaces(_metadata: Object, spec: Object) -> Finding | None:
    """Forbid the host's network, PID and IPC namespaces."""
    found = [f"{each}=true" for each in ("hostNetwork", "hostPID", "hostIPC") if spec.get(each)]
    return Finding("host namespaces", ", ".join(found)) if found else None


def paths(_metadata: Object, spec: Object) -> Finding | None:
    """Forbid hostPath volumes."""
    found = [each["name"] for each in spec.get("volumes") or () if each.get("hostPath") is not None]
    return Finding("hostPath volumes", counted("volume", found)) if found else None


def volumes(_metadata: Object, spec: Object) -> Finding | None:
    """Forbid volume types that the restricted level does not allow."""
    names, kinds = [], set()
    for volume in spec.get("volumes") or ():
        if not any(volume.get(kind) is not None for kind in _ALLOWED_VOLUMES):
            names.append(volume["name"])
            kinds.add(next((kind for kind in volume if kind != "name"), "unknown"))
    if not names:
        return None
    use = "uses" if len(names) == 1 else "use"
    types = counted("restricted volume type", sorted(kinds))
    return Finding("restricted volume types", f"{counted('volume', names)} {use} {types}")


def ports(_metadata: Object, spec: Object) -> Finding | None:
    """Forbid host ports."""

    def look(container: dict[str, Any]) -> list[str] | None:
        given = [port.get("hostPort") for port in container.get("ports") or ()]
        return [str(port) for port in given if port] or None

    found = in_containers(spec, look)
    if not found:
        return None
    use = "uses" if len(found.containers) == 1 else "use"
    used = f"{plural('hostPort', found.values)} {', '.join(found.values)}"
    return Finding("hostPort", f"{found} {use} {used}")


def probes(_metadata: Object, spec: Object) -> Finding | None:
    """Forbid probes and hooks that make the kubelet call other hosts."""
    containers, hosts = set(), set()
    for container in containers_of(spec, ephemeral=True):
        lifecycle = container.get("lifecycle") or {}
        handlers = [container.get(probe) for probe in _PROBES]
        for handler in (*handlers, *map(lifecycle.get, _HOOKS)):
            for action in ("httpGet", "tcpSocket"):
                host = ((handler or {}).get(action) or {}).get("host")
                if host:
                    containers.add(container.get("name", ""))
                    hosts.add(host)
    if not containers:
        return None
    use = "uses" if len(containers) == 1 else "use"
    named = f"{plural('probe or lifecycle host', hosts)} {quoted(sorted(hosts))}"
    who = counted("container", sorted(containers))
    return Finding("probe or lifecycle host", f"{who} {use} {named}")


def windows_processes(_metadata: Object, spec: Object) -> Finding | None:
    """Forbid Windows HostProcess containers."""
    found = in_contexts(spec, lambda context: () if _windows(context).get("hostProcess") else None)
    text = f"{found} must not set securityContext.windowsOptions.hostProcess=true"
    return Finding("hostProcess", text) if found else None


def _windows(context: dict[str, Any]) -> dict[str, Any]:
    return context.get("windowsOptions") or {}
