"""Three masters in three processes: killed, stopped and started again under writes."""

import os
import signal
from collections.abc import Iterator

import pytest

from tests.node.runtimes.namespaces import namespaces_refused
from tests.processes.masters import CONFIGMAPS, Masters, Process, configmap
from tests.processes.writing import Writing, stored

pytestmark = [pytest.mark.real_time, pytest.mark.system("kubectl")]


@pytest.fixture(scope="module")
def masters(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Masters]:
    with Masters(tmp_path_factory.mktemp("masters"), also=("n1",)) as running:
        yield running


def check_all_stored(masters: Masters, writing: Writing, prefix: str) -> None:
    """Every acknowledged write is read from every master."""
    assert writing.acknowledged
    for name in masters.names:
        api = masters.api(name)
        found = stored(api, prefix)
        api.close()
        missing = [each for each in writing.acknowledged if each not in found]
        assert missing == [], f"{name} lost acknowledged writes"


@pytest.mark.parametrize("victim", ["leader", "follower"])
def test_a_killed_master_costs_no_acknowledged_write(masters: Masters, victim: str) -> None:
    leader = masters.leader()
    chosen = leader if victim == "leader" else next(n for n in masters.names if n != leader)
    others = [name for name in masters.names if name != chosen]
    with Writing(masters, [chosen, *others], f"kill-{victim}") as writing:
        writing.wait_more(20)
        masters.processes[chosen].kill()
        writing.wait_more(20)
        now = masters.leader(*others)
        assert now in others
        # Pods reach the API where it is led from, not at the dead master.
        port = masters.api_port(now)
        done = masters.kubectl(
            others[0],
            *("wait", "endpoints/kubernetes", "--timeout=90s"),
            f"--for=jsonpath={{.subsets[0].ports[0].port}}={port}",
        )
        assert done.returncode == 0, done.stderr
        masters.create(others[0], f"kubectl-{victim}")
        masters.start(chosen).wait_line("export KUBECONFIG")
        writing.wait_more(5)
    masters.leader()
    check_all_stored(masters, writing, f"kill-{victim}")
    seen = masters.kubectl(chosen, "get", "configmap", f"kubectl-{victim}", "-o", "name")
    assert seen.stdout.strip() == f"configmap/kubectl-{victim}"


def test_a_stopped_leader_rejoins_and_serves_nothing_stale(masters: Masters) -> None:
    leader = masters.leader()
    others = [name for name in masters.names if name != leader]
    stopped, other = masters.api(leader), masters.api(others[0])
    old = stopped.insist("POST", CONFIGMAPS, configmap("told", value="old"))
    assert old.status == 201
    with Writing(masters, others, "stop") as writing:
        writing.wait_more(5)
        masters.processes[leader].signal(signal.SIGSTOP)
        writing.wait_more(20)
        assert masters.leader(*others) in others
        path = f"{CONFIGMAPS}/told"
        new = other.insist("PUT", path, configmap("told", value="new"))
        assert new.status == 200, new.body
        # It waits in the stopped process's socket: the first thing it sees when it goes on.
        stopped.send("GET", path)
        masters.processes[leader].signal(signal.SIGCONT)
        read = stopped.receive()
        if read.status == 200 and not read.warnings:
            assert read.body["data"] == {"value": "new"}
        writing.wait_more(5)
    masters.leader()
    again = stopped.read(path)
    assert (again.status, again.warnings) == (200, "")
    assert again.body["data"] == {"value": "new"}
    stopped.close()
    other.close()
    check_all_stored(masters, writing, "stop")


def test_rules_strike_at_the_door_of_the_master_that_was_told(masters: Masters) -> None:
    one, other = map(masters.api, masters.names[:2])
    rule = {"fault": "status", "code": 503, "resources": ["secrets"], "times": 1}
    assert one.ask("POST", "/debug/kube-actors/chaos/api", {"add": [rule]}).status == 200
    assert [each.ask("GET", "/api/v1/secrets").status for each in (other, one, one)] == [
        200,
        503,
        200,
    ]
    one.close()
    other.close()


def test_a_node_joins_and_runs_the_pod_of_a_job(masters: Masters) -> None:
    """The kubelet and proxy of a fourth process; logs come through any master.

    No component is refused anything, by whichever master it asks.
    """
    arguments = ["node", "--name=n1", *masters.join, f"--pki={masters.pki.path}", "--quick"]
    node = Process([*arguments, "--backend=trio"])
    try:
        node.wait_line("node n1 is Ready")
        job = ("create", "job", "said", "--image=any", "--", "echo", "heard")
        made = masters.kubectl("m1", *job)
        assert made.returncode == 0, made.stderr
        waited = masters.kubectl(
            "m2", "wait", "job/said", "--for=condition=Complete", "--timeout=90s"
        )
        assert waited.returncode == 0, waited.stdout + waited.stderr
        assert masters.kubectl("m3", "logs", "job/said").stdout.strip() == "heard"
        for name in masters.names:
            metrics = masters.kubectl(name, "get", "--raw", "/metrics").stdout
            assert "apiserver_request_total" in metrics
            assert [line for line in metrics.splitlines() if 'code="403"' in line] == []
        node.signal(signal.SIGTERM)
        assert node.wait() == 0, node.output
        assert node.lines[-1] == "stopped\n"
    finally:
        if node.alive:
            node.kill()


SERVICES = """
{apiVersion: v1, kind: Service, metadata: {name: s}, spec: {type: LoadBalancer, ports: [{port: 9}]}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: p}, spec: {}}
"""


def test_pods_of_a_node_find_names_though_a_master_is_dead(masters: Masters) -> None:
    if os.geteuid() != 0 or namespaces_refused():
        pytest.skip("it takes port 53, and mounts of a container's own")
    (manifest := masters.directory / "services.yaml").write_text(SERVICES)
    assert "are not enforced" in masters.kubectl("m1", "apply", f"-f{manifest}").stderr
    ingress = "jsonpath={.status.loadBalancer.ingress[0].ip}"
    address = masters.kubectl("m2", "wait", "service/s", f"--for={ingress}", f"-o{ingress}").stdout
    node = Process(["node", "--name=n1", *masters.join, f"--pki={masters.pki.path}", "--quick"])
    masters.processes["m1"].kill()
    try:
        node.wait_line("node n1 is Ready")
        script = "for _ in 1 2 3 4 5 6 7 8 9; do getent hosts s; done"
        masters.kubectl("m2", "create", "job", "asks", "--image=any", "--", "sh", "-c", script)
        masters.kubectl("m2", "wait", "job/asks", "--for=condition=Complete", "--timeout=90s")
        said = masters.kubectl("m3", "logs", "job/asks").stdout
        assert said.split() == [address, "s.default.svc.cluster.local"] * 9
    finally:
        node.signal(signal.SIGTERM)
        node.wait()
        masters.start("m1").wait_line("export KUBECONFIG")


def test_a_master_told_to_go_leaves_at_once_and_the_others_go_on(masters: Masters) -> None:
    leader = masters.leader()
    others = [name for name in masters.names if name != leader]
    masters.processes[leader].signal(signal.SIGTERM)
    assert masters.processes[leader].wait() == 0
    assert masters.processes[leader].lines[-1] == "stopped\n"
    with Writing(masters, others, "left") as writing:
        writing.wait_more(3)
    masters.start(leader).wait_line("export KUBECONFIG")
    masters.leader()
    check_all_stored(masters, writing, "left")
