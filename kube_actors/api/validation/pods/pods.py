"""Validation of pods and pod templates, with the messages of ``pkg/apis/core/validation``."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.metadata import annotations, labels
from kube_actors.api.validation.numbers import each_at, named, one_of, unseen, within
from kube_actors.api.validation.pods.annotations import as_their_fields, pod_annotations
from kube_actors.api.validation.pods.containers import container, probes_and_hooks
from kube_actors.api.validation.pods.mounts import Volumes
from kube_actors.api.validation.pods.network import (
    host_alias,
    host_network,
    host_ports,
    hostname_override,
    name_service,
)
from kube_actors.api.validation.pods.resources import device_claims, resources, whole_resources
from kube_actors.api.validation.pods.scheduling import affinity, spread_constraints, tolerations
from kube_actors.api.validation.pods.security import pod_security
from kube_actors.api.validation.pods.volumes import volumes
from kube_actors.api.validation.pods.windows import host_processes, on_windows

_RESTART = ("Always", "OnFailure", "Never")
_NOT_EPHEMERAL = (
    "ports",
    "resources",
    "resizePolicy",
    "restartPolicy",
    "restartPolicyRules",
    "livenessProbe",
    "readinessProbe",
    "startupProbe",
    "lifecycle",
)
_SYSTEMS = ("linux", "windows")
_DNS = ("ClusterFirstWithHostNet", "ClusterFirst", "Default", "None")
_INT32_MAX = 2147483647
_INIT_ONLY = "may not be set for init containers without restartPolicy=Always"
_NAMED = (
    ("nodeName", names.dns1123_subdomain),
    ("serviceAccountName", names.dns1123_subdomain),
    ("priorityClassName", names.dns1123_subdomain),
    ("runtimeClassName", names.dns1123_subdomain),
    ("hostname", names.dns1123_label),
    ("subdomain", names.dns1123_label),
)


def pod(obj: Tree) -> Causes:
    """Validate a new pod (``ValidatePodCreate``), except for the generic metadata checks."""
    spec = obj.get("spec") or {}
    if notes := (obj.get("metadata") or {}).get("annotations"):
        yield from pod_annotations(notes, spec, "metadata.annotations")
        yield from as_their_fields(notes, spec, "spec")
    yield from pod_spec(spec, "spec")
    if spec.get("ephemeralContainers"):
        yield Cause.forbidden("spec.ephemeralContainers", "cannot be set on create")
    if spec.get("nodeName") and spec.get("schedulingGates"):
        detail = "cannot be set until all schedulingGates have been cleared"
        yield Cause.forbidden("spec.nodeName", detail)


def template(tree: Tree | None, path: str) -> Causes:
    """Validate a PodTemplateSpec: its labels, annotations and pod spec."""
    if tree is None:
        yield Cause.required(path)
        return
    metadata = tree.get("metadata") or {}
    yield from labels(metadata.get("labels") or {}, f"{path}.labels")
    yield from annotations(metadata.get("annotations") or {}, f"{path}.annotations")
    spec = tree.get("spec") or {}
    if notes := metadata.get("annotations"):
        yield from pod_annotations(notes, spec, f"{path}.annotations")
        yield from as_their_fields(notes, spec, f"{path}.spec")
    yield from pod_spec(spec, f"{path}.spec", of_pod=False)
    if spec.get("ephemeralContainers"):
        detail = "ephemeral containers not allowed in pod template"
        yield Cause.forbidden(f"{path}.spec.ephemeralContainers", detail)


def pod_spec(spec: Tree, path: str, *, of_pod: bool = True) -> Causes:
    """Validate a pod spec that already has its defaults; ``of_pod`` is false for a template's."""
    mountable: dict[str, Tree] = {}
    yield from volumes(spec, path, mountable)
    yield from _containers(spec, path, mountable)
    yield from device_claims(spec, path)
    if "resources" in spec and spec.get("os") != {"name": "windows"}:
        yield from whole_resources(spec, path)
    if "overhead" in spec:
        yield from resources({"limits": spec["overhead"]}, f"{path}.overhead")
    if "hostnameOverride" in spec:
        yield from hostname_override(spec, f"{path}.hostnameOverride")
    if spec.get("hostNetwork"):
        yield from host_network(spec.get("containers") or [], f"{path}.containers", of_pod=of_pod)
    yield from one_of(spec, "restartPolicy", path, _RESTART, required=True)
    yield from one_of(spec, "dnsPolicy", path, _DNS, required=True)
    if "nodeSelector" in spec:
        yield from labels(spec["nodeSelector"], f"{path}.nodeSelector")
    for key, rule in _NAMED:
        if spec.get(key):
            yield from named(spec[key], f"{path}.{key}", rule)
    yield from pod_security(spec, path)
    yield from host_processes(spec, path)
    if "affinity" in spec:
        yield from affinity(spec["affinity"], f"{path}.affinity")
    yield from name_service(spec, path)
    yield from within(spec, "activeDeadlineSeconds", path, 1, _INT32_MAX)
    if "tolerations" in spec:
        yield from tolerations(spec["tolerations"], f"{path}.tolerations")
    if "topologySpreadConstraints" in spec:
        constraints = spec["topologySpreadConstraints"]
        yield from spread_constraints(constraints, f"{path}.topologySpreadConstraints")
    yield from _gates(spec, path)
    if spec.get("hostUsers") is False:
        for key, name in (("hostNetwork",) * 2, ("hostPID", "HostPID"), ("hostIPC", "HostIPC")):
            if spec.get(key):
                yield Cause.forbidden(f"{path}.{name}", "when `hostUsers` is false")
    for index, gate in enumerate(spec.get("readinessGates") or ()):
        kind = gate.get("conditionType", "")
        for fault in names.qualified_name(kind):
            yield Cause.invalid(f"{path}.readinessGates[{index}].conditionType", kind, fault)
    for index, alias in enumerate(spec.get("hostAliases") or ()):
        yield from host_alias(alias, f"{path}.hostAliases[{index}]")
    policies, is_set = ("PreemptLowerPriority", "Never"), "preemptionPolicy" in spec
    yield from one_of(spec, "preemptionPolicy", path, policies, required=is_set)
    system = (spec.get("os") or {}).get("name")
    if system == "":
        yield Cause.required(f"{path}.os.name")
    elif system == "windows":
        yield from on_windows(spec, path)
    elif "os" in spec and system not in _SYSTEMS:
        yield Cause.not_supported(f"{path}.os", system or "", _SYSTEMS)


def _gates(spec: Tree, path: str) -> Causes:
    seen: set[str] = set()
    for index, gate in enumerate(spec.get("schedulingGates") or ()):
        here, name = f"{path}.schedulingGates[{index}]", gate.get("name", "")
        yield from named(name, here, names.qualified_name)
        yield from unseen(name, here, seen)


def _containers(spec: Tree, path: str, mountable: Volumes) -> Causes:
    seen: set[str] = set()
    found, grace_s = spec.get("containers") or [], spec.get("terminationGracePeriodSeconds")
    if not found:
        yield Cause.required(f"{path}.containers")
    for index, each in enumerate(found):
        here = f"{path}.containers[{index}]"
        yield from container(each, here, spec, mountable)
        yield from probes_and_hooks(each, here, grace_s)
        yield from _unseen(each, here, seen)
    for index, each in enumerate(spec.get("initContainers") or ()):
        here = f"{path}.initContainers[{index}]"
        yield from container(each, here, spec, mountable)
        yield from _init(each, here, grace_s)
        yield from _unseen(each, here, seen)
    lasting = frozenset(seen)
    for index, each in enumerate(spec.get("ephemeralContainers") or ()):
        here = f"{path}.ephemeralContainers[{index}]"
        yield from container(each, here, spec, mountable)
        yield from _unseen(each, here, seen)
        yield from _ephemeral(each, here, lasting)
        yield from _whole_mounts(each, here)
    yield from host_ports(found, f"{path}.containers")


def _unseen(each: Tree, path: str, seen: set[str]) -> Causes:
    name = each.get("name") or ""
    if name and name in seen:
        yield Cause.duplicate(f"{path}.name", name)
    seen.add(name)


def _ephemeral(each: Tree, path: str, lasting: frozenset[str]) -> Causes:
    """Validate an ephemeral container; ``lasting`` names the regular and init containers."""
    target = each.get("targetContainerName")
    if target and target not in lasting:
        yield Cause.not_found(f"{path}.targetContainerName", target)
    for key in _NOT_EPHEMERAL:
        if each.get(key):
            yield Cause.forbidden(f"{path}.{key}", "cannot be set for an Ephemeral Container")


def _init(each: Tree, path: str, grace_s: int | None) -> Causes:
    policy = each.get("restartPolicy")
    if policy == "Always":
        yield from probes_and_hooks(each, path, grace_s)
        return
    for key in ("lifecycle", "livenessProbe", "readinessProbe", "startupProbe"):
        if key in each:
            yield Cause.forbidden(f"{path}.{key}", _INIT_ONLY)


def _whole_mounts(each: Tree, path: str) -> Causes:
    for mount, here in each_at(each, "volumeMounts", path):
        for key in ("subPath", "subPathExpr"):
            if key in mount:
                yield Cause.forbidden(f"{here}.{key}", "cannot be set for an Ephemeral Container")
