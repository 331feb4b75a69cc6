"""On the loopback network, a pod that answers for another pod is reported."""

import socket
from typing import Any

import pytest

from kube_actors import Cluster
from kube_actors.api import Object
from kube_actors.node.ports.expected import expected_ports


def pod(name: str, *args: str, **container: Any) -> Object:
    spec = {"containers": [{"name": "c", "image": "python", "args": list(args), **container}]}
    metadata = {"name": name, "namespace": "default", "labels": {"app": "a"}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def service(port: int, app: str = "a", namespace: str = "default") -> Object:
    spec = {"selector": {"app": app}, "ports": [{"port": 8000, "targetPort": port}]}
    metadata = {"name": "s", "namespace": namespace}
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}


def test_expected_ports_come_from_declarations_probes_and_services() -> None:
    probed = pod(
        "p",
        ports=[{"containerPort": 1, "protocol": "UDP"}],
        livenessProbe={"httpGet": {"port": 2}},
        startupProbe={"tcpSocket": {"port": 9, "host": "elsewhere"}},
    )
    services = [service(3), service(9, app="other"), service(9, namespace="other")]
    assert expected_ports(probed, services) == {("UDP", 1), ("TCP", 2), ("TCP", 3)}


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
async def test_only_the_pod_that_is_answered_for_is_warned(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kube_actors.node.ports.monitor.POLL_S", 0.1)
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    serve = f"import socket, time; s = socket.create_server(('', {port})); time.sleep(999)"
    async with Cluster(1, 1) as cluster:
        objects = [service(port), pod("server", "python", "-c", serve), pod("idle", "sleep", "999")]
        await cluster.client.apply(objects)
        watch = cluster.client.watch("events", field_selector="reason=PortConflict")
        async with watch:
            await anext(watch)
        [event] = await cluster.client.items("events", field_selector="reason=PortConflict")
        substituted = await cluster.client.items("events", field_selector="reason=ImageSubstituted")
    assert (event["type"], event["involvedObject"]["name"]) == ("Warning", "idle")
    assert event["message"].startswith(f"pod default/server listens on TCP port {port}")
    assert 'the built-in substitute "python"' in substituted[0]["message"]
