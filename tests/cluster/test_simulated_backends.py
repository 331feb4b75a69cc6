"""Simulated pods are never dialled, and what depends on them goes on without them.

Every ``connect`` is intercepted before the kernel sees it, so these tests can send nothing.
"""

import errno
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import anyio
import orjson
import pytest

from kube_actors import Cluster
from kube_actors.actor import Blob
from kube_actors.api import CNI_LABEL, Object, StatusError
from kube_actors.client import ApiRequest
from kube_actors.net.outbound import SimulatedAddress, connect_tcp, connect_udp
from kube_actors.proxy.table import RoutingTable
from tests.cluster.few_controllers import DEPLOYMENTS, SERVICES, only

pytestmark = pytest.mark.anyio

SCRIPT = "simulate.kube-actors.dev/"
BEHIND = {"service": {"namespace": "op", "name": "op"}}
AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
METRICS = "v1beta1.metrics.k8s.io"
BACKEND = """
{apiVersion: v1, kind: Namespace, metadata: {name: op}}
---
apiVersion: v1
kind: Pod
metadata: {name: op, namespace: op, labels: {app: op}}
spec: {containers: [{name: op, image: example/op:1}]}
---
apiVersion: v1
kind: Service
metadata: {name: op, namespace: op}
spec:
  type: LoadBalancer
  ipFamilyPolicy: PreferDualStack
  selector: {app: op}
  ports: [{port: 443, targetPort: 9443}]
"""


@pytest.fixture(autouse=True)
def dialled(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The hosts to which a connection was attempted; each attempt is refused."""
    hosts: list[str] = []

    def connect_ex(_: socket.socket, address: Any) -> int:
        hosts.append(address[0])
        return errno.ECONNREFUSED

    def connect(sock: socket.socket, address: Any) -> None:
        raise OSError(connect_ex(sock, address), "intercepted")

    monkeypatch.setattr(socket.socket, "connect_ex", connect_ex)
    monkeypatch.setattr(socket.socket, "connect", connect)
    return hosts


@asynccontextmanager
async def with_backend(**options: Any) -> AsyncIterator[Cluster]:
    async with Cluster(
        1,
        1,
        runtime="simulated",
        listen=None,
        seed=1,
        controllers=only(
            *DEPLOYMENTS, *SERVICES, "namespace", "garbage-collector", "resourcequota", "job"
        ),
        **options,
    ) as cluster:
        await apply(cluster, BACKEND)
        yield cluster


async def apply(cluster: Cluster, manifest: Any) -> None:
    await cluster.client.apply(manifest)
    await anyio.sleep(1)


def named(api_version: str, kind: str, name: str, **rest: Any) -> Object:
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **rest}


def webhook(client: Object, sort: str = "Validating", policy: str = "Fail") -> Object:
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"]}
    hook = {
        "name": "op.example.com",
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "failurePolicy": policy,
        "clientConfig": client,
        "rules": [{**rule, "resources": ["secrets"]}],
    }
    kind = f"{sort}WebhookConfiguration"
    return named("admissionregistration.k8s.io/v1", kind, "op", webhooks=[hook])


def api_service(name: str) -> Object:
    version, _, group = name.partition(".")
    spec = {"group": group, "version": version, "groupPriorityMinimum": 100, "versionPriority": 1}
    return named("apiregistration.k8s.io/v1", "APIService", name, spec={**spec, **BEHIND})


async def request(cluster: Cluster, path: str, body: Any = None) -> tuple[int, Any, str]:
    """Return status, body and warnings of a GET, or of a POST if there is a body."""
    method, sent = ("POST", orjson.dumps(body)) if body else ("GET", b"")
    response = await cluster.client.raw(ApiRequest(method, path, body=Blob(sent)))
    return response.status, orjson.loads(response.body), "\n".join(response.warnings)


async def create_secret(cluster: Cluster) -> tuple[int, str]:
    """Return the status, and the error message or else the warnings."""
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"generateName": "s"}}
    status, body, warnings = await request(cluster, "/api/v1/namespaces/default/secrets", secret)
    return status, body.get("message", warnings)


async def annotate(cluster: Cluster, kind: str, script: dict[str, Any]) -> None:
    patch = {"metadata": {"annotations": {SCRIPT + key: value for key, value in script.items()}}}
    await cluster.client.patch(kind, "op", patch, "op" if kind in ("pods", "services") else None)


@pytest.mark.parametrize(
    ("sort", "family"),
    [("Validating", "ipv4"), pytest.param("Mutating", "ipv6", marks=pytest.mark.system)],
)
async def test_a_webhook_admits_with_a_warning_unless_annotations_script_otherwise(
    sort: str, family: str, dialled: list[str]
) -> None:
    configurations = f"{sort.lower()}webhookconfigurations"
    admits = (
        'admission webhook "op.example.com" was not called and admits the request: '
        "pod op/op is simulated"
    )
    denied = 'admission webhook "op.example.com" denied the request: '
    failed = (
        'Internal error occurred: failed calling webhook "op.example.com": failed to call webhook: '
    )
    late = "context deadline exceeded (simulated)"
    steps: list[tuple[str, dict[str, Any], tuple[int, str], float]] = [
        ("pods", {}, (201, admits), 0),
        ("pods", {"webhook": "deny"}, (403, denied + "simulated denial"), 0),
        ("pods", {"webhook-message": "no secrets"}, (403, denied + "no secrets"), 0),
        ("services", {"webhook": "fail"}, (500, failed + "no secrets"), 0),
        (configurations, {"webhook": "allow", "webhook-s": "3"}, (201, admits), 3),
        (configurations, {"webhook-s": "inf"}, (500, failed + late), 10),
        (configurations, {"webhook-s": "0"}, (201, admits), 0),
    ]
    async with with_backend(ip_family=family) as cluster:
        await apply(cluster, webhook(BEHIND, sort))
        for kind, script, expected, virtual_s in steps:
            await annotate(cluster, kind, script)
            began_s = anyio.current_time()
            assert await create_secret(cluster) == expected
            assert round(anyio.current_time() - began_s) == virtual_s
        await apply(cluster, webhook(BEHIND, sort, "Ignore"))
        for outcome, status in (("fail", 201), ("deny", 403)):
            await annotate(cluster, configurations, {"webhook": outcome})
            assert (await create_secret(cluster))[0] == status
    assert dialled == []


async def test_a_conversion_webhook_changes_only_the_version(dialled: list[str]) -> None:
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"size": {"type": "integer"}}}}
    hook = {"conversionReviewVersions": ["v1"], "clientConfig": BEHIND}
    spec = {
        "group": "example.com",
        "scope": "Cluster",
        "names": {"kind": "Widget", "plural": "widgets"},
        "versions": [
            {"name": name, "served": True, "storage": name == "v1", "schema": schema}
            for name in ("v1", "v2")
        ],
        "conversion": {"strategy": "Webhook", "webhook": hook},
    }
    kind, path = "CustomResourceDefinition", "/apis/example.com/v2/widgets"
    async with with_backend() as cluster:
        await apply(
            cluster, named("apiextensions.k8s.io/v1", kind, "widgets.example.com", spec=spec)
        )
        for body in (named("example.com/v2", "Widget", "w", size=3), None):
            _, found, warnings = await request(cluster, path if body else f"{path}/w", body)
            assert (found["apiVersion"], found["size"]) == ("example.com/v2", 3)
            assert warnings.count("only apiVersion is changed") == 1
        await annotate(cluster, "pods", {"webhook": "fail"})
        status, found, _ = await request(cluster, f"{path}/w")
        assert (status, found["message"].rpartition(": ")[2]) == (500, "simulated failure")
    assert dialled == []


async def test_a_write_that_a_simulated_conversion_would_cut_short_is_refused() -> None:
    def version(name: str, own_field: str) -> Object:
        fields = {"size": {"type": "integer"}, own_field: {"type": "string"}}
        schema = {"openAPIV3Schema": {"type": "object", "properties": fields}}
        return {"name": name, "served": True, "storage": name == "v1", "schema": schema}

    hook = {"conversionReviewVersions": ["v1"], "clientConfig": BEHIND}
    spec = {
        "group": "example.com",
        "scope": "Cluster",
        "names": {"kind": "Widget", "plural": "widgets"},
        "versions": [version("v1", "old"), version("v2", "new")],
        "conversion": {"strategy": "Webhook", "webhook": hook},
    }
    kind = "CustomResourceDefinition"
    async with with_backend() as cluster:
        await apply(
            cluster, named("apiextensions.k8s.io/v1", kind, "widgets.example.com", spec=spec)
        )
        with pytest.raises(StatusError, match=r"would lose new: .* as example\.com/v1"):
            await cluster.client.create(named("example.com/v2", "Widget", "a", new="x"))
        stored = await cluster.client.create(named("example.com/v1", "Widget", "b", old="x"))
        _, seen, _ = await request(cluster, "/apis/example.com/v2/widgets/b")
        with pytest.raises(StatusError, match="would lose old"):
            await cluster.client.update(seen | {"size": 2})
        _, listed, _ = await request(cluster, "/apis/example.com/v1/widgets")
    assert listed["items"] == [stored]


async def test_no_made_up_address_is_dialled_by_any_route(dialled: list[str]) -> None:
    async with with_backend(ip_family="dual") as cluster:
        for target in ("pod/op:9443", "service/op:443", "node/node-1:9100"):
            with pytest.raises(StatusError, match="is simulated, so nothing listens") as caught:
                async with cluster.proxy(target, namespace="op"):
                    pass
            assert caught.value.code == 503
        with pytest.raises(StatusError, match="is simulated: it has no ports"):
            async with cluster.pod("op", "op").port_forward(9443) as stream:
                await stream.receive()
        pod, service = [await cluster.client.get(kind, "op", "op") for kind in ("pods", "services")]
        node = await cluster.client.get("nodes", "node-1")
        ingress = service["status"]["loadBalancer"]["ingress"]
        owners = {
            "pod op/op": [*(each["ip"] for each in pod["status"]["podIPs"])],
            "node node-1": [each["address"] for each in node["status"]["addresses"][:2]],
            "Service op/op": [*service["spec"]["clusterIPs"], *(each["ip"] for each in ingress)],
        }
        assert [*map(len, owners.values())] == [2, 2, 4]
        owners["pod op/op"].append(f"::ffff:{pod['status']['podIP']}")
        for owner, addresses in owners.items():
            for address in addresses:
                for connect in (connect_tcp, connect_udp):
                    with pytest.raises(SimulatedAddress, match=owner):
                        await connect(address, 443)
            await apply(cluster, webhook({"url": f"https://{addresses[0]}/"}))
            status, message = await create_secret(cluster)
            assert status == 500
            assert f"{owner}, so nothing was sent" in message
    assert dialled == []
    with pytest.raises(ConnectionRefusedError):
        await connect_tcp(pod["status"]["podIP"], 443)
    assert dialled == [pod["status"]["podIP"]], "the guard ends with its cluster"


async def test_addresses_that_the_user_gave_are_dialled_in_any_range(
    dialled: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    endpoints = named(
        "discovery.k8s.io/v1",
        "EndpointSlice",
        "mine",
        addressType="IPv4",
        endpoints=[{"addresses": ["10.64.0.200"]}],
        ports=[{"name": "", "port": 8443}],
    )
    endpoints["metadata"] |= {"namespace": "op", "labels": {"kubernetes.io/service-name": "op"}}
    async with with_backend() as cluster:
        await apply(cluster, endpoints)
        for client in (BEHIND, {"url": "https://10.1.0.77/"}):
            await apply(cluster, webhook(client))
            assert (await create_secret(cluster))[1].endswith("connection refused")
        with pytest.raises(StatusError, match="connection refused"):
            async with cluster.proxy("service/op:443", namespace="op"):
                pass
        assert dialled == ["10.64.0.200", "10.1.0.77", "10.64.0.200"]
        with pytest.raises(ConnectionRefusedError):
            await connect_tcp("10.1.0.1", 2379, guarded=False)
        # The node's made-up address is also one of this machine's.
        monkeypatch.setattr(socket.socket, "bind", lambda *_: None)
        await apply(cluster, webhook({"url": "https://10.1.0.1/"}))
        await create_secret(cluster)
        assert dialled[3:] == ["10.1.0.1", "10.1.0.1"]


async def test_the_node_of_a_pod_decides_whether_it_is_real(dialled: list[str]) -> None:
    node = named("v1", "Node", "f", spec={"podCIDR": "172.20.0.0/24"})
    node["metadata"]["annotations"] = {"kwok.x-k8s.io/node": "fake"}
    stages = Path(__file__).parents[2] / "examples" / "stages.yaml"
    async with Cluster(
        1,
        0,
        listen=None,
        seed=1,
        stages=stages,
        controllers=only(
            *DEPLOYMENTS, *SERVICES, "namespace", "garbage-collector", "resourcequota", "job"
        ),
    ) as cluster:
        await apply(cluster, node)
        await apply(cluster, BACKEND.replace("spec: {containers", "spec: {nodeName: f, containers"))
        await cluster.wait_for("pod/op", "Ready", namespace="op")
        await apply(cluster, webhook(BEHIND))
        assert (await create_secret(cluster))[0] == 201
        with pytest.raises(SimulatedAddress, match="pod op/op"):
            await connect_tcp("172.20.0.1", 9443)
        await cluster.client.patch("nodes", "f", {"metadata": {"labels": {CNI_LABEL: "true"}}})
        assert (await create_secret(cluster))[0] == 500
        assert dialled == ["172.20.0.1"]
        await cluster.client.delete("nodes", "f")
        assert "no endpoints available" in (await create_secret(cluster))[1]
        assert dialled == ["172.20.0.1"]


async def test_the_service_proxy_routes_to_no_simulated_pod() -> None:
    def backends() -> set[str]:
        routes = (route for route in table.routes().values() if route.service == "op/op")
        return {address for route in routes for address, _ in route.backends}

    async with with_backend() as cluster, anyio.create_task_group() as tasks:
        table = RoutingTable(cluster.client, "another", "", apart=False)
        await table.start(tasks)
        assert backends() == set()
        await cluster.client.patch("nodes", "node-1", {"metadata": {"labels": {CNI_LABEL: "true"}}})
        await table.changed()
        assert backends() == {"10.64.0.2"}
        tasks.cancel_scope.cancel()


@pytest.mark.system
async def test_an_api_service_is_not_stale_while_its_pod_is_unready() -> None:
    slow = BACKEND.replace("labels:", f"annotations: {{{SCRIPT}start-s: '60'}}, labels:")
    async with Cluster(
        1,
        1,
        runtime="simulated",
        listen=None,
        seed=1,
        controllers=only(
            *DEPLOYMENTS, *SERVICES, "namespace", "garbage-collector", "resourcequota", "job"
        ),
    ) as cluster:
        await apply(cluster, slow)
        await apply(cluster, api_service(METRICS))
        await cluster.wait_for(f"apiservice/{METRICS}", "Available=False", timeout_s=1)
        groups = await cluster.client.raw(ApiRequest("GET", "/apis", accept=AGGREGATED))
        assert b"PodMetrics" in groups.body
        assert b"Stale" not in groups.body


@pytest.mark.system
async def test_an_api_service_blocks_neither_discovery_nor_deletion(dialled: list[str]) -> None:
    name, path = "v1.op.example.com", "/apis/op.example.com/v1"
    async with with_backend() as cluster:
        await apply(cluster, api_service(name))
        await cluster.wait_for(f"apiservice/{name}", "Available", timeout_s=1)
        assert (await request(cluster, path))[1]["resources"] == []
        assert (await request(cluster, "/openapi/v3"))[1]["paths"].get(path[1:]) is None
        status, body, _ = await request(cluster, f"{path}/things")
        assert status == 503
        assert "pod op/op is simulated" in body["message"]
        await cluster.client.delete("namespaces", "op")
        await cluster.wait_for("namespace/op", "delete", timeout_s=60)
        await cluster.wait_for(f"apiservice/{name}", "Available=False", timeout_s=10)
        groups = await cluster.client.raw(ApiRequest("GET", "/apis", accept=AGGREGATED))
        assert b'"op.example.com"' in groups.body
        assert b"Stale" not in groups.body
    assert dialled == []


@pytest.mark.system
async def test_metrics_are_served_before_during_and_after_a_simulated_metrics_server() -> None:
    async def measured() -> Any:
        status, body, _ = await request(cluster, "/apis/metrics.k8s.io/v1beta1/pods")
        return [each["metadata"]["name"] for each in body["items"]] if status == 200 else status

    async with with_backend() as cluster:
        assert await measured() == ["op"]
        await cluster.client.create(api_service(METRICS))
        await anyio.sleep(1)
        assert await measured() == ["op"]
        await cluster.client.patch("pods", "op", {"metadata": {"labels": {"app": "no"}}}, "op")
        await anyio.sleep(1)
        assert await measured() == 503
        await cluster.client.delete("apiservices", METRICS)
        assert await measured() == ["op"]


@pytest.mark.system
async def test_the_metrics_api_service_of_earlier_releases_goes_unless_it_was_taken_over() -> None:
    taken_over = api_service(METRICS)
    taken_over["metadata"]["labels"] = {"kube-aggregator.kubernetes.io/automanaged": "onstart"}
    stored = {**taken_over, "spec": {**taken_over["spec"], "service": None}}
    async with with_backend() as cluster:
        for each, stays in ((stored, False), (taken_over, True)):
            await cluster.client.create(each)
            await anyio.sleep(1)
            listed = (await cluster.client.list("apiservices"))["items"]
            assert (METRICS in [item["metadata"]["name"] for item in listed]) == stays


async def test_load_balancers_get_an_address_unless_they_are_left_to_others() -> None:
    def service(name: str, annotations: Object, **more: Any) -> Object:
        spec = {"type": "LoadBalancer", "ports": [{"port": 80}], **more}
        metadata = {"name": name, "annotations": annotations}
        return {**named("v1", "Service", name, spec=spec), "metadata": metadata}

    async def addresses() -> dict[str, str]:
        return {
            each["metadata"]["name"]: ingress["ip"]
            for each in (await cluster.client.list("services", "default"))["items"]
            for ingress in each["status"]["loadBalancer"].get("ingress", ())
        }

    key = f"{SCRIPT}load-balancer"
    async with with_backend() as cluster:
        await apply(cluster, service("plain", {}, clusterIP="10.0.7.8"))
        await apply(cluster, service("held", {key: "pending"}, clusterIP="10.0.7.9"))
        await apply(cluster, service("classed", {}, loadBalancerClass="example.com/lb"))
        assert await addresses() == {"plain": "241.0.7.8"}
        patch = {"metadata": {"annotations": {key: None}}}
        await cluster.client.patch("services", "held", patch, "default")
        await anyio.sleep(1)
        assert await addresses() == {"plain": "241.0.7.8", "held": "241.0.7.9"}


async def test_hook_pods_finish_as_their_annotations_script() -> None:
    cases = {
        "test": ({"helm.sh/hook": "test"}, "Never", "Succeeded"),
        "install": ({"helm.sh/hook": "pre-install"}, "OnFailure", "Succeeded"),
        "sync": ({"argocd.argoproj.io/hook": "PreSync"}, "Never", "Succeeded"),
        "failing": ({"helm.sh/hook": "test", f"{SCRIPT}exit-code": "1"}, "Never", "Failed"),
        "server": ({"helm.sh/hook": "pre-install"}, "Always", "Running"),
        "plain": ({}, "Never", "Running"),
    }
    async with with_backend() as cluster:
        for name, (annotations, policy, phase) in cases.items():
            spec = {"restartPolicy": policy, "containers": [{"name": "c", "image": "any"}]}
            pod = named("v1", "Pod", name, spec=spec)
            pod["metadata"]["annotations"] = annotations
            await apply(cluster, pod)
            status = (await cluster.client.get("pods", name, "default"))["status"]
            assert (status["phase"], status["containerStatuses"][0]["restartCount"]) == (phase, 0)
            assert not status["containerStatuses"][0].get("lastState")
