"""A cluster that has no IPv4 at all."""

import subprocess
from functools import partial
from pathlib import Path

import pytest

from kube_actors import InvalidConfig
from kube_actors.testing import BlockingCluster
from tests.node.real.site import Site
from tests.node.real.test_contract import test_the_demos_application_runs  # noqa: F401
from tests.node.real.test_network import WEB, node_address

pytestmark = pytest.mark.system

ASK_THE_API = """python -c "from kubernetes import client, config; config.load_incluster_config()
print(client.VersionApi().get_code().major)" """


@pytest.fixture(scope="module")
def mode() -> str:
    return "process namespaces ipv6"


def test_pods_reach_each_other_services_names_and_the_api(site: Site) -> None:
    site.serving("client", 1)
    far = site.serving("web-2", 2, "ports: [{containerPort: 80, hostPort: 81}]")
    assert site.exec("client", "ip -4 address show eth0") == ""
    spec = site.make("Service", "web", f"spec: {{{WEB}, type: NodePort}}")["spec"]
    assert spec["ipFamilies"] == ["IPv6"]
    own = site.make("Service", "own", "spec: {clusterIP: None}")["spec"]
    assert own["ipFamilies"] == ["IPv6", "IPv4"]
    for where in (
        *(f"[{far}]", "web", f"[{node_address(site, 2)}]:81"),
        f"[{node_address(site, 3)}]:{spec['ports'][0]['nodePort']}",
    ):
        site.comes(partial(site.fetch, "client", where), "web-2")
    assert site.exec("client", ASK_THE_API) == "1"
    with site.https() as api:
        assert api.get(f"/api/v1/namespaces/{site.namespace}/services/web/proxy/").text == "web-2\n"
    for whom, wanted in (("other", "-"), ("client", "web-2")):
        rule = {"from": [{"podSelector": {"matchLabels": {"app": whom}}}]}
        site.make("NetworkPolicy", "p", spec={"ingress": [rule]})
        site.comes(partial(site.fetch, "client", "web"), wanted)
    site.cluster.faults.delay("node/node-2", 0.1)
    site.comes(lambda: float(site.exec("client", "time -f %e wget -qO /dev/null web")) > 0.39, True)


def test_a_load_balancer_leads_there_from_this_machine(site: Site) -> None:
    site.serving("web-1", 1)
    spec = "type: LoadBalancer, selector: {app: web}, ports: [{port: 8080, targetPort: 80}]"
    site.make("Service", "web", f"spec: {{{spec}}}")
    service = site.wait("service/web", "jsonpath={.status.loadBalancer.ingress}")
    address = service["status"]["loadBalancer"]["ingress"][0]["ip"]
    site.comes(lambda: subprocess.getoutput(f"busybox wget -Y off -qO- {address}:8080"), "web-1")


def test_other_nodes_have_its_family_and_a_directory_keeps_it(tmp_path: Path) -> None:
    cluster_of = partial(BlockingCluster, 1, 1, runtime="simulated", data_dir=tmp_path)
    with cluster_of(ip_family="ipv6") as cluster:
        cluster.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "foreign"}})
        for name in ("node-1", "foreign"):
            (block,) = cluster.wait_for(f"node/{name}", "jsonpath={.spec.podCIDR}")["spec"][
                "podCIDRs"
            ]
            assert block.endswith("/120")
    with pytest.raises(InvalidConfig, match="was made with IPv6 first"), cluster_of():
        pass
