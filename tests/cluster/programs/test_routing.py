"""DNS, Services and NetworkPolicies on the simulated network, as a pod sees them."""

import socket

import anyio
import pytest

from kube_actors import InvalidConfig, Timings
from kube_actors.api import with_port
from kube_actors.plugins import HttpClient
from tests.cluster.programs.harness import UDP, fetch, ping, pod, running_pods, service

pytestmark = pytest.mark.anyio

SHOP = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}


async def test_names_resolve_by_search_path_aliases_and_stand_ins():
    def alias(name, target):
        return service(name, type="ExternalName", externalName=target)

    aliases = [{"ip": "10.0.0.77", "hostnames": ["legacy.test"]}]
    async with running_pods(
        service(
            "web", {"simulate.kube-actors.dev/hosts": "pay.test, *.s3.test"}, clusterIP="10.0.0.77"
        ),
        service("db", clusterIP="None"),
        service("empty", clusterIP="None"),
        alias("inner", "web.default.svc.cluster.local"),
        alias("pay", "pay.test"),
        alias("lost", "lost.test"),
        *(pod(name, app="db", hostname=name, subdomain="db") for name in ("db-0", "db-1")),
        pod("web"),
        pod("a", hostAliases=aliases),
        SHOP,
        pod("b", namespace="shop"),
        pod("c", namespace="shop", dnsConfig={"searches": ["default.svc.cluster.local"]}),
    ) as (_, pods):
        names = "web WEB.default web.default.svc.cluster.local. legacy.test inner pay x.s3.test"
        assert [await fetch(pods["a"], name) for name in names.split()] == ["web"] * 7
        assert set(pods["a"].resolve("db")) == {pods["db-0"].ip, pods["db-1"].ip}
        assert await fetch(pods["b"], "db-1.db.default") == "db-1"
        assert await fetch(pods["c"], "web") == "web"
        for host, error, text in [
            ("web", socket.gaierror, "not a Service"),
            ("db-2.db.default", socket.gaierror, "no ready endpoints"),
            ("empty.default", ConnectionRefusedError, "no ready endpoints"),
            ("legacy.test", socket.gaierror, "simulate.kube-actors.dev/hosts: legacy.test"),
            ("lost.default", socket.gaierror, "lost.test is outside"),
            ("192.0.2.1", ConnectionRefusedError, "outside the simulated cluster"),
        ]:
            with pytest.raises(error, match=text):
                await pods["b"].http.get(f"http://{host}")


@pytest.mark.parametrize(
    "family",
    [
        "ipv4",
        pytest.param("ipv6", marks=pytest.mark.system),
        pytest.param("dual", marks=pytest.mark.system),
    ],
)
async def test_services_node_ports_host_ports_and_the_api_are_reachable(family):
    async with running_pods(
        service("web", type="NodePort", ipFamilyPolicy="PreferDualStack"),
        service("agent"),
        service("scripted"),
        pod("web", 2, container={"ports": [{"containerPort": 80, "hostPort": 8000}]}),
        pod("agent", 2, hostNetwork=True),
        pod("scripted", image="other"),
        pod("a"),
        ip_family=family,
    ) as (cluster, pods):
        spec, node = (await cluster.client.get("services", "web"))["spec"], pods["agent"].ip
        places = [(node, spec["ports"][0]["nodePort"]), (node, 8000), ("web", 80)]
        for place in [*places, *((ip, 80) for ip in spec["clusterIPs"])]:
            assert await fetch(pods["a"], with_port(*place)) == "web", place
        assert await ping(pods["a"], "web") == (spec["clusterIP"], UDP)
        assert await fetch(pods["a"], "agent") == "agent"
        assert await fetch(pods["a"], "localhost") == "a"
        assert await fetch(pods["a"], "scripted") == "ConnectionRefusedError"
        url = "https://kubernetes.default.svc/api/v1/nodes"
        token = {"authorization": f"Bearer {cluster.keys.admin_token}"}
        assert (await pods["a"].http.get(url)).status == 403
        assert len((await pods["a"].http.get(url, headers=token)).json()["items"]) == 2

        async def resolve(host, port):
            return f"sandbox/node-2/{pods['web'].ip}", port

        assert (await HttpClient(cluster.actor, resolve).get("http://any")).text == "web"


@pytest.mark.system
async def test_endpoints_reach_each_node_after_its_own_lag_and_not_across_a_partition():
    objects = service("web"), pod("web"), pod("next"), pod("a", 1), pod("b", 2)
    async with running_pods(*objects, timings=Timings(endpoint_lag_s=4)) as (cluster, pods):
        await anyio.sleep(4)
        await cluster.client.apply(service("web", selector={"app": "next"}))
        began_s, lags = anyio.current_time(), {}
        for _ in range(90):
            await anyio.sleep(0.05)
            for name in "ab":
                if await fetch(pods[name], "web") == "next":
                    lags.setdefault(name, anyio.current_time() - began_s)
        assert all(2 <= lags[name] <= 4.2 for name in "ab")
        with cluster.faults.partition("node/node-2", "master/1"):
            await cluster.client.apply(service("web"))
            await anyio.sleep(5)
            assert [await fetch(pods[name], "web") for name in "ab"] == ["web", "next"]


async def test_a_new_pod_and_a_single_request_of_the_test_see_a_ready_service_at_once():
    timings = Timings(endpoint_lag_s=60)
    async with running_pods(service("web"), pod("web"), timings=timings) as (cluster, pods):
        await cluster.client.apply(pod("a", 2))
        await anyio.sleep(1)
        assert await fetch(pods["a"], "web") == await fetch(cluster, "web") == "web"
        await cluster.client.apply(service("web", selector={"app": "a"}))
        await anyio.sleep(1)
        assert await fetch(cluster, "web") == "a"


@pytest.mark.system
async def test_a_deleted_pod_refuses_requests_unless_its_pre_stop_hook_sleeps():
    commands = {"none": ["true"], "direct": ["/bin/sleep", "1"], "shell": ["sh", "-c", "sleep 1s"]}
    hooks = {name: {"preStop": {"exec": {"command": argv}}} for name, argv in commands.items()}
    leaving = [pod(name, app="web", container={"lifecycle": hooks[name]}) for name in hooks]
    refused = set()
    async with running_pods(service("web"), pod("web"), pod("a"), *leaving) as (cluster, pods):
        for name in hooks:
            for step in range(50):
                if step == 10:
                    await cluster.client.delete("pods", name)
                await anyio.sleep(0.03)
                for who, client in (("pod", pods["a"]), ("test", cluster)):
                    if "Error" in await fetch(client, "web"):
                        refused.add((name, who))
    assert refused == {("none", "pod"), ("none", "test")}


async def test_a_udp_flow_moves_on_when_its_pod_is_replaced():
    async with running_pods(service("web"), pod("web"), pod("a")) as (cluster, pods):
        await cluster.client.delete("pods", "web")
        await cluster.client.apply(pod("next", 2, app="web"))
        await anyio.sleep(0.1)
        with pods["a"].udp_socket() as udp, anyio.fail_after(2):
            await udp.sendto(b"lost", "web", UDP)
            await anyio.sleep(1)
            await udp.sendto(b"found", "web", UDP)
            assert (await udp.receive())[0] == b"found"


@pytest.mark.parametrize("lag_s", [-1, float("nan"), float("inf")])
def test_an_impossible_lag_is_rejected(lag_s):
    with pytest.raises(InvalidConfig, match="endpoint_lag_s"):
        Timings(endpoint_lag_s=lag_s)


def policy(app, side, *rules):
    spec = {"podSelector": {"matchLabels": {"app": app}}, "policyTypes": [side]}
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": "policy"},
        "spec": {**spec, side.lower(): list(rules)},
    }


async def test_network_policies_decide_new_flows_and_spare_probes():
    web = {
        "ports": [{"name": "http", "containerPort": 80}],
        "readinessProbe": {"httpGet": {"port": 80}, "periodSeconds": 1, "failureThreshold": 1},
    }
    objects = SHOP, service("web"), pod("web", container=web), pod("a"), pod("b", namespace="shop")
    async with running_pods(*objects) as (cluster, pods):
        shop = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "shop"}}}
        not_a = {"ipBlock": {"cidr": "10.0.0.0/8", "except": [f"{pods['a'].ip}/32"]}}
        dns, neighbours = {"ports": [{"protocol": "UDP", "port": 53}]}, [{"podSelector": {}}]
        for arguments, expected in [
            (("web", "Ingress"), ""),
            (("web", "Ingress", {}), "a b udp"),
            (("web", "Ingress", {"from": neighbours}), "a"),
            (("web", "Ingress", {"from": [shop]}), "b udp"),
            (("web", "Ingress", {"from": [not_a], "ports": [{"port": "http"}]}), "b"),
            (("web", "Ingress", {"ports": [{"port": 1, "endPort": 80}]}), "a b"),
            (("web", "Ingress", {"ports": [{"port": 81}, {"protocol": "UDP"}]}), "udp"),
            (("web", "Egress"), "a b udp"),
            (("a", "Egress", dns), "b udp"),
            (("a", "Egress", {"to": neighbours}), "b udp"),
            (("a", "Egress", {"to": neighbours}, dns), "a b udp"),
        ]:
            await cluster.client.apply(policy(*arguments))
            await anyio.sleep(1)
            passed = [name for name in "ab" if await fetch(pods[name], "web.default") == "web"]
            passed += ["udp"] if await ping(pods["b"], "web.default") else []
            assert passed == expected.split(), arguments
            assert await fetch(cluster, "web") == "web"
        assert await fetch(pods["a"], "kubernetes:443") == "TimeoutError"
