"""Clusters of each runtime and network that the machine allows; others are skipped, with why."""

import functools
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import anyio
import pytest
from attrs import evolve

from kube_actors import Image, InvalidConfig, NodeSpec
from kube_actors.node.images import ImageStore, load
from kube_actors.testing import BlockingCluster
from tests.cluster.few_controllers import DEPLOYMENTS, QUIET_MASTER, SERVICES, only
from tests.node.real.archives import BUSYBOX, busybox, layout, saved, web_image
from tests.node.real.site import IMAGE, Site
from tests.node.runtimes.namespaces import namespaces_refused
from tests.support.polling import until

IMAGES = {
    "echo": Image(
        ("echo", "entry"), ("default",), {"A": "b"}, "/w", {"/own": Path(__file__).parent}
    )
}
CONTAINERD = """
version = 2
root = "{0}/root"
[plugins."io.containerd.internal.v1.opt"]
path = "{0}/opt"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{1}"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{0}"}}
"""
CNI = """{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "isGateway": true,
"ipam": {"type": "host-local", "subnet": "10.88.0.0/16", "dataDir": "/run/cni"}}]}"""


def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    """Leave out the modes to which a test that is marked ``only_with`` does not apply."""

    def applies(item: pytest.Function) -> bool:
        if not (marker := item.get_closest_marker("only_with")):
            return True
        mode = item.callspec.params["mode"]
        return bool({*marker.args} & {mode, *mode.split()})

    items[:] = filter(applies, items)


@functools.cache
def layouts() -> dict[str, dict[str, bytes]]:
    own = {"Entrypoint": ["sh", "-c"], "Cmd": ["echo $(id -u):$(id -g) $A $PWD"], "Env": ["A=b"]}
    return {
        "box": layout(IMAGE, busybox(), Cmd=["/bin/sleep", "9999"]),
        "own": layout(f"{IMAGE}-own", busybox(), User="ann", WorkingDir="/w", **own),
    }


@pytest.fixture(scope="module")
def mode() -> str:
    return "process namespaces"


@pytest.fixture(scope="module")
def zones() -> str:
    """The zone of each node. A node costs two helper processes, and follows every Service."""
    return "aab"


@pytest.fixture(scope="module")
def controllers() -> list[str]:
    return only(*DEPLOYMENTS, *SERVICES, "taint-eviction")


@pytest.fixture(scope="module")
def real_cluster(
    mode: str, zones: str, controllers: list[str], tmp_path_factory: pytest.TempPathFactory
) -> Iterator[BlockingCluster]:
    if refused := namespaces_refused() or (not BUSYBOX and "there is no static busybox"):
        pytest.skip(refused)
    (runtime, network, *family), directory = mode.split(), tmp_path_factory.mktemp("real")
    archives = [saved(directory / name, files) for name, files in layouts().items()]
    with ExitStack() as stack:
        stack.enter_context(pytest.MonkeyPatch.context()).setenv(
            "KUBE_ACTORS_IMAGES", f"{tmp_path_factory.getbasetemp()}/real-images"
        )
        if runtime == "cri":
            web = saved(directory / "web", web_image())
            stack.enter_context(containerd(directory, [*archives, web]))
        for each in archives:
            load(ImageStore(), each)
        try:
            nodes = [
                NodeSpec(runtime, labels={"topology.kubernetes.io/zone": zone}) for zone in zones
            ]
            timings = evolve(QUIET_MASTER, restart_backoff_s=0.2, node_grace_s=600)
            cluster = stack.enter_context(
                BlockingCluster(
                    1,
                    nodes,
                    pod_network=network,
                    timings=timings,
                    controllers=controllers,
                    images=IMAGES,
                    extra_mounts=[str(tmp_path_factory.getbasetemp())],
                    ip_family=family[0] if family else "ipv4",
                )
            )
        except InvalidConfig as lacking:
            pytest.skip(str(lacking))
        yield cluster


@pytest.fixture
def site(real_cluster: BlockingCluster, mode: str) -> Iterator[Site]:
    yield (site := Site(real_cluster, mode))
    real_cluster.faults.heal()
    with pytest.MonkeyPatch.context() as patch:
        # An image's first process ignores SIGTERM, which would cost each test two seconds.
        patch.setattr("kube_actors.node.lifecycle.actions.POD_GRACE_S_MIN", 0.0)
        patch.setattr("kube_actors.node.pods.worker.GRACE_S_MIN", 0.0)
        for kind in ("pods", "networkpolicies", "services"):
            real_cluster.run(site.client.delete_collection, kind, site.namespace, grace_period_s=0)
        site.comes(
            lambda: list(real_cluster.cluster._run.resources.files.glob("nodes/*/pods/*")), []
        )


@contextmanager
def containerd(directory: Path, archives: list[Path]) -> Iterator[None]:
    """It builds bridges and mounts: ``test_engines`` has made namespaces for that."""
    assert not Path("/run/containerd").exists(), "this is not for a machine's own containerd"
    (directory / "config").write_text(CONTAINERD.format(directory, IMAGE))
    (directory / "pods.conflist").write_text(CNI)
    command = ["containerd", "-l", "error", "-c", directory / "config"]
    with subprocess.Popen(command) as daemon:
        try:
            # The ctr of containerd 2 does not wait for the socket.
            anyio.run(until, Path("/run/containerd/containerd.sock").exists)
            for each in archives:
                subprocess.run(
                    ["ctr", "--connect-timeout=120s", "-n", "k8s.io", "images", "import", each],
                    check=True,
                )
            yield
            assert not subprocess.check_output(["ctr", "-n", "k8s.io", "containers", "ls", "-q"])
        finally:
            daemon.terminate()
