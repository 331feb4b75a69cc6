"""Disk faults and power cuts of volumes that are served through FUSE, as their pods see them."""

import sys
from functools import partial
from pathlib import Path

import psutil
import pytest

from kube_actors import faults
from kube_actors.host.features import FUSE
from tests.cluster.few_controllers import only
from tests.node.real.site import Site, box

pytestmark = pytest.mark.system

VOLUME = "volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]"
MOUNT = "volumeMounts: [{name: data, mountPath: /data}]"
SLEEP = "exec sleep 999"


@pytest.fixture(scope="module", params=["process loopback", "runc loopback"])
def mode(request):
    return request.param


@pytest.fixture(scope="module")
def zones():
    return "a"


@pytest.fixture(scope="module")
def controllers():
    return only("persistentvolume-binder")


def claim(site: Site, provisioner: str = "fuse") -> str:
    """Make the claim "data", and return the target name of the pod "db"."""
    if lack := FUSE.obstacle():
        pytest.skip(lack)
    fields = f"provisioner: kube-actors.io/{provisioner}, volumeBindingMode: WaitForFirstConsumer"
    site.make("StorageClass", provisioner, fields)
    request = "accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}"
    site.make(
        "PersistentVolumeClaim", "data", f"spec: {{storageClassName: {provisioner}, {request}}}"
    )
    return f"pod/{site.namespace}/db"


def inject(site: Site, fault):
    async def injected():
        return site.cluster.cluster.faults.inject(fault)

    return site.cluster.run(injected)


def server_processes(site: Site) -> list[psutil.Process]:
    files = str(site.cluster.cluster._run.resources.files)
    commands = {p: " ".join(p.info["cmdline"] or ()) for p in psutil.process_iter(["cmdline"])}
    return [p for p, command in commands.items() if "fuse.server" in command and files in command]


def servers(site: Site) -> int:
    return len(server_processes(site))


def test_power_cut_keeps_what_is_synced_and_names_what_it_takes(site: Site):
    pod = claim(site)
    site.running("db", SLEEP, MOUNT, VOLUME)
    assert servers(site) == 1
    assert (
        str(site.cluster.cluster._run.resources.files) not in Path("/proc/self/mounts").read_text()
    )
    appends = "for n in `seq 1000`; do echo -n b; done >> log"
    site.exec("db", f"cd /data; echo -n a | dd of=log conv=fsync; {appends}")
    handle = inject(site, faults.Kill("node/node-1"))
    assert servers(site) == 0
    site.cluster.faults.heal()
    kept = site.says("tr -d '\\0' < /data/log", MOUNT, VOLUME)
    assert kept.rstrip("b") == "a"
    assert handle.losses == [
        faults.FileLoss(pod, "/data/log", "write", len(kept), 1001 - len(kept))
    ]


def test_deleted_pod_loses_nothing_and_its_server_ends(site: Site):
    claim(site)
    site.running("db", SLEEP, MOUNT, VOLUME)
    site.exec("db", "echo unsynced > /data/a")
    site.cluster.run(site.client.delete, "pods", "db", site.namespace, grace_period_s=0)
    site.comes(partial(servers, site), 0)
    assert site.says("cat /data/a", MOUNT, VOLUME) == "unsynced"
    touch = "cd /data; touch -t 200001010000 a; touch a; find a -mmin -9"
    assert site.says(touch, MOUNT, VOLUME) == "a"


def test_volume_fills_up_and_a_removal_frees_its_space(site: Site):
    claim(site)
    site.running("db", SLEEP, MOUNT, VOLUME)
    write = "dd if=/dev/zero of=/data/{} bs=1M count={} 2>&1"
    assert "No space left" not in site.exec("db", write.format("a", 10))
    assert "No space left" in site.exec("db", write.format("b", 10))
    assert "No space left" not in site.exec("db", "rm /data/*; " + write.format("c", 15))
    backwards = (
        "for n in 3 2 1 0; do dd if=/dev/zero of=/data/d bs=5M count=1 seek=$n conv=notrunc; done"
    )
    assert "No space left" in site.exec("db", f"rm /data/*; {backwards}")


def test_reserved_space_can_be_written_on_a_full_disk(site: Site):
    pod = claim(site)
    site.running("db", SLEEP, MOUNT, VOLUME)
    write = "dd if=/dev/zero of=/data/log bs=1M seek={} count=1 conv=notrunc,fsync 2>&1"
    site.exec("db", "cd /data; truncate -s 8M log; fallocate -l 2M log; cat /dev/zero > rest")
    assert "No space left" not in site.exec("db", write.format(0))
    assert "No space left" in site.exec("db", write.format(4) + "; rm /data/rest")
    inject(site, faults.DiskFull(pod))
    assert "No space left" not in site.exec("db", write.format(1))
    assert "No space left" in site.exec("db", write.format(6))


def test_retried_fsync_succeeds_without_saving_the_data(site: Site):
    pod = claim(site)
    site.running("db", SLEEP, MOUNT, VOLUME)
    write = "echo -n {} | dd of=/data/a conv=notrunc,fsync 2>&1"
    site.exec("db", write.format("old"))
    inject(site, faults.IoError(pod, methods="fsync"))
    assert "Input/output error" in site.exec("db", write.format("new"))
    site.cluster.faults.heal()
    assert "error" not in site.exec("db", write.format("''"))
    assert site.exec("db", "cat /data/a") == "new"
    [loss] = inject(site, faults.Kill("node/node-1")).losses
    site.cluster.faults.heal()
    assert (site.says("cat /data/a", MOUNT, VOLUME), loss.assumption) == ("old", "failed sync")


def test_each_fault_shows_in_the_pod_until_it_is_healed(site: Site):
    pod = claim(site)
    site.running("db", SLEEP, MOUNT, VOLUME)
    site.exec("db", "echo -n x > /data/old")
    write = "echo -n x | dd of=/data/new conv=fsync 2>&1 | grep dd:; cat /data/new 2>&1"
    timed = "a=`date +%s`; echo >> /data/slow; [ $((`date +%s` - a)) -lt 1 ] || echo slow"
    cases = [
        (faults.DiskFull(pod), write, "No space left"),
        (faults.DiskReadOnly(pod), write, "Read-only file system"),
        (faults.DiskFailure(pod), "cat /data/old", "Input/output error"),
        (faults.IoError(pod, 13, methods="fsync", path="/data/n*"), write, "Permission denied"),
        (faults.IoError(pod, 38, methods="fsync"), write, "not supported"),
        (faults.IoError(pod, 5, methods="fsync"), write, "Input/output error"),
        (faults.IoMistake(pod, methods="read"), "od -An -tx1 /data/old", "00"),
        (faults.IoAttributes(pod, "size=99", path="*old"), "stat -c %s /data/old", "99"),
    ]
    for fault, script, symptom in cases:
        handle = inject(site, fault)
        assert symptom in site.exec("db", script), fault
        site.cluster.faults.heal()
        assert symptom not in site.exec("db", script), fault
        assert handle.affected, fault
    inject(site, faults.DiskSlow(pod, 1.0))
    assert site.exec("db", timed) == "slow"


def test_fault_hits_only_its_container_at_that_containers_path(site: Site):
    pod = claim(site)
    other = box("other", SLEEP, "volumeMounts: [{name: data, mountPath: /mnt, subPath: part}]")
    site.running("db", SLEEP, MOUNT, VOLUME, other)
    site.running("neighbour", SLEEP, MOUNT, VOLUME)
    inject(site, faults.IoError(pod, path="/mnt/a*", container="other"))
    assert "Input/output error" in site.exec("db", "echo > /mnt/a", "other")
    assert site.exec("db", "echo > /mnt/b", "other") == ""
    assert site.exec("db", "echo > /data/part/a") == ""
    inject(site, faults.DiskFull(pod))
    assert site.exec("neighbour", "echo > /data/c") == ""


def test_read_fault_reaches_a_file_that_is_open_and_cached(site: Site):
    pod = claim(site)
    script = "seq 99999 > /data/a; exec 3< /data/a; cat /data/a > /dev/null; echo reading; "
    site.running(
        "db", script + "while read n <&3; do sleep 0.1; done; echo failed; " + SLEEP, MOUNT, VOLUME
    )
    site.comes(partial(site.log, "db"), "reading")
    inject(site, faults.IoError(pod, methods="read"))
    site.comes(partial(site.log, "db"), "reading failed")


MAPPER = """
import mmap, os, time
file = os.open("/data/map", os.O_RDWR | os.O_CREAT)
os.write(file, b"old")
memory = mmap.mmap(file, 3)
memory[:] = b"new"
print("mapped", flush=True)
while not os.path.exists("/data/healed"):
    time.sleep(0.05)
memory.flush()
print(memory[:].decode())
"""


@pytest.mark.only_with("process")
@pytest.mark.parametrize("fault", [faults.DiskFull, faults.DiskReadOnly, faults.DiskFailure])
def test_fault_does_not_take_back_what_is_written_to_an_mmap(site: Site, fault):
    pod = claim(site)
    site.running("db", f"{sys.executable} -S -c '{MAPPER}'", MOUNT, VOLUME)
    site.comes(partial(site.log, "db"), "mapped")
    inject(site, fault(pod))
    site.exec("db", "cat /data/map")  # An open makes the kernel write the file's pages out.
    site.cluster.faults.heal()
    site.exec("db", "touch /data/healed")
    site.ended("db")
    assert site.log("db") == "mapped new"


def test_delay_ends_when_it_is_healed_or_its_pod_is_killed(site: Site):
    pod = claim(site)
    script = "while echo >> /data/a; do echo .; sleep 0.1; done"
    site.running("db", script, MOUNT, VOLUME)

    def stall() -> str:
        handle = inject(site, faults.IoDelay(pod, 3600, methods="write"))
        site.comes(lambda: handle.affected, 1)
        return site.log("db")

    stalled = stall()
    site.cluster.faults.heal()
    site.comes(lambda: len(site.log("db")) > len(stalled) + 2, True)
    stall()
    inject(site, faults.ContainerExit(pod))
    assert site.ended("db")["exitCode"] == 137


def test_fault_outlasts_a_restart_of_the_node(site: Site):
    pod = claim(site)
    site.running("db", SLEEP, MOUNT, f"{VOLUME}, restartPolicy: Always")
    inject(site, faults.DiskFull(pod))
    inject(site, faults.Crash("node/node-1"))
    await_restart(site)
    assert "No space left" in site.exec("db", "echo > /data/a")


def await_restart(site: Site) -> None:
    def has_restarted(pod):
        status = pod["status"]["containerStatuses"][0]
        return status["restartCount"] and "running" in status["state"]

    site.wait("pod/db", has_restarted)


@pytest.mark.parametrize("provisioner", ["fuse", "disk", "local"])
@pytest.mark.parametrize("truncate", [False, True])
def test_corruption_changes_exactly_the_bytes_that_it_names(site: Site, provisioner, truncate):
    pod = claim(site, provisioner)
    site.running("db", SLEEP, MOUNT, f"{VOLUME}, restartPolicy: Always")
    site.exec("db", "cd /data; seq 99 > log; cp log copy; truncate -s 1M log copy; stat log")
    handle = inject(site, faults.DiskCorrupt(pod, path="*/log", truncate=truncate))
    await_restart(site)
    [loss] = handle.losses
    assert (loss.pod, loss.path) == (pod, "/data/log")
    assert loss.offset < len("".join(f"{n}\n" for n in range(1, 100)))
    if truncate:
        assert site.exec("db", "stat -c %s /data/log") == str(loss.offset)
        assert (loss.kind, loss.offset + loss.length) == ("tail", 1 << 20)
    else:
        assert site.exec("db", "cmp -l /data/log /data/copy").split()[::3] == [str(loss.offset + 1)]


def test_corruption_makes_no_other_file_durable(site: Site):
    pod = claim(site)
    site.running("db", SLEEP, MOUNT, f"{VOLUME}, restartPolicy: Always")
    site.exec("db", "cd /data; touch other; echo data > log; echo unsynced > other")
    inject(site, faults.DiskCorrupt(pod, path="*/log"))
    await_restart(site)
    losses = inject(site, faults.Crash("node/node-1")).losses
    assert [(loss.path, loss.kind) for loss in losses] == [("/data/other", "write")]


def test_pod_that_has_no_node_yet_is_not_called_scripted(site: Site):
    pod = claim(site)
    site.pod("db", SLEEP, MOUNT, VOLUME + ", nodeSelector: {a: b}")
    assert inject(site, faults.DiskFull(pod)).warnings == []


def test_pod_without_such_a_volume_is_refused_with_the_remedy(site: Site):
    pod = claim(site, "local")
    site.running("db", SLEEP, MOUNT, VOLUME)
    with pytest.raises(faults.UnsupportedFault, match=r"provisioner kube-actors\.io/fuse"):
        inject(site, faults.DiskFull(pod))
    with pytest.raises(faults.UnsupportedFault, match="no file with data"):
        inject(site, faults.DiskCorrupt(pod))
    site.exec("db", "truncate -s 9 /data/zeros")
    handle = inject(site, faults.DiskCorrupt(pod))
    site.running("successor", SLEEP, MOUNT, VOLUME)
    assert (handle.affected, handle.losses) == (0, [])
    assert "damaged nothing" in handle.warnings[0]
