"""Reads the file of ``kind create cluster --config``."""

from collections.abc import Mapping
from ipaddress import ip_address, ip_network
from typing import Any, Final, Literal

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api import DEFAULT_RELEASE, Release
from kube_actors.cluster.config.cluster import MASTER_COUNTS, IpFamily
from kube_actors.cluster.stand_ins.kind import containerd, kubeadm
from kube_actors.cluster.stand_ins.kind.kubeadm import UNSUPPORTED, Registration, Setting
from kube_actors.serialization import Document, Malformed, StrictConverter

_UNSUPPORTED: Final = {
    "": ("containerdConfigPatchesJSON6902",),
    "networking": ("disableDefaultCNI", "dnsSearch"),
    "nodes": (),
    "extraMounts": (),
    "extraPortMappings": (),
}
"""The fields that are refused unless they are empty or false, by the section that has them."""
_DEFAULTED: Final = (
    *("role", "ipFamily", "apiServerAddress", "kubeProxyMode", "propagation", "protocol"),
)
"""The fields in which kind reads an empty string as the default."""
_JSON_PATCHES: Final = "kubeadmConfigPatchesJSON6902"
_API_PORT: Final = 6443
_CONVERTER: Final = StrictConverter(camel=True)


@frozen
class _Mount:
    host_path: str
    container_path: str
    read_only: bool = False
    propagation: Literal["None", "HostToContainer"] = "None"
    selinux_relabel: bool = False  # Pods run with the user's own SELinux label.


@frozen
class _PortMapping:
    container_port: int
    host_port: int = 0
    listen_address: str = ""
    protocol: Literal["TCP", "UDP", "tcp", "udp"] = "TCP"


@frozen
class _Node:
    role: Literal["control-plane", "worker"] = "control-plane"
    image: str = ""
    labels: Mapping[str, str | int | bool] = attrs.field(factory=dict)
    extra_mounts: tuple[_Mount, ...] = ()
    extra_port_mappings: tuple[_PortMapping, ...] = ()
    kubeadm_config_patches: tuple[str, ...] = ()


@frozen
class _Networking:
    ip_family: IpFamily | None = None
    # The suite runs on this machine, so the API listens on loopback for either address.
    api_server_address: Literal["127.0.0.1", "0.0.0.0"] = "127.0.0.1"
    api_server_port: int = 0
    # Services work alike in each of these modes.
    kube_proxy_mode: Literal["iptables", "ipvs", "nftables"] = "iptables"
    # With or without these, a cluster takes addresses that are free on this machine.
    pod_subnet: str = ""
    service_subnet: str = ""


@frozen
class KindConfig:
    """The supported fields of kind's ``Cluster``."""

    kind: Literal["Cluster"]
    api_version: Literal["kind.x-k8s.io/v1alpha4"]
    name: str = ""
    nodes: tuple[_Node, ...] = ()
    networking: _Networking = _Networking()
    feature_gates: Mapping[str, bool] = attrs.field(factory=dict)
    runtime_config: Mapping[str, str | bool] = attrs.field(factory=dict)
    kubeadm_config_patches: tuple[str, ...] = ()
    containerd_config_patches: tuple[str, ...] = ()

    def roles(self, default_count: int) -> list[str]:
        """Return each node's role. Without ``nodes``, the cluster has ``default_count`` nodes."""
        default = ["control-plane", *["worker"] * (default_count - 1)]
        return [node.role for node in self.nodes] or default

    def registration(self, index: int) -> Registration:
        """Return what the kubeadm patches ask of a node. Raises Malformed."""
        # kubeadm gives every node the KubeletConfiguration of the first.
        first = self._settings(self._first).items()
        shared = {name: each for name, each in first if name.startswith("KubeletConfiguration.")}
        return kubeadm.read_registration(shared | self._settings(index))

    def api_settings(self, release: Release = DEFAULT_RELEASE) -> dict[str, Any]:
        """Return the fields of ``ApiServerConfig`` that this file sets. Raises Malformed."""
        gates = kubeadm.api_flag("feature-gates", self.feature_gates, "featureGates")
        versions = kubeadm.api_flag("runtime-config", self.runtime_config, "runtimeConfig")
        kubeadm.read_api_settings(gates, release)  # Other components get these in any case.
        return kubeadm.read_api_settings(gates | versions | self._settings(self._first), release)

    @property
    def _first(self) -> int:
        return self.roles(1).index("control-plane")

    def _settings(self, index: int) -> dict[str, Setting]:
        own = self.nodes[index].kubeadm_config_patches if self.nodes else ()
        patches = [
            Setting(text, f"{section}kubeadmConfigPatches[{number}]")
            for section, texts in (("", self.kubeadm_config_patches), (f"nodes[{index}].", own))
            for number, text in enumerate(texts)
        ]
        return kubeadm.read_patches(patches, joins=index != self._first)


DEFAULT_CONFIG: Final = KindConfig("Cluster", "kind.x-k8s.io/v1alpha4")


def read_config(document: Document) -> KindConfig:
    """Convert a configuration file. Raises InputError, which names the field and its line."""
    return document.convert(_convert)


def _convert(data: object) -> KindConfig:
    config = _CONVERTER.read(KindConfig, _supported(data, "", ""))
    masters = config.roles(1).count("control-plane")
    if masters not in MASTER_COUNTS:
        raise Malformed("nodes", f"expected 1, 3 or 5 with the role control-plane, not {masters}")
    _check_networking(config.networking)
    for index, node in enumerate(config.nodes):
        for number, mapping in enumerate(node.extra_port_mappings):
            _check_mapping(mapping, f"nodes[{index}].extraPortMappings[{number}]")
    for number, text in enumerate(config.containerd_config_patches):
        containerd.check_patch(text, f"containerdConfigPatches[{number}]")
    for index in range(len(config.roles(2))):  # Without ``nodes``, workers may join too.
        config.registration(index)
    config.api_settings()
    return config


def _check_networking(networking: _Networking) -> None:
    _check_host_port(networking.api_server_port, "networking.apiServerPort")
    for name, text in (("pod", networking.pod_subnet), ("service", networking.service_subnet)):
        try:
            for subnet in filter(None, text.split(",")):
                ip_network(subnet.strip(), strict=False)
        except ValueError:
            problem = f"expected a subnet such as 10.244.0.0/16, not {text!r}"
            raise Malformed(f"networking.{name}Subnet", problem) from None


def _check_host_port(port: int, path: str) -> None:
    if not -1 <= port <= 65535:  # kind takes -1 for any port too.
        raise Malformed(path, "expected a port up to 65535, or 0 for any")


def _check_mapping(mapping: _PortMapping, path: str) -> None:
    _check_host_port(mapping.host_port, f"{path}.hostPort")
    if not 0 < mapping.container_port <= 65535:
        raise Malformed(f"{path}.containerPort", "expected a port from 1 to 65535")
    if mapping.container_port == _API_PORT:
        problem = "the API server is not on a node here: set networking.apiServerPort instead"
        raise Malformed(f"{path}.containerPort", problem)
    try:
        ip_address(mapping.listen_address or "127.0.0.1")
    except ValueError:
        problem = f"expected an IP address, not {mapping.listen_address!r}"
        raise Malformed(f"{path}.listenAddress", problem) from None


def _check_json_patches(patches: object, path: str) -> None:
    if not isinstance(patches, list | None):
        raise Malformed(path, "expected a list")
    for number, patch in enumerate(patches or ()):
        kubeadm.check_json_patch(patch, f"{path}[{number}]")


def _supported(data: object, section: str, path: str) -> object:
    """Return a section without its null and its unsupported fields. Raises Malformed."""
    if isinstance(data, list):
        return [_supported(each, section, f"{path}[{index}]") for index, each in enumerate(data)]
    if not isinstance(data, dict):
        return data
    data, kept = dict(data), {}
    if section in ("", "nodes"):
        _check_json_patches(data.pop(_JSON_PATCHES, None), f"{path}.{_JSON_PATCHES}".lstrip("."))
    for key, value in data.items():
        where = f"{path}.{key}".lstrip(".")
        if key in _UNSUPPORTED[section]:
            if value:
                raise Malformed(where, f"this field is {UNSUPPORTED}")
        elif value is not None and not (value == "" and key in _DEFAULTED):
            kept[key] = _supported(value, key, where) if key in _UNSUPPORTED else value
    return kept
