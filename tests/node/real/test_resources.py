"""Resizing, and the limits of whole pods, as status and kernel tell; see docs/differences.md."""

import json
import os

import pytest

from kube_actors.api import Object
from kube_actors.host.features import find_parents
from tests.node.real.site import Site, box, parsed
from tests.node.whole import condition

pytestmark = pytest.mark.system

IDLE = "exec sleep 999"


@pytest.fixture(autouse=True)
def cgroups() -> None:
    if not find_parents():
        pytest.skip("this machine gives no cgroups")


def amounts(cpu_m: int, memory_mi: int = 64) -> str:
    limits = f"limits: {{cpu: {cpu_m}m, memory: {memory_mi}Mi}}"
    return f"resources: {{{limits}, requests: {{cpu: {cpu_m // 5}m, memory: {memory_mi // 8}Mi}}}}"


def kernel(status: Object, whose: str = ".") -> tuple[int, int]:
    """Return millicores and mebibytes of a container's group, or with ".." of its pod's."""
    name = f"kube-actors.{os.getpid()}.*/*/{status['containerID'].partition('//')[2][:16]}"
    groups = [next(top.glob(name)) for top in find_parents()]
    assert all((each / "cgroup.procs").read_text() for each in groups)
    names = (
        ("cpu.cfs_quota_us", "memory.limit_in_bytes") if groups[1:] else ("cpu.max", "memory.max")
    )
    quota, memory = (int((groups[n - 1] / whose / names[n]).read_text().split()[0]) for n in (0, 1))
    return quota // 100, memory >> 20


def resized(site: Site, asked: Object) -> list[Object]:
    """Wait for the node, and see that the pod has what it asks for without a restart."""

    def done(pod: Object) -> bool:
        seen = pod["status"]["observedGeneration"] == asked["metadata"]["generation"]
        return seen and not condition(pod, "PodResizeInProgress")

    status, spec = site.wait("pod/a", done)["status"], asked["spec"]
    assert status.get("resources") == spec.get("resources")
    assert [(e.get("resources", {}), e["restartCount"]) for e in status["containerStatuses"]] == [
        (each["resources"], 0) for each in spec["containers"]
    ]
    return status["containerStatuses"]


def resize(site: Site, spec: str) -> list[Object]:
    return resized(
        site, site.patch("pods", "a", f"spec: {{{spec}}}", type="strategic", subresource="resize")
    )


def test_six_containers_grow_shrink_and_get_their_first_limits_at_once(site: Site) -> None:
    others = (box(name, IDLE, amounts(500)) for name in "defgh")
    site.running("a", IDLE, "", "", *others)
    wanted = [(500, 64), (600, 96), (400, 48), (600, 48), (400, 96), (500, 64)]
    asked = [
        parsed(f"name: {n}, {amounts(*each)}") for n, each in zip("cdefgh", wanted, strict=True)
    ]
    assert list(map(kernel, resize(site, f"containers: {json.dumps(asked)}"))) == wanted


def test_a_resize_may_be_a_replacement_or_mean_nothing_to_the_kernel(site: Site) -> None:
    site.running("a", IDLE, amounts(500))
    less = parsed(amounts(10, 96))
    put = site.replace("pods", "a", lambda pod: pod["spec"]["containers"][0].update(less), "resize")
    assert kernel(*resized(site, put)) == (10, 96)
    assert site.get("pods", "a", "resize") == site.get("pods", "a")
    [status] = resize(site, f"containers: [{{name: c, {amounts(5, 96)}}}]")
    assert (status["resources"], kernel(status)) == (parsed(amounts(5, 96))["resources"], (10, 96))


def test_a_container_sees_its_limits_and_the_weight_of_its_request(site: Site) -> None:
    site.running("a", IDLE, amounts(500), "", box("d", IDLE, "resources: {requests: {cpu: 500m}}"))
    if len(find_parents()) == 1:
        files, weights = "memory.max cpu.weight", (17, 59, 67, 35)
    else:
        files, weights = "memory/memory.limit_in_bytes cpu/cpu.shares", (102, 512, 614, 256)
    script = f"cd /sys/fs/cgroup; cat {files}; for f in {files}; do echo 9 > $f; done 2>&-"
    assert site.exec("a", script) == f"{64 << 20} {weights[0]}"
    assert site.exec("a", script, "d").endswith(f" {weights[1]}")
    weight = os.path.basename(files.split()[1])
    [pod] = find_parents()[-1].glob(f"kube-actors.{os.getpid()}.*/*/{weight}")
    assert int(pod.read_text()) == weights[2]
    resize(site, f"containers: [{{name: c, {amounts(1250, 96)}}}]")
    assert site.exec("a", script) == f"{96 << 20} {weights[3]}"
    assert site.events("NotEnforced") == []


def test_in_version_2_all_of_a_container_ends_when_one_process_is_too_large(site: Site) -> None:
    if len(find_parents()) > 1:
        pytest.skip("this machine has cgroups of version 1")
    site.pod("a", f"dd if=/dev/zero of=/dev/null bs=100M count=1; {IDLE}", amounts(500))
    ended = site.ended("a")
    assert (ended["exitCode"], ended["reason"]) == (137, "OOMKilled")


def test_containers_share_the_limits_of_their_pod(site: Site) -> None:
    whole = "resources: {limits: {cpu: '1', memory: 100Mi}}"
    # It holds its memory for as long as nobody reads on.
    holder = "dd if=/dev/zero bs=60M count=1 | (head -c1 >/dev/null; echo full; exec sleep 999)"
    pod = site.running("a", holder, "", whole, box("d", IDLE))
    assert pod["spec"]["resources"]["requests"] == parsed(whole)["resources"]["limits"]
    assert pod["status"]["qosClass"] == "Guaranteed"
    site.comes(lambda: site.log("a"), "full")
    assert site.exec("a", "ps -o comm | grep -c ^dd") == "1"
    site.exec("a", "dd if=/dev/zero of=/dev/null bs=50M count=1", "d")
    if len(find_parents()) == 1:
        site.wait(
            "pod/a", "jsonpath={.status.containerStatuses[0].state.terminated.reason}=OOMKilled"
        )
    else:
        site.comes(lambda: site.exec("a", "ps -o stat,comm | grep -c '^[^Z].* dd'"), "0")
    assert site.events("NotEnforced") == []


def test_a_whole_pod_grows_and_shrinks(site: Site) -> None:
    spec = f"{amounts(600, 96)}, initContainers: [{json.dumps(box('i', 'true'))}]"
    pod = site.running("a", IDLE, amounts(300, 48), spec, box("d", IDLE), box("e", IDLE))
    assert pod["status"]["qosClass"] == "Burstable"
    for whole in ((900, 128), (400, 64)):
        c, d, e = resize(site, amounts(*whole))
        assert [kernel(c), kernel(d), kernel(e), kernel(c, "..")] == [(300, 48), *[whole] * 3]
