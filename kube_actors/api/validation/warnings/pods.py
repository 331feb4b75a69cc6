"""Warnings for pods and pod templates (``pkg/api/pod/warnings.go``)."""

from collections.abc import Iterator

from kube_actors.api import names
from kube_actors.api.causes import Tree, quote
from kube_actors.api.containers import containers_at
from kube_actors.api.validation.numbers import each_at, repeated
from kube_actors.api.validation.pods.annotations import APP_ARMOR, SECCOMP, SECCOMP_OF_POD
from kube_actors.api.validation.warnings import networking, node_labels, storage, volumes

_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
_PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
_NO_POD = "labelSelector: a null labelSelector results in matching no pod"
_SYSCTLS = 'non-functional in v1.11+; use the "sysctls" field instead'
_NO_SECCOMP = 'non-functional in v1.27+; use the "seccompProfile" field instead'
_DEAD = {
    "scheduler.alpha.kubernetes.io/critical-pod": (
        'non-functional in v1.16+; use the "priorityClassName" field instead'
    ),
    "security.alpha.kubernetes.io/sysctls": _SYSCTLS,
    "security.alpha.kubernetes.io/unsafe-sysctls": _SYSCTLS,
}
_COMPARED_MAX = 16
"""How many earlier ports with the same number a port is compared to; keeps the work linear."""


def pod(tree: Tree, prefix: str) -> Iterator[str]:
    """Yield the warnings for a pod, or for a template whose field paths start with ``prefix``."""
    spec, path = tree["spec"], f"{prefix}spec"
    yield from _placement(spec, path)
    if notes := (tree.get("metadata") or {}).get("annotations"):
        for key, text in _annotations(notes, spec, of_pod=not prefix):
            yield f"{prefix}metadata.annotations[{key}]: {text}"
    for volume, here in each_at(spec, "volumes", path):
        yield from volumes.volume(volume, here)
    for field, key in (("hostAliases", "ip"), ("imagePullSecrets", "name")):
        values = [each.get(key, "") for each in spec.get(field) or ()]
        for index in repeated(values):
            yield f"{path}.{field}[{index}].{key}: duplicate {key} {quote(values[index])}"
    for secret, here in each_at(spec, "imagePullSecrets", path):
        if not secret:
            yield f'{here}.name: invalid empty name ""'
    ports: list[tuple[Tree, str]] = []
    for container, here in containers_at(spec, path):
        yield from _container(container, here)
        ports += each_at(container, "ports", here)
    yield from _ports(ports)
    if spec.get("terminationGracePeriodSeconds", 0) < 0:
        yield (
            f"{path}.terminationGracePeriodSeconds: must be >= 0; negative values are invalid and "
            "will be treated as 1"
        )
    yield from networking.addresses(spec.get("dnsConfig") or {}, "nameservers", f"{path}.dnsConfig")
    for alias, here in each_at(spec, "hostAliases", path):
        yield from networking.address(alias["ip"], f"{here}.ip")


def _placement(spec: Tree, path: str) -> Iterator[str]:
    for key in spec.get("nodeSelector") or ():
        yield from node_labels.label(key, f"{path}.nodeSelector[{key}]")
    for constraint, here in each_at(spec, "topologySpreadConstraints", path):
        yield from node_labels.label(constraint["topologyKey"], f"{here}.topologyKey", named=True)
        if "labelSelector" not in constraint:
            yield f"{here}.{_NO_POD}"
    for name, side in (spec.get("affinity") or {}).items():
        warn = _among_nodes if name == "nodeAffinity" else _among_pods
        yield from warn(side, f"{path}.affinity.{name}")


def _among_nodes(side: Tree, path: str) -> Iterator[str]:
    for term, here in each_at(
        side.get(_REQUIRED) or {}, "nodeSelectorTerms", f"{path}.{_REQUIRED}"
    ):
        yield from node_labels.term(term, here)
    for weighted, here in each_at(side, _PREFERRED, path):
        term = weighted["preference"]
        yield from node_labels.term(term, f"{here}.preference")
        for requirement, inside in each_at(term, "matchExpressions", f"{here}.preference"):
            for value, place in each_at(requirement, "values", inside):
                for fault in names.label_value(value):
                    yield f"{place}: {value} is invalid, {fault}"


def _among_pods(side: Tree, path: str) -> Iterator[str]:
    for term, here in each_at(side, _REQUIRED, path):
        if "labelSelector" not in term:
            yield f"{here}.{_NO_POD}"
    for weighted, here in each_at(side, _PREFERRED, path):
        if "labelSelector" not in weighted["podAffinityTerm"]:
            yield f"{here}.podAffinityTerm.{_NO_POD}"


def _annotations(notes: Tree, spec: Tree, *, of_pod: bool) -> Iterator[tuple[str, str]]:
    yield from ((key, text) for key, text in _DEAD.items() if key in notes)
    shared = spec.get("securityContext") or {}
    if SECCOMP_OF_POD in notes and "seccompProfile" not in shared:
        yield SECCOMP_OF_POD, _NO_SECCOMP
    for container, _ in containers_at(spec, ""):
        own, name = container.get("securityContext") or {}, container["name"]
        if SECCOMP + name in notes and "seccompProfile" not in own:
            yield SECCOMP + name, _NO_SECCOMP
        has_profile_field = "appArmorProfile" in own or "appArmorProfile" in shared
        if APP_ARMOR + name in notes and (of_pod or not has_profile_field):
            yield (
                APP_ARMOR + name,
                'deprecated since v1.30; use the "appArmorProfile" field instead',
            )


def _container(container: Tree, path: str) -> Iterator[str]:
    if container["resources"]:
        yield from storage.fractions(container["resources"], f"{path}.resources")
    variables = container.get("env") or []
    for index in repeated(each["name"] for each in variables):
        name, value = variables[index]["name"], variables[index].get("value", "")
        if f"$({name})" not in value or f"$({name})" == value:
            yield (
                f"{path}.env[{index}]: hides previous definition of {quote(name)}, "
                "which may be dropped when using apply"
            )


def _ports(ports: list[tuple[Tree, str]]) -> Iterator[str]:
    by_number: dict[tuple[int, str], list[tuple[Tree, str]]] = {}
    by_name: dict[str, str] = {}
    for port, here in ports:
        if "hostIP" in port and "hostPort" not in port:
            yield (
                f"{here}: hostIP set without hostPort: {{Name:{port.get('name', '')} HostPort:0 "
                f"ContainerPort:{port['containerPort']} Protocol:{port['protocol']} "
                f"HostIP:{port['hostIP']}}}"
            )
        before = by_number.setdefault((port["containerPort"], port["protocol"]), [])
        for other, there in before[:_COMPARED_MAX]:
            if clash := _clash(port, other):
                yield f"{here}: {clash} port definition with {there}"
        before.append((port, here))
        if "name" in port and (first := by_name.setdefault(port["name"], here)) != here:
            yield (
                f"{here}: duplicate port name {quote(port['name'])} with {first}, services and "
                f"probes that select ports by name will use {first}"
            )


def _clash(one: Tree, other: Tree) -> str:
    same_port = one.get("hostPort") == other.get("hostPort")
    if same_port and one.get("hostIP") == other.get("hostIP"):
        return "duplicate"
    if "hostPort" not in one or "hostPort" not in other:
        return "overlapping"
    return "dangerously ambiguous" if same_port and ("hostIP" in one) != ("hostIP" in other) else ""
