"""Downward API: resolves ``fieldRef`` paths against a pod. Pure."""

import re

from kube_actors.api import Object, stacked

_SUBSCRIPT = re.compile(r"metadata\.(labels|annotations)\['([^']*)'\]\Z")


def field_value(
    pod: Object, path: str, *, pod_ip: str, host_ip: str, dual_stack: bool = False
) -> str:
    """Return a pod field's value ("" for a missing label). Raises KeyError for an unknown path."""
    meta, spec = pod["metadata"], pod["spec"]
    match = _SUBSCRIPT.match(path)
    if match:
        return str((meta.get(match[1]) or {}).get(match[2], ""))
    simple = {
        "metadata.name": meta["name"],
        "metadata.namespace": meta["namespace"],
        "metadata.uid": meta["uid"],
        "spec.nodeName": spec.get("nodeName", ""),
        "spec.serviceAccountName": spec.get("serviceAccountName", "default"),
        "status.podIP": pod_ip,
        "status.podIPs": ",".join(stacked(pod_ip, dual_stack)),
        "status.hostIP": host_ip,
        "status.hostIPs": ",".join(stacked(host_ip, dual_stack)),
    }
    if path in ("metadata.labels", "metadata.annotations"):
        entries = meta.get(path.partition(".")[2]) or {}
        return "\n".join(f"{key}={_quote(value)}" for key, value in sorted(entries.items()))
    return str(simple[path])


def _quote(text: str) -> str:
    escaped = text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
    return f'"{escaped}"'
