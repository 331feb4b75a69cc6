"""A kubelet with a client certificate at the HTTPS door: the same rights as through the channel."""

import random
import time
from collections.abc import Callable
from pathlib import Path

import orjson
import pytest

from kube_actors.apiserver.auth import KeyPair, issue_client, kubeconfig
from tests.apiserver.auth.node.kubelets import PODS, SPACE, pod, secret
from tests.apiserver.test_kubectl import Site, site

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]


def kubelet(s: Site, node: str) -> KeyPair:
    entropy, user = random.Random(node).randbytes, f"system:node:{node}"
    groups = ["system:nodes"]
    return issue_client(s.authority, user, groups, now_s=time.time(), entropy=entropy)


async def furnish(s: Site) -> None:
    for number in "12":
        await s.world.ok("POST", f"{SPACE}/secrets", {"metadata": {"name": f"s{number}"}})
        bound = pod(f"p{number}", f"n{number}", volumes=[secret(f"s{number}")])
        await s.world.ok("POST", PODS, bound)


async def test_a_certificate_makes_a_node_and_its_pods_what_it_may_read(tmp_path: Path) -> None:
    async with site(tmp_path) as s:
        await furnish(s)
        node = kubelet(s, "n1")
        assert (await s.get(f"{SPACE}/secrets/s1", client=node))[0] == 200
        status, body = await s.get(f"{SPACE}/secrets/s2", client=node)
        message = orjson.loads(body)["message"]
        assert (status, message) == (
            403,
            'secrets "s2" is forbidden: User "system:node:n1" cannot get resource "secrets" in API '
            'group "" in the namespace "default": node: no relationship found between node '
            "'n1' and "
            "this object",
        )
        assert (await s.get("/api/v1/pods?fieldSelector=spec.nodeName%3Dn1", client=node))[0] == 200
        assert (await s.get("/api/v1/pods", client=node))[0] == 403
        assert (await s.get("/api/v1/secrets", client=node))[0] == 403
        # A name without the group is nobody's.
        user, entropy = "system:node:n1", random.Random(9).randbytes
        plain = issue_client(s.authority, user, now_s=time.time(), entropy=entropy)
        assert (await s.get(f"{SPACE}/secrets/s1", client=plain))[0] == 403


@pytest.fixture
def config_of(tmp_path: Path) -> Callable[[Site, str], str]:
    """Write a node's kubeconfig and give kubectl's flag for it."""

    def write(s: Site, node: str) -> str:
        path = tmp_path / f"{node}.json"
        url, pair = f"https://127.0.0.1:{s.port}", kubelet(s, node)
        found = kubeconfig(url, s.authority.certificate_pem, client=pair, user=node)
        path.write_bytes(orjson.dumps(found))
        return f"--kubeconfig={path}"

    return write


@pytest.mark.system("kubectl")
async def test_kubectl_as_a_node_writes_its_own_only(
    tmp_path: Path, config_of: Callable[[Site, str], str]
) -> None:
    async with site(tmp_path) as s:
        await furnish(s)
        for number in "12":
            await s.world.ok("POST", "/api/v1/nodes", {"metadata": {"name": f"n{number}"}})
        node = config_of(s, "n1")
        assert "labeled" in await s.kubectl(node, "label", "node", "n1", "disk=ssd")
        said = await s.fails(node, "label", "node", "n1", "node-restriction.kubernetes.io/a=b")
        assert "is not allowed to modify labels: node-restriction.kubernetes.io/a" in said
        said = await s.fails(node, "taint", "node", "n1", "a=b:NoSchedule")
        assert 'node "n1" is not allowed to modify taints' in said
        said = await s.fails(node, "get", "node", "n2")
        assert "node 'n1' cannot read 'n2', only its own Node object" in said
        said = await s.fails(node, "delete", "pod", "p2", "--wait=false")
        assert 'node "n1" can only delete pods with spec.nodeName set to itself' in said
        assert "deleted" in await s.kubectl(node, "delete", "pod", "p1", "--now", "--wait=false")
        said = await s.fails(node, "run", "x", "--image=web")
        assert 'node "n1" can only create mirror pods' in said
        can = await s.run(node, "auth", "can-i", "list", "secrets", "-A")
        assert can[1].strip() == "no - node: can only read namespaced object of this type"
