"""What a node asks of a CRI engine, and how it reads the engine's status."""

import json
from pathlib import Path
from typing import Any

import pytest

from kube_actors.node.lifecycle.oom_score import oom_score_adj
from kube_actors.node.runtimes.cri import cgroups
from kube_actors.node.runtimes.cri.messages import pb
from tests.node.runtimes.test_bad_engine import PATIENCE_S, hurried, serving, status  # noqa: F401
from tests.node.whole import asking, condition, container, events, pod, run
from tests.support.polling import until

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]
RUNTIMES = {"defaultRuntimeName": "r", "runtimes": {"r": {"options": {"SystemdCgroup": True}}}}
SYSTEMD = pb.StatusResponse(
    status=status().status, info=[{"key": "config", "value": json.dumps({"containerd": RUNTIMES})}]
)


@pytest.fixture(autouse=True)
def cgroup_mount(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cgroups, "MOUNT", tmp_path)
    (tmp_path / "cgroup.procs").touch()


def labels(config: Any) -> Any:
    return {(pair.key, pair.value) for pair in config.labels}


@pytest.mark.system
async def test_the_engines_status_decides_readiness(tmp_path_factory: Any) -> None:
    async with serving(tmp_path_factory) as engine, engine.cluster() as cluster:
        for response, reason in (
            (status(RuntimeReady=False), "is down: RuntimeReady=false reason:Why message:details"),
            (pb.StatusResponse(), "does not report the condition RuntimeReady"),
            (status(NetworkReady=False), "network not ready: NetworkReady=false reason:Why"),
        ):
            engine.answers["Status"] = response
            node = await cluster.wait_for(
                "node/node-1", lambda node, text=reason: text in str(node), timeout_s=PATIENCE_S
            )
            assert condition(node, "Ready")["status"] == "False"
        await cluster.client.create(pod("isolated", nodeName="node-1"))
        await run(cluster, pod("host", nodeName="node-1", hostNetwork=True))
        assert engine.asked.count("RunPodSandbox") == 1
        engine.answers["Status"] = status()
        await cluster.wait_for("node/node-1", "Ready", timeout_s=PATIENCE_S)


@pytest.mark.system
@pytest.mark.parametrize(
    ("answers", "parent"),
    [
        ({}, "/kubepods/pod{}"),
        ({"RuntimeConfig": pb.RuntimeConfig(linux={"value": 0})}, "/kubepods.slice"),
        ({"Status": SYSTEMD}, "/kubepods.slice"),
    ],
    ids=["cgroupfs", "systemd", "containerd-1-systemd"],
)
async def test_requests_have_labels_cgroup_parent_oom_score_and_seccomp_profile(
    tmp_path_factory: Any, answers: dict[str, Any], parent: str
) -> None:
    profile = {"type": "Localhost", "localhostProfile": "profiles/audit.json"}
    manifest = pod("web", securityContext={"seccompProfile": profile})
    manifest["metadata"]["labels"] = {"app": "web", "io.kubernetes.pod.name": "other"}
    async with serving(tmp_path_factory, **answers) as engine, engine.cluster() as cluster:
        uid = (await run(cluster, manifest))["metadata"]["uid"]
        assert not await events(cluster, "NotEnforced")
    sandbox = pb.RunSandbox.FromString(engine.requests["RunPodSandbox"]).config
    created = pb.CreateContainer.FromString(engine.requests["CreateContainer"])
    identity = {"name": "web", "namespace": "default", "uid": uid}
    expected = {(f"io.kubernetes.pod.{key}", value) for key, value in identity.items()}
    assert labels(sandbox) > expected | {("app", "web")}
    assert labels(created.config) > expected | {("io.kubernetes.container.name", "c")}
    assert sandbox.linux.cgroup_parent == parent.format(uid)
    assert created.sandbox_config.linux.cgroup_parent == parent.format(uid)
    assert created.config.linux.resources.oom_score_adj == 1000
    assert created.config.linux.security_context.seccomp == pb.SecurityProfile(
        profile_type=2, localhost_ref="/var/lib/kubelet/seccomp/profiles/audit.json"
    )


@pytest.mark.linux("real pods")
async def test_a_pods_cgroup_is_weighted_and_removed(tmp_path_factory: Any, tmp_path: Path) -> None:
    async with serving(tmp_path_factory) as engine, engine.cluster() as cluster:
        gated = pod("web", asking(cpu="250m"), schedulingGates=[{"name": "test"}])
        uid = (await cluster.client.create(gated))["metadata"]["uid"]
        shares = tmp_path / f"cpu/kubepods/pod{uid}/cpu.shares"
        shares.parent.mkdir(parents=True)
        shares.touch()
        await cluster.client.patch("pods", "web", {"spec": {"schedulingGates": None}})
        await until(lambda: "StartContainer" in engine.asked)
        assert shares.read_text() == "256"
        shares.unlink()
        engine.answers["ListPodSandbox"] = pb.Sandboxes(
            items=[{"id": "s", "metadata": {"uid": uid}}]
        )
    assert not shares.parent.exists()


@pytest.mark.parametrize(
    ("qos_class", "memory", "priority_class", "score"),
    [
        ("Guaranteed", "1Gi", "", -997),
        ("BestEffort", "0", "", 1000),
        ("BestEffort", "0", "system-node-critical", -997),
        ("Burstable", "1Gi", "", 750),
        ("Burstable", "0", "", 999),
        ("Burstable", "4Gi", "", 3),
    ],
)
def test_the_oom_score_follows_the_qos_class_and_is_shared_by_sidecars(
    qos_class: str, memory: str, priority_class: str, score: int
) -> None:
    app, sidecar = asking(memory=memory), container("sidecar", restartPolicy="Always")
    manifest = pod("p", app, initContainers=[sidecar], priorityClassName=priority_class)
    manifest["status"] = {"qosClass": qos_class}
    for subject in (app, sidecar):
        assert oom_score_adj(manifest, subject, {"memory": "4Gi"}) == score
