"""Under default settings, no pod of a cluster changes a file of the machine."""

import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from kube_actors import BlockingCluster, Cluster, InvalidConfig, NodeSpec
from kube_actors.cli import main
from kube_actors.host.features import NAMESPACES, Lack
from tests.cluster.few_controllers import only
from tests.support.namespaces import without_namespaces

pytestmark = pytest.mark.linux("real pods")


@pytest.fixture
def precious(tmp_path: Path) -> Path:
    (tmp_path / "machine").mkdir()
    (file := tmp_path / "machine/precious").write_text("the user's")
    return file


@pytest.fixture
def no_namespaces(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(NAMESPACES, "lack", lambda: Lack("unshare: denied", "allow them"))


def open_cluster(nodes: int = 1, **options: Any) -> BlockingCluster:
    controllers = only("serviceaccount", "root-ca-certificate-publisher", "persistentvolume-binder")
    options = {"isolation": "auto", "controllers": controllers, "dns": False} | options
    return BlockingCluster(1, nodes, listen=None, **options)


def run_pod(
    cluster: BlockingCluster, script: str, volume: object = None, node: int = 1, **spec: Any
) -> str:
    """Run a script in the directory of a volume, or of a host path, and return its output."""
    source = volume if isinstance(volume, dict) else {"hostPath": {"path": str(volume or "/")}}
    container = {
        "name": "c",
        "image": "busybox",
        "command": ["sh", "-c", f"cd v; {script}; true"],
        "volumeMounts": [{"name": "v", "mountPath": "/v"}],
        **spec.pop("container", {}),
    }
    spec |= {"nodeName": f"node-{node}", "restartPolicy": "Never", "containers": [container]}
    spec |= {"volumes": [{"name": "v", **source}], "automountServiceAccountToken": False}
    cluster.wait_for("serviceaccount/default", "create")
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "p-"}, "spec": spec}
    name = cluster.create(pod)["metadata"]["name"]
    cluster.wait_for(f"pod/{name}", "jsonpath={.status.phase}=Succeeded")
    return " ".join(cluster.pod(name).logs().split())


def claim_of(cluster: BlockingCluster, source: dict[str, Any]) -> dict[str, Any]:
    """Bind a claim to a new PersistentVolume, and return it as a pod's volume."""
    name, size = next(iter(source)).lower(), {"storage": "1Gi"}
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    volume = {"capacity": size, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}
    claim = {"resources": {"requests": size}, "volumeName": name}
    for kind, spec in (("PersistentVolume", volume | source), ("PersistentVolumeClaim", claim)):
        spec |= {"accessModes": ["ReadWriteMany"], "storageClassName": ""}
        cluster.create({"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "spec": spec})
    cluster.wait_for(f"pvc/{name}", "jsonpath={.status.phase}=Bound")
    return {"persistentVolumeClaim": {"claimName": name}}


def test_host_paths_and_their_persistent_volumes_belong_to_one_node(
    precious, tmp_path, monkeypatch
):
    (scratch := tmp_path / "scratch").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(scratch))
    with open_cluster(2) as cluster:
        assert run_pod(cluster, "ls; rm -f precious; touch own", precious.parent) == ""
        for kind in ("hostPath", "local"):
            claim = claim_of(cluster, {kind: {"path": str(precious.parent)}})
            assert run_pod(cluster, "ls; rm -f precious", claim) == "own"
        assert run_pod(cluster, "ls", claim, node=2) == ""
    assert list(precious.parent.iterdir()) == [precious]
    assert list(scratch.iterdir()) == []


def test_a_host_path_outlives_the_cluster_in_its_data_directory(tmp_path):
    for expected in ("", "own"):
        with open_cluster(data_dir=tmp_path / "data") as cluster:
            assert run_pod(cluster, "ls; touch own", "/mnt/data") == expected


def test_an_extra_mount_in_a_cluster_file_shares_a_directory_beside_that_file(precious, tmp_path):
    (file := tmp_path / "cluster.yaml").write_text("extraMounts: ['machine:/mnt/data']")
    with BlockingCluster.from_file(file, masters=1, nodes=1, isolation="auto") as cluster:
        assert run_pod(cluster, "ls; touch new", "/mnt/data") == "precious"
    assert precious.with_name("new").exists()


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ({"extra_mounts": "/usr"}, "a list of strings"),
        ({"extra_mounts": ["/usr:relative"]}, "absolute NODE_PATH"),
        ({"extra_mounts": ["/usr:/usr:rx"]}, "PATH.:NODE_PATH..:ro."),
        ({"extra_mounts": ["/no/such"]}, "/no/such does not exist"),
        ({"extra_mounts": ["/usr:/a", "/etc:/a/"]}, "two paths are mounted at /a"),
        ({"extra_mounts": ["/usr:ro"], "isolation": "none"}, "cannot be read-only"),
        ({"extra_mounts": ["/usr"], "runtime": "simulated"}, "need real pods"),
        ({"nodes": [NodeSpec("simulated", extra_mounts=["/usr"])]}, "need real pods"),
    ],
)
def test_an_extra_mount_that_cannot_be_honoured_is_rejected(options, problem):
    with pytest.raises(InvalidConfig, match=problem):
        Cluster(**options)


@pytest.mark.system
def test_a_privileged_pod_with_the_nodes_namespaces_and_root_finds_no_machine(precious):
    if obstacle := NAMESPACES.obstacle():
        pytest.skip(obstacle)
    options = {"isolation": "required", "extra_mounts": [f"{precious.parent}:/mnt/app:ro"]}
    with (
        tempfile.NamedTemporaryFile(dir="/dev/shm") as shared,
        open_cluster(**options) as cluster,
    ):
        paths = f".{precious} mnt/app/precious /proc/[0-9]*/root{precious} {shared.name}"
        script = f"rm -f {paths} 2>&-; ls mnt/app; head -c 8 proc/meminfo; ls -d sys/kernel"
        privileged = {"securityContext": {"privileged": True}}
        output = run_pod(cluster, script, container=privileged, hostPID=True, hostIPC=True)
        assert (precious.exists(), Path(shared.name).exists()) == (True, True)
        assert output == "precious MemTotalsys/kernel"


@pytest.mark.usefixtures("no_namespaces")
@pytest.mark.parametrize("kind", [Cluster, BlockingCluster])
def test_without_namespaces_real_pods_are_refused_with_both_remedies(kind):
    with pytest.raises(InvalidConfig) as refused:
        kind()
    first, second = str(refused.value).splitlines()
    assert "to fix it: allow them" in first
    assert 'runtime="simulated"' in second
    assert 'isolation="auto"' in second


@pytest.mark.usefixtures("no_namespaces")
@pytest.mark.parametrize(
    "options",
    [{"isolation": "auto"}, {"isolation": "none"}, {"runtime": "simulated"}, {"nodes": 0}],
)
def test_without_namespaces_each_remedy_is_accepted(options):
    Cluster(**options)


@pytest.mark.usefixtures("no_namespaces")
@pytest.mark.parametrize(
    "words",
    [
        "up",
        "run -- true",
        "run --as kind -- true",
        "node --name n --join m=127.0.0.1:1 --pki .",
        "chaos run -f pod.yaml --skip-idle",
        "chaos run -f pod.yaml --real-time",
    ],
)
def test_without_namespaces_each_command_refuses_real_pods(words, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    pod = "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [%s]}}"
    Path("pod.yaml").write_text(pod % "{name: a, image: busybox}")
    result = CliRunner().invoke(main, words.split())
    assert result.exit_code == 2, result.output
    *_, first, second = result.output.splitlines()
    assert ("allow them" in first, "--isolation auto" in second) == (True, True)


@pytest.mark.system
def test_the_demo_runs_without_namespaces():
    command = [*without_namespaces(), sys.executable, "-m", "kube_actors", "demo"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
