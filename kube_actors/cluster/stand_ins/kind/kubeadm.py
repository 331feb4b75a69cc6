"""Reads ``kubeadmConfigPatches``. Each setting is honoured, harmless and ignored, or refused.

As in kind, each node applies the file's patches and then its own, and a later value replaces an
earlier one. The first control-plane node reads every document but ``JoinConfiguration``, and the
other nodes read only that.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from fnmatch import fnmatchcase
from typing import Any, Final, Literal, NamedTuple

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api import Kinds, Object, Release
from kube_actors.cluster.stand_ins.apiserver_flags import read_extra_args
from kube_actors.cluster.stand_ins.feature_gates import read_feature_gates, read_runtime_config
from kube_actors.cluster.stand_ins.server import Refused
from kube_actors.serialization import InputError, Malformed, StrictConverter, parse_document

UNSUPPORTED: Final = "not supported: remove it, or use kind itself"
_JOIN: Final = "JoinConfiguration"
_KUBEADM: Final = ("kubeadm.k8s.io/v1beta4", "kubeadm.k8s.io/v1beta3")
_API_VERSIONS: Final = {
    "ClusterConfiguration": _KUBEADM,
    "InitConfiguration": _KUBEADM,
    _JOIN: _KUBEADM,
    "KubeletConfiguration": ("kubelet.config.k8s.io/v1beta1",),
    "KubeProxyConfiguration": ("kubeproxy.config.k8s.io/v1alpha1",),
}
_API_FLAG: Final = "ClusterConfiguration.apiServer.extraArgs."
_KUBELET_FLAG: Final = "nodeRegistration.kubeletExtraArgs."
_LOGS_AND_RATES: Final = "v vmodule log-* logging-format profiling kube-api-qps kube-api-burst"
_HARMLESS: Final = tuple(
    prefix + name
    for prefix, names in {
        "*.": "metadata.* timeouts.* nodeRegistration.ignorePreflightErrors",
        "ClusterConfiguration.": """
            imageRepository *.imageRepository networking.podSubnet networking.serviceSubnet
            apiServer.certSANs apiServer.timeoutForControlPlane etcd.local.dataDir
            etcd.local.extraArgs.* scheduler.extraArgs.secure-port
            controllerManager.extraArgs.secure-port
        """,
        "ClusterConfiguration.*.extraArgs.": f"{_LOGS_AND_RATES} bind-address leader-elect-*",
        f"*.{_KUBELET_FLAG}": f"""
            {_LOGS_AND_RATES} authorization-mode cgroup-driver fail-swap-on image-gc-*
            serialize-image-pulls registry-qps registry-burst
        """,
        "KubeletConfiguration.": """
            logging.* kubeAPIQPS kubeAPIBurst cgroupDriver failSwapOn imageGC* serializeImagePulls
            maxParallelImagePulls registryPullQPS registryBurst containerLogMax*
        """,
        "KubeProxyConfiguration.": "metricsBindAddress mode conntrack.* iptables.* ipvs.*",
    }.items()
    for name in names.split()
)
"""Patterns of the settings that tune or expose a process which does not exist here."""
_ALREADY_SO: Final = {
    "ClusterConfiguration.networking.dnsDomain": "cluster.local",
    "KubeletConfiguration.clusterDomain": "cluster.local",
    "KubeletConfiguration.evictionHard.*": "0%",
    "KubeletConfiguration.podPidsLimit": -1,
}
"""Patterns of other settings, each with the value that describes a cluster here."""
_EFFECTS: Final = ("NoSchedule", "PreferNoSchedule", "NoExecute")
_CONVERTER: Final = StrictConverter()


class Setting(NamedTuple):
    """A value, and the path of the field in kind's file that gave it."""

    value: Any
    origin: str


@frozen
class Registration:
    """What the patches ask of one node. A field is None if they leave it alone.

    ``taints`` replace kubeadm's default, and ``kubelet_taints`` are added to them.
    """

    labels: Mapping[str, str] | None = None
    taints: tuple[Object, ...] | None = None
    kubelet_taints: tuple[Object, ...] = ()
    pods: int | None = None


@frozen
class _JsonPatch:
    group: str
    version: str
    kind: str
    patch: str


@frozen
class _Operation:
    op: Literal["add", "remove", "replace"]
    path: str
    value: Any = None


@frozen
class _Argument:
    name: str
    value: str | int | bool | None = None


@frozen
class _Taint:
    key: str
    effect: str
    value: str = ""


def text_of(value: object) -> str:
    """Return a YAML scalar as the string that a Go program reads."""
    return str(value).lower() if isinstance(value, bool) else str(value)


def read_patches(patches: Sequence[Setting], *, joins: bool) -> dict[str, Setting]:
    """Return the settings that a node reads, by names such as ``KubeletConfiguration.maxPods``.

    ``joins`` is false for the first control-plane node. Raises Malformed.
    """
    settings: dict[str, Setting] = {}
    for text, origin in patches:
        with _reading(origin):
            patch = parse_document(text).value or {}
            if not isinstance(patch, dict) or text_of(patch.get("kind")) not in _API_VERSIONS:
                raise ValueError(f"expected a patch whose kind is {', '.join(_API_VERSIONS)}")
            kind, version = patch.pop("kind"), patch.pop("apiVersion", None)
            if _applies(kind, version) and (kind == _JOIN) == joins:
                settings |= {name: Setting(value, origin) for name, value in _leaves(kind, patch)}
    return settings


def check_json_patch(entry: object, origin: str) -> None:
    """Raise Malformed, with the path ``origin``, unless a patch changes only harmless settings."""
    with _reading(origin):
        patch = _CONVERTER.read(_JsonPatch, entry)
        if not _applies(patch.kind, f"{patch.group}/{patch.version}"):
            return
        for operation in _CONVERTER.read(tuple[_Operation, ...], parse_document(patch.patch).value):
            keys = [key for key in operation.path.split("/") if key.strip("-0123456789")]
            if not _is_harmless(name := ".".join((patch.kind, *keys)), operation.value):
                raise ValueError(f"{name}: {UNSUPPORTED}")


def _applies(kind: str, version: str | None) -> bool:
    """Return whether kind applies a patch. It skips one for a version that it does not write."""
    return not version or version in _API_VERSIONS.get(kind, ())


def _is_harmless(name: str, value: object) -> bool:
    unchanged = (pattern for pattern, own in _ALREADY_SO.items() if value == own)
    return any(fnmatchcase(name, pattern) for pattern in (*_HARMLESS, *unchanged))


def _leaves(name: str, value: object) -> Iterator[tuple[str, object]]:
    if isinstance(value, list) and name.endswith(("extraArgs", "kubeletExtraArgs")):
        value = {each.name: each.value for each in _CONVERTER.read(tuple[_Argument, ...], value)}
    if isinstance(value, dict):
        for key, each in value.items():
            yield from _leaves(f"{name}.{key}", each)
    else:
        yield name, value


@contextmanager
def _reading(origin: str, name: str = "") -> Iterator[None]:
    try:
        yield
    except (Refused, ValueError) as error:
        # The line of an InputError counts from the start of the patch.
        problem = error.problem if isinstance(error, InputError) else error
        raise Malformed(origin, f"{name}: {problem}" if name else str(problem)) from None


def read_registration(settings: Mapping[str, Setting]) -> Registration:
    """Return what one node's settings ask of it. Raises Malformed for one that is not supported."""
    fields = {}
    # A flag of the kubelet overrides its configuration file, so flags are read last.
    for name in sorted(settings, key=lambda name: _KUBELET_FLAG in name):
        value, origin = settings[name]
        if value is None or name.startswith(_API_FLAG):
            continue
        with _reading(origin, name):
            if found := next((p for p in _OF_NODE if fnmatchcase(name, p)), None):
                field, read = _OF_NODE[found]
                fields[field] = read(value)
            elif name.endswith("rgs.feature-gates"):
                _gates(value)
            elif fnmatchcase(name, "Kube*.featureGates.*"):
                _gates(f"{name.rpartition('.')[2]}={text_of(value)}")
            elif not _is_harmless(name, value):
                raise ValueError(UNSUPPORTED)
    return Registration(**fields)


def read_api_settings(settings: Mapping[str, Setting], release: Release) -> dict[str, Any]:
    """Return values for fields of ``ApiServerConfig``. Raises Malformed."""
    flags = {
        name.removeprefix(_API_FLAG): setting
        for name, setting in settings.items()
        if name.startswith(_API_FLAG) and setting.value is not None
    }
    fields: dict[str, Any] = {}
    earlier = {}
    gates, versions = (flags.pop(n, Setting("", "")) for n in ("feature-gates", "runtime-config"))
    if gates.value or versions.value:
        with _reading(gates.origin):
            fields["feature_gates"] = enabled = read_feature_gates(_items(gates.value), release)
        with _reading(versions.origin):
            served = read_runtime_config(_items(versions.value), enabled, release).all()
        metrics = [kind for kind in release.kinds.all() if kind.group == "metrics.k8s.io"]
        fields["kinds"] = Kinds([*served, *metrics])
    for name, (value, origin) in flags.items():
        with _reading(origin):
            # Flags can conflict, so each is read together with those before it.
            earlier[name] = text_of(value)
            fields |= read_extra_args(earlier)
    return fields


def api_flag(name: str, assignments: Mapping[str, object], origin: str) -> dict[str, Setting]:
    """Return the setting that a field of kind's file, such as ``featureGates``, stands for."""
    text = ",".join(f"{key}={text_of(value)}" for key, value in assignments.items())
    return {_API_FLAG + name: Setting(text, origin)} if text else {}


def _items(value: object) -> list[str]:
    return [each.strip() for each in text_of(value).split(",") if each.strip()]


def _gates(value: object) -> frozenset[str]:
    return read_feature_gates(_items(value))


def _labels(value: object) -> dict[str, str]:
    pairs = [each.partition("=") for each in _items(value)]
    if not all(equals for _, equals, _ in pairs):
        raise ValueError(f"expected KEY=VALUE,…, not {value!r}")
    return {key.strip(): text.strip() for key, _, text in pairs}


def _taints(value: object) -> tuple[Object, ...]:
    taints = _CONVERTER.read(tuple[_Taint, ...], value)
    for taint in taints:
        if taint.effect not in _EFFECTS:
            raise ValueError(f"a taint's effect is {', '.join(_EFFECTS)}, not {taint.effect!r}")
    return tuple(attrs.asdict(each, filter=lambda _, text: text != "") for each in taints)


def _taints_of_flag(value: object) -> tuple[Object, ...]:
    taints = []
    for each in _items(value):
        pair, _, effect = each.partition(":")
        key, _, text = pair.partition("=")
        taints.append({"key": key, "value": text, "effect": effect})
    return _taints(taints)


def _pods(value: object) -> int:
    if not text_of(value).isdecimal():
        raise ValueError(f"expected a number of pods, not {value!r}")
    return int(text_of(value))


_OF_NODE: Final[dict[str, tuple[str, Callable[[object], Any]]]] = {
    f"*.{_KUBELET_FLAG}node-labels": ("labels", _labels),
    f"*.{_KUBELET_FLAG}register-with-taints": ("kubelet_taints", _taints_of_flag),
    f"*.{_KUBELET_FLAG}max-pods": ("pods", _pods),
    "*.nodeRegistration.taints": ("taints", _taints),
    "KubeletConfiguration.maxPods": ("pods", _pods),
}
"""For each pattern of a setting, the field of ``Registration`` and the function that reads it."""
