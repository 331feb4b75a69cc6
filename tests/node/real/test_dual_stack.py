"""IPv6 beside IPv4 in a network of the cluster's own, and packets that come late on both."""

from functools import partial

import pytest

from kube_actors.api import ipv6_counterpart
from tests.node.real.site import Site
from tests.node.real.test_network import WEB, node_address

pytestmark = pytest.mark.system


@pytest.fixture(scope="module")
def mode() -> str:
    return "process namespaces dual"


def test_pods_services_and_ports_of_nodes_answer_by_ipv6(site: Site) -> None:
    told = "env: [{name: A, valueFrom: {fieldRef: {fieldPath: status.podIPs}}}]"
    own = site.serving("client", 1, told)
    far = site.serving("web-2", 2, "ports: [{containerPort: 80, hostPort: 81}]")
    assert (
        site.exec("client", "echo $A; grep -c client /etc/hosts")
        == f"{own},{ipv6_counterpart(own)} 2"
    )
    six = f"{WEB}, ipFamilies: [IPv6]"
    made = site.make(
        "Service", "six", f"spec: {{{six}, type: NodePort, sessionAffinity: ClientIP}}"
    )
    site.make("Service", "bare", f"spec: {{{six}, clusterIP: None}}")
    both = site.make("Service", "both", f"spec: {{{WEB}, ipFamilyPolicy: RequireDualStack}}")
    first, second = both["spec"]["clusterIPs"]
    for where in (
        *(f"[{ipv6_counterpart(far)}]", "six", "bare", first, f"[{second}]"),
        f"[{ipv6_counterpart(node_address(site, 2))}]:81",
        f"[{ipv6_counterpart(node_address(site, 3))}]:{made['spec']['ports'][0]['nodePort']}",
    ):
        site.comes(partial(site.fetch, "client", where), "web-2")
    site.comes(partial(site.fetch, "web-2", "six"), "web-2")
    site.cluster.faults.partition("node/node-1", "node/node-2")
    site.comes(partial(site.fetch, "client", f"[{ipv6_counterpart(far)}]"), "-")


def test_policies_hold_for_both(site: Site) -> None:
    web, _ = (
        site.serving("web-1", 1, "ports: [{name: http, containerPort: 80}]"),
        site.serving("client", 2),
    )
    for whom, wanted in (
        ("ipBlock: {cidr: 0.0.0.0/0}", ["web-1", "-"]),
        ("ipBlock: {cidr: '::/0'}", ["-", "web-1"]),
        ("podSelector: {matchLabels: {app: client}}", ["web-1", "web-1"]),
    ):
        site.make(
            "NetworkPolicy",
            "p",
            f"spec: {{ingress: [{{from: [{{{whom}}}], ports: [{{port: http}}]}}]}}",
        )
        site.comes(
            lambda: [site.fetch("client", at) for at in (web, f"[{ipv6_counterpart(web)}]")], wanted
        )


def test_what_is_delayed_comes_late_and_whole(site: Site) -> None:
    far, _ = site.serving("web-3", 3), site.serving("client", 1)
    whole = site.exec("web-3", "head -c 100000 /dev/urandom | tee /tmp/f | md5sum")
    site.cluster.faults.delay("node/node-3", 0.1)
    for where in (far, f"[{ipv6_counterpart(far)}]"):
        timed = f"time -f %e wget -qO /dev/null {where}"
        # A handshake and an answer are two round trips.
        site.comes(lambda timed=timed: float(site.exec("client", timed)) >= 0.39, True)
        assert site.exec("client", f"wget -qO- {where}/f | md5sum") == whole
