"""Pure checks for faults that cannot have an effect, or have had none."""

import posixpath
import re
from collections.abc import Mapping
from typing import Final

from kube_actors.api import Object, containers_of
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.faults import Bandwidth, Duplicate, Fault, IoFault, LinkFault, parse_selectors

_HINTS: Final = {
    "network": "no traffic matched it; the test's own requests do only if it names client",
    "http": "no unencrypted HTTP/1 request matched it; port is the pod's, not the Service's",
    "dns": "no lookup matched it",
    "disk": "no write matched it",
    "io": "no file operation matched it",
    "api": "no request of an HTTP client matched it; cluster.client does not use HTTP",
    "pod": "no container matched it",
    "slow-start": "no matching container started",
    "pull-failure": "no matching container started",
    "drain": "no pod was evicted",
}


def needs_program(fault: Fault) -> bool:
    """Test whether a fault on a pod shows only in the pod's own code."""
    groups = ("clock", "disk", "dns", "http", "io")
    return fault.spec.group in groups or isinstance(fault, Bandwidth | Duplicate)


def no_effect(handle: FaultHandle) -> str:
    """Return the warning for a fault that has affected nothing; otherwise ""."""
    if handle.affected or not handle.is_counted or handle.error or any(handle.pending.values()):
        return ""
    if not handle.targets and not handle.fault.spec.lasting:
        return ""  # Each skipped target has had its own warning.
    hint = _HINTS.get(handle.fault.name) or _HINTS.get(handle.fault.spec.group)
    return f"it affected nothing: {hint}" if hint else "it affected nothing"


def link_problem(fault: Fault) -> str:
    """Return why a fault between peers can cover no link; otherwise ""."""
    if not isinstance(fault, LinkFault) or not fault.peers:
        return ""
    selectors = [s for text in (*fault.targets, *fault.peers) for s in parse_selectors(text)]
    name = selectors[0].pattern
    if all(selector.is_name and selector.pattern == name for selector in selectors):
        return f"{name} is its own only peer; name another, or none for everything else"
    return ""


def volume_problem(fault: IoFault, pods: Mapping[str, Object]) -> str:
    """Return why an I/O fault matches no file of these pods; otherwise ""."""
    mounted = {
        posixpath.normpath(mount["mountPath"])
        for pod in pods.values()
        for container in containers_of(pod["spec"])
        if fault.container in ("", container["name"])
        for mount in container.get("volumeMounts") or ()
    }
    chosen = mounted & {posixpath.normpath(fault.volume)} if fault.volume else mounted
    fixed = re.split(r"[*?\[]", fault.path)[0]
    if any(path.startswith(fixed) or fixed.startswith(f"{path}/") for path in chosen):
        return ""
    wanted = f"holds {fault.path}" if chosen or not fault.volume else f"is at {fault.volume}"
    known = ", ".join(sorted(chosen or mounted)) or "none"
    return f"no volume of {', '.join(pods)} {wanted}; the mount paths are: {known}"
