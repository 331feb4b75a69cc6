"""What pods are told about their own names."""

from typing import Any
from unittest.mock import Mock

from kube_actors.cluster.programs.hosts import ClusterHost
from kube_actors.node.name_files import hostname_of, hosts_file
from kube_actors.simulation.network import Network

DOMAIN = "cluster.local"


def pod(**spec: Any) -> dict[str, Any]:
    return {"metadata": {"name": "web-0", "namespace": "team"}, "spec": spec}


def test_a_pod_is_called_as_its_spec_says() -> None:
    for spec, expected in (
        ({}, "web-0"),
        ({"hostname": "db", "subdomain": "mysql"}, "db"),
        ({"subdomain": "mysql", "setHostnameAsFQDN": True}, "web-0.mysql.team.svc.cluster.local"),
        ({"setHostnameAsFQDN": True}, "web-0"),
        ({"hostname": "db", "hostnameOverride": "a.b", "setHostnameAsFQDN": True}, "a.b"),
        ({"hostNetwork": True}, "node-1"),
        ({"hostname": "a" * 62 + "-b"}, "a" * 62),
    ):
        assert hostname_of(pod(**spec), DOMAIN, "node-1") == expected
        simulated = ClusterHost(Network(Mock()), "10.1.0.2", "a", pod(nodeName="node-1", **spec))
        assert simulated.name == expected


def test_the_hosts_file_has_the_pods_names_and_its_aliases() -> None:
    aliases = [{"ip": "1.2.3.4", "hostnames": ["foo.local", "bar"]}]
    text = hosts_file(pod(subdomain="web", hostAliases=aliases), "10.1.0.2", DOMAIN, "host\n")
    lines = text.splitlines()
    assert lines[:2] == ["# Kubernetes-managed hosts file.", "127.0.0.1\tlocalhost"]
    assert "10.1.0.2\tweb-0.web.team.svc.cluster.local\tweb-0" in lines
    assert lines[-3:] == ["", "# Entries added by HostAliases.", "1.2.3.4\tfoo.local\tbar"]
    shared = hosts_file(pod(hostNetwork=True), "10.1.0.2", DOMAIN, "1.1.1.1 host\n")
    assert shared == "# Kubernetes-managed hosts file (host network).\n1.1.1.1 host\n"
