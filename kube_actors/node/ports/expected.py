"""The ports on which a pod is expected to answer. Pure."""

from collections.abc import Iterable

from kube_actors.api import Object, containers_of
from kube_actors.node.ports.sockets import Port
from kube_actors.node.runtimes import ProbeKind


def expected_ports(pod: Object, services: Iterable[Object]) -> set[Port]:
    """Return the ports that a pod declares, that its probes use, and that its Services target."""
    ports = set()
    for container in containers_of(pod["spec"]):
        for port in container.get("ports") or ():
            ports.add((port.get("protocol", "TCP"), port["containerPort"]))
        for kind in ProbeKind:
            probe = container.get(f"{kind}Probe") or {}
            action = probe.get("httpGet") or probe.get("tcpSocket") or probe.get("grpc")
            if action and not action.get("host"):
                ports.add(("TCP", action["port"]))
    namespace, labels = pod["metadata"]["namespace"], pod["metadata"].get("labels") or {}
    for service in services:
        selector = service["spec"].get("selector")
        is_near = service["metadata"]["namespace"] == namespace
        if is_near and selector and selector.items() <= labels.items():
            for port in service["spec"].get("ports") or ():
                ports.add((port.get("protocol", "TCP"), port.get("targetPort") or port["port"]))
    # A named port is among the declared ones.
    return {(protocol, number) for protocol, number in ports if isinstance(number, int)}
