"""Validation of pod and container security contexts."""

import re

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.numbers import each_at, named, once, one_of, within
from kube_actors.api.validation.pods.mounts import relative_path
from kube_actors.api.validation.pods.windows import windows_options

_ID_MAX = 2147483647
_PROFILES = ("Localhost", "RuntimeDefault", "Unconfined")
_SEGMENT = "[a-z0-9]([-_a-z0-9]*[a-z0-9])?"
_SYSCTL = re.compile(rf"^({_SEGMENT}[\./])*{_SEGMENT}$")
_NAMESPACED = {
    "hostNetwork": ("net.",),
    "hostIPC": ("kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue."),
}


def pod_security(spec: Tree, spec_path: str) -> Causes:
    """Validate a pod's security context (``validatePodSpecSecurityContext``)."""
    context, path = spec.get("securityContext"), f"{spec_path}.securityContext"
    if spec.get("shareProcessNamespace") and spec.get("hostPID"):
        detail = "ShareProcessNamespace and HostPID cannot both be enabled"
        yield Cause.invalid(f"{spec_path}.shareProcessNamespace", True, detail)
    if not context:
        return
    yield from one_of(context, "fsGroupChangePolicy", path, ("Always", "OnRootMismatch"))
    yield from _either(context, path, spec)
    yield from within(context, "fsGroup", path, 0, _ID_MAX)
    for group, here in each_at(context, "supplementalGroups", path):
        if not 0 <= group <= _ID_MAX:
            yield Cause.invalid(here, group, names.out_of_range(0, _ID_MAX))
    yield from one_of(context, "supplementalGroupsPolicy", path, ("Merge", "Strict"))
    yield from one_of(context, "seLinuxChangePolicy", path, ("MountOption", "Recursive"))
    yield from once(context.get("sysctls"), f"{path}.sysctls", "name")
    for sysctl, here in each_at(context, "sysctls", path):
        name = sysctl["name"]
        yield from named(name, f"{here}.name", _sysctl_name, required=True)
        for shared, prefixes in _NAMESPACED.items():
            if spec.get(shared) and name.replace("/", ".").startswith(prefixes):
                yield Cause.invalid(
                    f"{here}.name", name, f"may not be specified when '{shared}' is true"
                )


def _sysctl_name(name: str) -> list[str]:
    if len(name) <= names.SUBDOMAIN_MAX and _SYSCTL.fullmatch(name):
        return []
    return [f"must have at most {names.SUBDOMAIN_MAX} characters and match regex {_SYSCTL.pattern}"]


def container_security(context: Tree, path: str, spec: Tree) -> Causes:
    """Validate a container's security context (``ValidateSecurityContext``) in pod ``spec``."""
    yield from _either(context, path, spec)
    yield from one_of(context, "procMount", path, ("Default", "Unmasked"))
    if context.get("procMount") == "Unmasked" and spec.get("hostUsers") is not False:
        yield Cause.invalid(
            f"{path}.procMount", "Unmasked", "`hostUsers` must be false to use `Unmasked`"
        )
    if context.get("allowPrivilegeEscalation") is False:
        cannot = "cannot set `allowPrivilegeEscalation` to false and"
        if context.get("privileged"):
            yield Cause.invalid(path, context, f"{cannot} `privileged` to true")
        if "CAP_SYS_ADMIN" in (context.get("capabilities") or {}).get("add", ()):
            yield Cause.invalid(path, context, f"{cannot} `capabilities.Add` CAP_SYS_ADMIN")


def _either(context: Tree, path: str, spec: Tree) -> Causes:
    for key in ("runAsUser", "runAsGroup"):
        yield from within(context, key, path, 0, _ID_MAX)
    for key, noun in (("seccompProfile", "seccomp"), ("appArmorProfile", "AppArmor")):
        if key in context:
            yield from _profile(context[key], path, key, noun)
    if "windowsOptions" in context:
        here = f"{path}.windowsOptions"
        yield from windows_options(context["windowsOptions"], here)
        if spec.get("os") == {"name": "linux"}:
            yield Cause.forbidden(here, "windows options cannot be set for a linux pod")


def _profile(profile: Tree, path: str, key: str, noun: str) -> Causes:
    kind, own, seccomp = profile["type"], profile.get("localhostProfile"), noun == "seccomp"
    if not kind:
        yield Cause.required(f"{path}.{key}.type", f"type is required when {key} is set")
    else:
        yield from one_of(profile, "type", f"{path}.{key}", _PROFILES)
    here, when = f"{path}.{key}.localhostProfile", f"be set when {noun} type is Localhost"
    if kind != "Localhost":
        if own is not None and (seccomp or kind in _PROFILES):
            yield Cause.invalid(here, profile if seccomp else own, f"can only {when}")
    elif seccomp and own is not None:
        yield from relative_path(own, here)
    elif not own:
        yield Cause.required(here, f"must {when}")
