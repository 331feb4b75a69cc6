"""Faults of real pods, as the pods themselves observe them."""

import re
import time
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import anyio
import pytest

from kube_actors import Cluster, faults
from kube_actors.host import skipping_obstacle
from kube_actors.host.features import FUSE, Lack
from kube_actors.net.outbound import connect_tcp
from kube_actors.node.runtimes.process.disks import disks_unavailable, ext4
from tests.node.real.site import SERVE, Site

pytestmark = pytest.mark.system

API = "timeout 2 nc $KUBERNETES_SERVICE_HOST 443 -e echo -n && echo reached || echo lost"
VOLUME = "volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]"
MOUNT = "volumeMounts: [{name: data, mountPath: /data}]"


@pytest.fixture(scope="module")
def controllers() -> list[str]:
    return ["*"]


def inject(site: Site, fault: faults.Fault) -> Any:
    async def run() -> Any:
        return site.cluster.cluster.faults.inject(fault)

    return site.cluster.run(run)


def pod(site: Site, name: str) -> str:
    return f"pod/{site.namespace}/{name}"


def reaches_api(site: Site, name: str) -> bool:
    return site.exec(name, API).endswith("reached")


def test_isolated_node_takes_the_api_from_its_pods(site: Site) -> None:
    loop = f"while sleep 0.1; do {API}; done 2>/dev/null"
    site.running("caller", loop, "", "nodeName: node-1")

    def latest() -> list[str]:
        logs = site.cluster.cluster._run.resources.files.glob("nodes/node-1/pods/*/logs/**/*.log")
        return "".join(log.read_text() for log in logs).split()[-1:]

    site.comes(latest, ["reached"])
    site.cluster.faults.partition("node/node-1")
    site.comes(latest, ["lost"])
    site.cluster.faults.heal()
    site.comes(latest, ["reached"])


def test_partition_between_pods_holds_through_a_service_and_for_new_pods(site: Site) -> None:
    site.serving("web-1", 1)
    site.running("other")
    site.running("client-1", "exec sleep 999", "", "nodeName: node-1")
    service = site.make("Service", "web", "spec: {selector: {app: web}, ports: [{port: 80}]}")
    address = service["spec"]["clusterIP"]
    site.comes(partial(site.fetch, "client-1", address), "web-1")
    handle = inject(site, faults.Partition([pod(site, "client-*"), pod(site, "web-1")]))
    site.running("client-2", "exec sleep 999", "", "nodeName: node-2")
    assert [site.fetch(name, address) for name in ("client-1", "client-2")] == ["-", "-"]
    site.comes(lambda: handle.affected > 0, True)
    site.comes(
        lambda: (site.fetch("other", address), reaches_api(site, "client-1")), ("web-1", True)
    )
    site.cluster.faults.heal()
    site.comes(partial(site.fetch, "client-2", address), "web-1")


@pytest.mark.parametrize("target", ["pod", "node"])
def test_skewed_pod_reads_another_time_until_it_is_healed(site: Site, target: str) -> None:
    if obstacle := skipping_obstacle():
        pytest.skip(obstacle)
    report = "while sleep 0.1; do echo; done | awk '{print \"now\", systime(); fflush()}'"
    site.running("watch", report, "", "nodeName: node-1")

    def days_ahead() -> list[int]:
        logs = site.cluster.cluster._run.resources.files.glob("nodes/node-1/pods/*/logs/**/*.log")
        times = [re.findall(r"now (\d+)\n", log.read_text())[-1:] for log in logs]
        return sorted({round((int(last[0]) - time.time()) / 86400) for last in times if last} - {0})

    selector = pod(site, "watch") if target == "pod" else "node/node-1"
    handle = inject(site, faults.ClockSkew(selector, -3 * 86400))
    site.comes(days_ahead, [-3])
    site.cluster.faults.heal()
    site.comes(days_ahead, [])
    assert not handle.warnings


def test_pod_fails_its_probes_while_it_is_cut_off_or_paused(site: Site) -> None:
    probe = "readinessProbe: {httpGet: {port: 80}, periodSeconds: 1, failureThreshold: 1}"
    site.running("web", SERVE, probe)
    web = pod(site, "web")
    for fault in (faults.Loss(web, 1.0, direction="out"), faults.Pause(web)):
        inject(site, fault)
        site.wait("pod/web", lambda web: not web["status"]["containerStatuses"][0]["ready"])
        site.cluster.faults.heal()
        site.wait("pod/web", "Ready")


def test_pod_in_the_network_of_its_node_is_rejected(site: Site) -> None:
    site.running("host", "exec sleep 999", "", "nodeName: node-2, hostNetwork: true")
    with pytest.raises(faults.UnsupportedFault, match="hostNetwork; target node/node-2"):
        inject(site, faults.Partition(pod(site, "host")))


def test_killed_node_neither_closes_nor_refuses_connections(site: Site) -> None:
    serve = "exec nc -ll -p 80 -e sh -c 'echo open; sleep 999'"
    address = site.running("web", serve, "", "nodeName: node-3")["status"]["podIP"]
    connect = f"until nc {address} 80 -e sh -c 'cat >> /tmp/seen'; do sleep 0.1; done"
    site.running(
        "client", f"{connect}; echo closed >> /tmp/seen; sleep 999", "", "nodeName: node-1"
    )
    site.comes(partial(site.exec, "client", "cat /tmp/seen"), "open")
    site.cluster.faults.kill("node/node-3")
    site.comes(lambda: site.cluster.cluster.wiring.nodes["node-3"].pods, ())
    assert "connect" not in site.exec("client", f"timeout 1 nc {address} 80")
    assert site.exec("client", "cat /tmp/seen") == "open"
    site.cluster.faults.heal()
    site.comes(partial(site.fetch, "client", site.serving("web-2", 3)), "web-2")


def test_outside_client_finds_a_new_endpoint_while_the_first_node_is_dead(site: Site) -> None:
    service = site.make("Service", "web", "spec: {selector: {app: web}, ports: [{port: 80}]}")
    site.cluster.faults.kill("node/node-1")
    site.serving("web", 2)

    async def answer() -> bytes:
        with anyio.move_on_after(1), suppress(OSError):
            async with await connect_tcp(service["spec"]["clusterIP"], 80) as stream:
                await stream.send(b"GET / HTTP/1.0\r\n\r\n")
                return (await stream.receive())[9:12]
        return b""

    site.comes(partial(site.cluster.run, answer), b"200")


def claim_disk(site: Site) -> None:
    provisioner = "provisioner: kube-actors.io/disk, volumeBindingMode: WaitForFirstConsumer"
    site.make("StorageClass", "disk", provisioner)
    request = "accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}"
    site.make("PersistentVolumeClaim", "data", f"spec: {{storageClassName: disk, {request}}}")


def loop_devices(site: Site) -> int:
    def backing_file(path: Path) -> str:
        try:
            return path.read_text()
        except OSError:
            return ""

    files = map(backing_file, Path("/sys/block").glob("loop*/loop/backing_file"))
    return sum(site.cluster.cluster._run.resources.files.name in name for name in files)


def test_disk_volume_loses_unsynced_writes_at_a_power_cut_and_fills_up(site: Site) -> None:
    site.needs_root()
    if lacking := disks_unavailable():
        pytest.skip(f"it needs {lacking}")
    claim_disk(site)
    node = site.running("db", "exec sleep 999", MOUNT, VOLUME)["spec"]["nodeName"]
    assert loop_devices(site) == 1
    assert (
        str(site.cluster.cluster._run.resources.files) not in Path("/proc/self/mounts").read_text()
    )
    site.exec("db", "cd /data; echo synced | dd of=a conv=fsync; echo unsynced > b")
    site.cluster.faults.kill(f"node/{node}")
    site.comes(partial(loop_devices, site), 0)
    site.cluster.faults.heal()
    assert site.says("cat /data/*", MOUNT, VOLUME) == "synced"
    assert "No space left" in site.says("dd if=/dev/zero of=/data/c bs=1M count=17", MOUNT, VOLUME)
    site.running("bystander", "exec sleep 999", "", f"nodeName: {node}")
    for name in site.names("pods", "name!=bystander"):
        site.cluster.run(site.client.delete, "pods", name, site.namespace, grace_period_s=0)
    site.comes(partial(loop_devices, site), 0)


def test_disk_volume_says_what_the_machine_lacks(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ext4, "disks_unavailable", lambda: "root")
    monkeypatch.setattr(FUSE, "lack", lambda: Lack("there is no /dev/fuse", "sudo modprobe fuse"))
    claim_disk(site)
    site.pod("db", "true", MOUNT, VOLUME)
    remedy = "disk: it needs FUSE: there is no /dev/fuse (to fix it: sudo modprobe fuse)"
    site.comes(lambda: remedy in " ".join(site.events("FailedMount")), True)


@pytest.mark.anyio
@pytest.mark.real_time
async def test_loopback_network_says_that_faults_miss_the_traffic_of_pods() -> None:
    spec = "{containers: [{name: c, image: c, command: [sleep, '999']}]}"
    async with Cluster(1, 1, ready_timeout_s=120) as cluster:
        await cluster.client.apply(
            f"{{apiVersion: v1, kind: Pod, metadata: {{name: a}}, spec: {spec}}}"
        )
        await cluster.wait_for("pod/a", "Ready", timeout_s=120)
        with pytest.raises(faults.UnsupportedFault, match='only in the pod network "namespaces"'):
            cluster.faults.partition("pod/a")
        with cluster.faults.partition("node/node-1") as handle:
            assert "cannot reach the pods' traffic" in handle.warnings[0]
