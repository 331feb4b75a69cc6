"""Checks of what a pod says about Windows; a real node of that system may be joined."""

from kube_actors.api.causes import Cause
from kube_actors.api.containers import containers_at
from kube_actors.api.validation.numbers import Causes, Tree

_OF_EITHER = ("appArmorProfile", "seLinuxOptions", "seccompProfile", "runAsUser", "runAsGroup")
_OF_SPEC = ("hostUsers", "hostPID", "hostIPC", "shareProcessNamespace")
_OF_POD = (
    *_OF_EITHER,
    "fsGroup",
    "fsGroupChangePolicy",
    "sysctls",
    "supplementalGroups",
    "supplementalGroupsPolicy",
    "seLinuxChangePolicy",
)
_OF_CONTAINER = (
    *_OF_EITHER,
    "capabilities",
    "readOnlyRootFilesystem",
    "privileged",
    "allowPrivilegeEscalation",
    "procMount",
)


def on_windows(spec: Tree, path: str) -> Causes:
    """Apply ``validateWindows``: nothing of Linux is asked for."""
    places: list[tuple[Tree, str, tuple[str, ...]]] = [(spec, path, _OF_SPEC)]
    places += [(spec.get("securityContext") or {}, f"{path}.securityContext", _OF_POD)]
    for container, here in containers_at(spec, path):
        places += [
            (container.get("securityContext") or {}, f"{here}.securityContext", _OF_CONTAINER)
        ]
    for tree, here, keys in places:
        for key in keys:
            if key in tree:
                yield Cause.forbidden(f"{here}.{key}", "cannot be set for a windows pod")
    if "resources" in spec:
        yield Cause.forbidden(f"{path}.resources", "may not be set for a windows pod")
