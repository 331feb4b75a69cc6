"""Reads the file of ``kind create cluster --config``, and plans the nodes that it describes."""

from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final, Literal

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.cluster.config.cluster import MASTER_COUNTS, IpFamily
from kube_actors.cluster.config.nodes import NodeSpec
from kube_actors.serialization import Document, Malformed, StrictConverter

_OF_KUBEADM: Final = ("kubeadmConfigPatches", "kubeadmConfigPatchesJSON6902")
_OF_CONTAINERD: Final = ("containerdConfigPatches", "containerdConfigPatchesJSON6902")
_UNSUPPORTED: Final = {
    "": ("featureGates", "runtimeConfig", *_OF_KUBEADM, *_OF_CONTAINERD),
    "networking": ("podSubnet", "serviceSubnet", "disableDefaultCNI", "dnsSearch"),
    "nodes": ("extraPortMappings", *_OF_KUBEADM),
    "extraMounts": ("selinuxRelabel",),
}
"""The fields that are refused unless they are empty or false, by the section that has them."""
_DEFAULTED: Final = ("role", "ipFamily", "apiServerAddress", "kubeProxyMode", "propagation")
"""The fields in which kind reads an empty string as the default."""
_CONVERTER: Final = StrictConverter(camel=True)


@frozen
class _Mount:
    host_path: str
    container_path: str
    read_only: bool = False
    propagation: Literal["None", "HostToContainer"] = "None"

    def prepare(self, directory: Path) -> str:
        """Return this as an extra mount. Like Docker, create a missing directory."""
        if not (source := directory / self.host_path).exists():
            source.mkdir(parents=True)
        return f"{source}:{self.container_path}{':ro' if self.read_only else ''}"


@frozen
class _Node:
    role: Literal["control-plane", "worker"] = "control-plane"
    image: str = ""
    labels: Mapping[str, str | int | bool] = attrs.field(factory=dict)
    extra_mounts: tuple[_Mount, ...] = ()


@frozen
class _Networking:
    ip_family: IpFamily | None = None
    api_server_address: Literal["127.0.0.1"] = "127.0.0.1"
    api_server_port: int = 0
    # Services work alike in each of these modes.
    kube_proxy_mode: Literal["iptables", "ipvs", "nftables"] = "iptables"


@frozen
class KindConfig:
    """The supported fields of kind's ``Cluster``."""

    kind: Literal["Cluster"]
    api_version: Literal["kind.x-k8s.io/v1alpha4"]
    name: str = ""
    nodes: tuple[_Node, ...] = ()
    networking: _Networking = _Networking()

    def roles(self, default_count: int) -> list[str]:
        """Return each node's role. Without ``nodes``, the cluster has ``default_count`` nodes."""
        default = ["control-plane", *["worker"] * (default_count - 1)]
        return [node.role for node in self.nodes] or default

    def arguments(self, name: str, defaults: Sequence[NodeSpec], directory: Path) -> dict[str, Any]:
        """Return the arguments of ``Cluster`` that this file decides.

        The cluster has the nodes ``defaults``, unless the file lists nodes. These are then copies
        of the first default. Relative paths start at ``directory``. Raises InvalidConfig, OSError.
        """
        first = defaults[0]
        specs = [
            attrs.evolve(
                first,
                name="",
                labels={**first.labels, **_labels(node)},
                extra_mounts=[
                    *first.extra_mounts,
                    *(m.prepare(directory) for m in node.extra_mounts),
                ],
            )
            for node in self.nodes
        ] or list(defaults)
        counts = Counter[str]()
        for index, role in enumerate(self.roles(len(defaults))):
            counts[role] += 1
            if specs[index].name in ("", f"node-{index + 1}"):
                number = counts[role] if counts[role] > 1 else ""
                specs[index] = attrs.evolve(specs[index], name=f"{name}-{role}{number}")
        port = max(self.networking.api_server_port, 0)  # kind takes -1 for any port too.
        arguments = {"nodes": specs, "listen": f"127.0.0.1:{port}"}
        optional = {
            "masters": self.nodes and counts["control-plane"],
            "ip_family": self.networking.ip_family,
        }
        return arguments | {key: value for key, value in optional.items() if value}


DEFAULT_CONFIG: Final = KindConfig("Cluster", "kind.x-k8s.io/v1alpha4")


def _labels(node: _Node) -> dict[str, str]:
    return {
        key: value if isinstance(value, str) else str(value).lower()
        for key, value in node.labels.items()
    }


def read_config(document: Document) -> KindConfig:
    """Convert a configuration file. Raises InputError, which names the field and its line."""
    return document.convert(_convert)


def _convert(data: object) -> KindConfig:
    config = _CONVERTER.read(KindConfig, _supported(data, "", ""))
    masters = config.roles(1).count("control-plane")
    if masters not in MASTER_COUNTS:
        raise Malformed("nodes", f"expected 1, 3 or 5 with the role control-plane, not {masters}")
    if not -1 <= config.networking.api_server_port <= 65535:
        raise Malformed("networking.apiServerPort", "expected a port up to 65535, or 0 for any")
    return config


def _supported(data: object, section: str, path: str) -> object:
    """Return a section without its null and its unsupported fields. Raises Malformed."""
    if isinstance(data, list):
        return [_supported(each, section, f"{path}[{index}]") for index, each in enumerate(data)]
    if not isinstance(data, dict):
        return data
    kept = {}
    for key, value in data.items():
        where = f"{path}.{key}".lstrip(".")
        if key in _UNSUPPORTED[section]:
            if value:
                raise Malformed(where, "this field is not supported: remove it, or use kind itself")
        elif value is not None and not (value == "" and key in _DEFAULTED):
            kept[key] = _supported(value, key, where) if key in _UNSUPPORTED else value
    return kept
