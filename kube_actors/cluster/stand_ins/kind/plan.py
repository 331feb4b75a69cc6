"""Plans the cluster that a configuration file of kind describes."""

from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple, Self

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.cluster.cluster import Cluster
from kube_actors.cluster.config.nodes import NodeSpec
from kube_actors.cluster.stand_ins.kind.config import KindConfig
from kube_actors.cluster.stand_ins.kind.kubeadm import Registration, text_of
from kube_actors.cluster.stand_ins.kind.ports import PortMapping
from kube_actors.node import ExtraMount


class PlannedNode(NamedTuple):
    """A node, its role in kind, and what the kubeadm patches ask of it."""

    spec: NodeSpec
    role: str
    registration: Registration


@frozen
class KindPlan:
    """A configuration file, and the nodes of its cluster.

    A simulated node runs no program, so it gets neither mounts nor port mappings.
    """

    config: KindConfig
    nodes: tuple[PlannedNode, ...]

    @classmethod
    def of(
        cls, config: KindConfig, name: str, defaults: Sequence[NodeSpec], directory: Path
    ) -> Self:
        """Plan the cluster ``name``. Raises InvalidConfig.

        It has the nodes ``defaults``, unless the file lists nodes. These are then copies of the
        first default. Relative paths start at ``directory``.
        """
        counts, nodes = Counter[str](), []
        for index, role in enumerate(config.roles(len(defaults))):
            counts[role] += 1
            spec, registration = defaults[0 if config.nodes else index], config.registration(index)
            listed = config.nodes[index] if config.nodes else None
            if listed or spec.name in ("", f"node-{index + 1}"):
                number = counts[role] if counts[role] > 1 else ""
                spec = attrs.evolve(spec, name=f"{name}-{role}{number}")
            # kind passes ``labels`` as the kubelet's flag node-labels, which a patch replaces.
            if (labels := registration.labels) is None:
                labels = {k: text_of(v) for k, v in listed.labels.items()} if listed else {}
            mounts = [
                f"{directory / each.host_path}:{each.container_path}{':ro' * each.read_only}"
                for each in (listed.extra_mounts if listed and spec.runtime != "simulated" else ())
            ]
            spec = attrs.evolve(
                spec,
                labels={**spec.labels, **labels},
                pods=registration.pods or spec.pods,
                extra_mounts=[*spec.extra_mounts, *mounts],
            )
            nodes.append(PlannedNode(spec, role, registration))
        return cls(config, tuple(nodes))

    def arguments(self) -> dict[str, Any]:
        """Return the arguments of ``Cluster`` that the file decides."""
        config = self.config
        listen = f"127.0.0.1:{max(config.networking.api_server_port, 0)}"
        arguments = {"nodes": [node.spec for node in self.nodes], "listen": listen}
        optional = {
            "masters": config.nodes and config.roles(1).count("control-plane"),
            "ip_family": config.networking.ip_family,
        }
        return arguments | {key: value for key, value in optional.items() if value}

    def port_mappings(self) -> list[PortMapping]:
        """Return the ports to open: on loopback, unless the file names another address.

        A mapping without a ``hostPort`` is left out, because only Docker could tell its port.
        """
        loopback = "::1" if self.config.networking.ip_family == "ipv6" else "127.0.0.1"
        return [
            PortMapping(
                each.listen_address or loopback,
                each.host_port,
                each.protocol.upper(),
                node.spec.name,
                each.container_port,
            )
            for node, listed in zip(self.nodes, self.config.nodes, strict=False)
            for each in listed.extra_port_mappings
            if each.host_port > 0 and node.spec.runtime != "simulated"
        ]

    def create_mount_sources(self) -> None:
        """Like Docker, create a directory for each missing path of a mount. Raises OSError."""
        for node in self.nodes:
            for mount in map(ExtraMount.parse, node.spec.extra_mounts):
                if not (source := Path(mount.host_path)).exists():
                    source.mkdir(parents=True)

    def configure_api(self, cluster: Cluster) -> None:
        """Give the file's settings to the API servers of a cluster that has not started."""
        settings = self.config.api_settings(cluster.config.release)
        plugins = (*cluster.config.admission_plugins, *settings.get("admission_plugins", ()))
        settings["admission_plugins"] = plugins
        cluster._plan = attrs.evolve(cluster._plan, api_settings=settings)
