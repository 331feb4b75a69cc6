"""Validation of a pod's Windows settings; a real Windows node may join the cluster."""

import re
from collections.abc import Iterator

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.containers import containers_at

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
_CREDENTIALS_KIB, _DOMAIN_MAX, _USER_MAX = 64, 256, 104
_LABEL = "[a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?"
_DOMAIN = re.compile(rf'[^\\/:*?"<>|.][^\\/:*?"<>|]{{0,14}}|{_LABEL}(\.{_LABEL})*')
_NOT_IN_USERS = '"/\\:;|=,+*?<>@[]'
_CONTROL = re.compile(r"[\x00-\x1f\x7f]")


def on_windows(spec: Tree, path: str) -> Causes:
    """Reject Linux-only fields in a Windows pod (``validateWindows``)."""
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


def windows_options(options: Tree, path: str) -> Causes:
    """Validate the ``windowsOptions`` at ``path`` (``validateWindowsSecurityContextOptions``)."""
    for key, rule in (
        ("gmsaCredentialSpecName", names.dns1123_subdomain),
        ("gmsaCredentialSpec", _credentials),
        ("runAsUserName", _account),
    ):
        for fault in rule(options[key]) if key in options else ():
            yield Cause.invalid(f"{path}.{key}", options[key], fault)


def _credentials(text: str) -> Iterator[str]:
    if not text:
        yield "gmsaCredentialSpec cannot be an empty string"
    elif len(text.encode()) > _CREDENTIALS_KIB * 1024:
        yield f"gmsaCredentialSpec size must be under {_CREDENTIALS_KIB} KiB"


def _account(text: str) -> Iterator[str]:
    if not text:
        yield "runAsUserName cannot be an empty string"
    elif _CONTROL.search(text):
        yield "runAsUserName cannot contain control characters"
    elif text.count("\\") > 1:
        yield "runAsUserName cannot contain more than one backslash"
    else:
        yield from (f"runAsUserName's {fault}" for fault in _parts(*text.rpartition("\\")))


def _parts(domain: str, backslash: str, user: str) -> Iterator[str]:
    if len(domain.encode()) >= _DOMAIN_MAX:
        yield f"Domain length must be under {_DOMAIN_MAX} characters"
    if backslash and not _DOMAIN.fullmatch(domain[:_DOMAIN_MAX]):
        yield "Domain doesn't match the NetBios nor the DNS format"
    if not user:
        yield "User cannot be empty"
    elif len(user.encode()) > _USER_MAX:
        yield f"User length must not be longer than {_USER_MAX} characters"
    if user and not user.strip(". "):
        yield "User cannot contain only periods or spaces"
    if any(each in user for each in _NOT_IN_USERS):
        yield f"User cannot contain the following characters: {_NOT_IN_USERS}"


def host_processes(spec: Tree, path: str) -> Causes:
    """Check that all or none of the containers are HostProcess, which requires hostNetwork.

    Source: Kubernetes' ``validateWindowsHostProcessPod``.
    """
    shared, each_is = _host_process(spec), []
    for container, here in containers_at(spec, path):
        own = _host_process(container)
        if None not in (own, shared) and own != shared:
            was = str(shared).lower()
            detail = f"pod hostProcess value must be identical if both are specified, was {was}"
            yield Cause.invalid(f"{here}.securityContext.windowsOptions.hostProcess", own, detail)
        each_is.append(shared if own is None else own)
    if any(each_is) and not all(each_is):
        detail = "If pod contains any hostProcess containers then all containers must be"
        yield Cause.invalid(path, "", f"{detail} HostProcess containers")
    if any(each_is) and not spec.get("hostNetwork"):
        detail = "hostNetwork must be true if pod contains any hostProcess containers"
        yield Cause.invalid(f"{path}.hostNetwork", False, detail)


def _host_process(holder: Tree) -> bool | None:
    options = (holder.get("securityContext") or {}).get("windowsOptions") or {}
    found: bool | None = options.get("hostProcess")
    return found
