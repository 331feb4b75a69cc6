"""Reads a pod's security context, limits and namespaces, and lists unenforced fields. Pure."""

from collections.abc import Container

from attrs import evolve

from kube_actors.api import Amounts, Object, containers_of, in_units, pod_requests, read_amounts
from kube_actors.net.namespaces import HostPort
from kube_actors.node.runtimes import OF_USER_NAMESPACE, Limits, SandboxConfig, Security

_FEATURES_BY_KEY = (
    *("appArmorProfile", "capabilities", "fsGroup", "hostPID", "localhostProfile", "privileged"),
    *("readOnlyRootFilesystem", "resourceClaims", "seLinuxOptions", "supplementalGroups"),
    *("dnsConfig", "hostAliases", "volumeDevices"),
)
_FEATURES_BY_VALUE = (
    ("recursiveReadOnly", "Enabled", "recursiveReadOnly"),
    ("allowPrivilegeEscalation", False, "allowPrivilegeEscalation"),
    ("hostUsers", False, "hostUsers"),
    ("medium", "Memory", "emptyDir.medium"),
    ("mountPropagation", "Bidirectional", "Bidirectional mountPropagation"),
    ("procMount", "Unmasked", "procMount"),
    ("supplementalGroupsPolicy", "Strict", "supplementalGroupsPolicy"),
    ("type", "RuntimeDefault", "seccompProfile"),
)
_WITH_VALUES = frozenset(key for key, _, _ in _FEATURES_BY_VALUE)
# Not hostPID: the machine's PID namespace leads to its files, through /proc/PID/root and nsenter.
_HOST_NAMESPACES = {"hostNetwork": "net", "hostIPC": "ipc"}


def security_of(pod: Object, container: Object) -> Security:
    """Return a container's effective ``securityContext``: its own fields override the pod's."""
    context = _context(pod["spec"]) | _context(container)
    capabilities = context.get("capabilities") or {}
    add, drop = (
        tuple(name.upper().removeprefix("CAP_") for name in capabilities.get(which) or ())
        for which in ("add", "drop")
    )
    groups = (context.get("fsGroup"), *(context.get("supplementalGroups") or ()))
    profile = context.get("seccompProfile") or {}
    return Security(
        user=context.get("runAsUser"),
        group=context.get("runAsGroup"),
        groups=tuple(each for each in groups if each is not None),
        non_root=bool(context.get("runAsNonRoot")),
        add=add,
        drop=drop,
        privileged=bool(context.get("privileged")),
        no_new_privileges=context.get("allowPrivilegeEscalation") is False,
        read_only_root=bool(context.get("readOnlyRootFilesystem")),
        seccomp=profile.get("type") == "RuntimeDefault",
        seccomp_file=profile.get("localhostProfile"),
    )


def limits_of(pod: Object, container: Object) -> Limits:
    """Return a container's CPU request and its limits, capped by the pod-level limits."""
    own, whole = _limits(container), _limits(pod["spec"])
    whole = evolve(whole, request_m=_cpu_m(pod_requests(pod["spec"])))
    if own == whole == Limits():
        return own
    pairs = ((own.cpu_m, whole.cpu_m), (own.memory_bytes, whole.memory_bytes))
    cpu_m, memory_bytes = (min(pair) or max(pair) for pair in pairs)
    requests = read_amounts((container.get("resources") or {}).get("requests"))
    return Limits(cpu_m, memory_bytes, whole, _cpu_m(requests))


def _cpu_m(amounts: Amounts) -> int:
    return in_units(amounts).get("cpu", 0)


def _limits(holder: Object) -> Limits:
    if not (declared := (holder.get("resources") or {}).get("limits")):
        return Limits()
    limits = in_units(read_amounts(declared))
    return Limits(limits.get("cpu", 0), limits.get("memory", 0))


def with_namespaces(config: SandboxConfig, spec: Object) -> SandboxConfig:
    """Add the pod's shared and host namespaces, security settings and host ports to ``config``."""
    every = containers_of(spec)
    return evolve(
        config,
        of_node=tuple(name for field, name in _HOST_NAMESPACES.items() if spec.get(field)),
        shares_processes=bool(spec.get("shareProcessNamespace")),
        privileged=any(_context(each).get("privileged") for each in every),
        fs_group=_context(spec).get("fsGroup"),
        sysctls=_sysctls(spec),
        ports=_host_ports(spec),
    )


def _sysctls(spec: Object) -> tuple[tuple[str, str], ...]:
    declared = _context(spec).get("sysctls") or ()
    return tuple((each["name"].replace("/", "."), each["value"]) for each in declared)


def _host_ports(spec: Object) -> tuple[HostPort, ...]:
    every = () if spec.get("hostNetwork") else containers_of(spec)
    return tuple(
        HostPort(p.get("protocol", "TCP"), p["hostPort"], p["containerPort"], p.get("hostIP", ""))
        for each in every
        for p in each.get("ports") or ()
        if p.get("hostPort")
    )


def unenforced(spec: Object, enforced: Container[str]) -> list[str]:
    """List the features a pod requests that the runtime does not enforce; the pod still runs."""
    every = containers_of(spec)
    contexts = [_context(each) for each in (spec, *every)]
    places = (
        *(spec, *every, *contexts),
        *(each.get("seccompProfile") or {} for each in contexts),
        *(mount for each in every for mount in each.get("volumeMounts") or ()),
        *(each.get("emptyDir") or {} for each in spec.get("volumes") or ()),
    )
    own = {each["name"] for each in spec.get("volumes") or () if "emptyDir" in each}
    both_ways = {each["name"] for each in places if each.get("mountPropagation") == "Bidirectional"}
    set_keys = {key for each in places for key, value in each.items() if value}
    values = [(key, e[key]) for e in places for key in e.keys() & _WITH_VALUES]
    features = {
        **{key: key in set_keys for key in _FEATURES_BY_KEY},
        **{name: (key, value) in values for key, value, name in _FEATURES_BY_VALUE},
        **{f"{name.partition('.')[0]} sysctls": True for name, _ in _sysctls(spec)},
        "mountPropagation out of the pod": bool(both_ways - own),
        "SYS_PTRACE among other containers": any(_traces_others(spec, each) for each in every),
        "the machine's devices": any(each.get("privileged") for each in contexts),
        "hostPort": bool(_host_ports(spec)),
        "limits": any(_limits(each) != Limits() for each in every),
        "requests.cpu": "resources" in set_keys and bool(_cpu_m(pod_requests(spec))),
        "added capabilities": "capabilities" in set_keys
        and any(_adds_host_capabilities(spec, e) for e in every),
        "the pod's own limits": _limits(spec) != Limits(),
    }
    return [name for name, is_used in features.items() if is_used and name not in enforced]


def _adds_host_capabilities(spec: Object, container: Object) -> bool:
    return not OF_USER_NAMESPACE.issuperset(security_of({"spec": spec}, container).add)


def _traces_others(spec: Object, container: Object) -> bool:
    if not (spec.get("shareProcessNamespace") or container.get("targetContainerName")):
        return False
    security = security_of({"spec": spec}, container)
    return "SYS_PTRACE" in security.capabilities and not security.privileged


def _context(holder: Object) -> Object:
    return holder.get("securityContext") or {}
