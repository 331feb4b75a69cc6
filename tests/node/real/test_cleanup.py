"""Nothing stays of pods, and nothing of a cluster that is killed; engines and cgroups that fail."""

import os
import shutil
import threading
from collections import Counter
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import anyio
import psutil
import pytest

from kube_actors import Cluster, InvalidConfig
from kube_actors.client import ApiRequest
from kube_actors.host.features import find_parents
from kube_actors.net.namespaces.tools import NoNetwork, find_tools
from kube_actors.node.runtimes import Limits
from kube_actors.node.runtimes.cri.engine import Engine, EngineError
from kube_actors.node.runtimes.process.cgroups import Cgroup
from tests.cluster.test_up import ups
from tests.node.real.site import IMAGE, Site
from tests.node.runtimes.namespaces import namespaces_refused

pytestmark = pytest.mark.system

__all__ = ["ups"]


def stock(site: Site) -> dict[str, int]:
    cluster = site.cluster.cluster
    # Older children are other tests' clusters.
    began_s = psutil.Process(cluster.wiring.fabric._holder.pid).create_time()
    children = [each for each in psutil.Process().children() if each.create_time() >= began_s]
    ask, nodes = partial(site.cluster.run, cluster.wiring.fabric.run), cluster.wiring.nodes.values()
    questions = ("ip -o link show type veth", "ip route", "nft list table kube-proxy")
    found = Counter({q: sum(ask(n.number, q).count("\n") for n in nodes) for q in questions})
    for each in (psutil.Process(), *children):
        with suppress(psutil.Error, OSError):
            found.update(processes=1)
            found.update(descriptors=each.num_fds())
            found.update(mounts=Path(f"/proc/{each.pid}/mounts").read_text().count("/pods/"))
    found.update("files" for _ in cluster._run.resources.files.glob("nodes/*/pods/*"))
    found.update(
        "cgroups" for top in find_parents() for _ in top.glob(f"kube-actors.{os.getpid()}.*")
    )
    return found


@pytest.mark.timeout(3600)
def test_pods_come_and_go_and_nothing_stays(site: Site) -> None:
    pods, rounds = 9, 3
    # Each node has its launcher and its keeper from its first pod on, and its rules a moment later.
    for node in (1, 2, 3):
        site.says(
            "until nc kubernetes.default 443 -e true; do :; done", "", f"nodeName: node-{node}"
        )
    site.cluster.run(site.client.delete_collection, "pods", site.namespace)
    site.comes(lambda: (stock(site)["files"], stock(site)["ip -o link show type veth"]), (0, 3))
    empty = stock(site) + Counter(descriptors=3)  # of the event loop in which ``comes`` asks
    for _ in range(rounds):
        site.make(
            "Service",
            "s",
            "spec: {selector: {app: p}, ports: [{port: 1}], sessionAffinity: ClientIP}",
        )
        for n in range(pods):
            limit = "resources: {limits: {memory: 50Mi}}"
            site.pod(
                f"p-{n}", "setsid sleep 999 & exec sleep 999", limit, f"nodeName: node-{n % 3 + 1}"
            )
        for n in range(pods):
            site.wait(f"pod/p-{n}", "Ready")
        site.cluster.delete("services", "s", site.namespace)
        site.cluster.run(site.client.delete_collection, "pods", site.namespace)
        for n in range(pods):
            site.wait(f"pod/p-{n}", "delete")
        site.comes(lambda: {what: n for what, n in stock(site).items() if n > empty[what]}, {})


def test_nobody_waits_while_the_files_of_a_pod_go(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    threads = []
    monkeypatch.setattr(
        "kube_actors.node.runtimes.process.pod.remove_tree",
        lambda _: threads.append(threading.get_ident()),
    )
    site.says("true")
    site.cluster.run(site.client.delete_collection, "pods", site.namespace)
    site.comes(lambda: len(threads), 1)
    assert threads != [site.cluster.run(threading.get_ident)]


def test_a_cluster_that_is_killed_takes_all_with_it(site: Site, ups: Any, tmp_path: Path) -> None:
    if not shutil.which("runc"):
        pytest.skip("there is no runc")
    container = f"{{name: c, image: '{IMAGE}', command: [sh, -c, 'setsid sleep 4343 & sleep 999']}}"
    (tmp_path / "p.yaml").write_text(
        f"apiVersion: v1\nkind: Pod\nmetadata: {{name: a}}\nspec: {{containers: [{container}]}}"
    )
    up = ups(
        "--runtime", "oci", "--pod-network", "namespaces", "--masters", "1", "-f", "p.yaml"
    ).ready()
    family = partial(psutil.Process(up.process.pid).children, recursive=True)
    site.comes(lambda: any(words(each) == ["sleep", "4343"] for each in family()), True)
    everybody = family()
    up.end(9)
    site.comes(lambda: list(filter(None, map(words, everybody))), [])


def words(process: psutil.Process) -> list[str]:
    with suppress(psutil.Error):
        return process.cmdline() if process.is_running() else []
    return []


@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.parametrize(
    "answer", [b"", b"HTTP/1.1 200 OK\r\n\r\n" * 9, bytes(99)], ids=["hangs", "http", "zeros"]
)
async def test_an_engine_that_hangs_or_talks_rubbish_is_an_error(
    tmp_path_factory: Any, answer: bytes
) -> None:
    async def serve() -> None:
        async with await listener.accept() as stream:
            with suppress(anyio.BrokenResourceError):
                await stream.send(answer)
            await anyio.sleep_forever()

    path = tmp_path_factory.mktemp("e") / "s"
    async with (
        await anyio.create_unix_listener(path) as listener,
        anyio.create_task_group() as tasks,
    ):
        tasks.start_soon(serve)
        with pytest.raises(EngineError, match="Version: "):
            await Engine(str(path)).call("Version", "v1", timeout_s=0.3)
        tasks.cancel_scope.cancel()


def test_the_files_of_version_2_and_no_cgroups_at_all(tmp_path: Path) -> None:
    assert find_parents(tmp_path) == ()
    (tmp_path / "cgroup.controllers").write_text("cpu io memory\n")
    (tmp_path / "kube-actors.0.killed/pod/its").mkdir(parents=True)
    Cgroup(find_parents(tmp_path), "p", "a").limit(
        Limits(cpu_m=250, request_m=1000, pod=Limits(cpu_m=500))
    )
    (pod,) = tmp_path.glob("kube-actors.*/p")
    assert list(tmp_path.glob("kube-actors.*")) == [pod.parent]
    for above in (tmp_path, pod.parent, pod):
        assert (above / "cgroup.subtree_control").read_text() == "+memory +cpu"
    assert (pod / "cpu.max").read_text() == "50000 100000"
    written = {each.name: each.read_text() for each in (pod / "a").iterdir()}
    assert written == {
        "cpu.max": "25000 100000",
        "cpu.weight": "100",
        "memory.max": "max",
        "memory.swap.max": "0",
        "memory.oom.group": "1",
    }
    # The top of a container that has processes in it.
    (tmp_path / "cgroup.type").write_text("domain\n")
    (tmp_path / "cgroup.procs").write_text("1\n")
    assert find_parents(tmp_path) == ()


@pytest.mark.anyio
@pytest.mark.real_time
async def test_a_policy_that_nothing_enforces_is_warned_of() -> None:
    async with Cluster(1, 1, listen=None) as cluster:
        path = "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies"
        answer = await cluster.client.raw(
            ApiRequest("POST", path, body=b'{"metadata": {"name": "a"}}')
        )
        assert "NetworkPolicies are not enforced here" in answer.warnings[0]


@pytest.mark.anyio
@pytest.mark.real_time
async def test_a_kernel_that_takes_no_rules_is_refused_at_the_start(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if refused := namespaces_refused():
        pytest.skip(refused)
    try:
        find_tools()
    except NoNetwork as lacking:
        pytest.skip(str(lacking))
    (nft := tmp_path / "nft").write_text("#!/bin/sh\necho Operation not supported >&2; exit 1")
    nft.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    before = psutil.Process().children()
    said = r'need nf_tables.*not supported.*"loopback" needs'
    with pytest.raises(InvalidConfig, match=said):
        async with Cluster(1, 1, listen=None, pod_network="namespaces"):
            pass
    assert set(psutil.Process().children()) <= set(before)
