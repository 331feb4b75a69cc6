"""The stand-in for kind, started as kubebuilder's Makefile and e2e-framework start kind."""

import os
import socket
import subprocess
import sys
from contextlib import asynccontextmanager

import anyio
import pytest

from kube_actors.api import StatusError
from kube_actors.cluster import Cluster, NodeSpec
from kube_actors.cluster.kind_replacement import Hiding
from kube_actors.cluster.stand_ins import Kind, serving
from kube_actors.node.images import ImageStore, load
from kube_actors.serialization import parse_document, read_document
from tests.docker.engine import docker_engine
from tests.node.real.archives import busybox, layout, saved
from tests.support.programs import KUBECTL

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]

HEADER = "kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\n"
RECORDS_ITS_CALL = '#!/bin/sh\n[ "$1" != image ] || touch podman-was-asked; exit 125'
CONTROL_PLANE = "node-role.kubernetes.io/control-plane"


class Suite:
    """Runs ``kind``, and keeps the clusters that are running, and the reports."""

    def __init__(self, directory, runtime, options):
        self.directory, self.clusters, self.reports, self.variables = directory, [], [], {}
        self.has_started, self.hangs = anyio.Event(), False
        self.options = options
        self.tool = Kind(self._start, [NodeSpec(runtime)])

    @asynccontextmanager
    async def _start(self, arguments, prepare):
        prepare(cluster := Cluster(**{"masters": 1, "dns": False} | self.options | arguments))
        async with cluster:
            self.clusters.append(cluster)
            self.has_started.set()
            try:
                if self.hangs:
                    await anyio.sleep_forever()
                yield cluster
            finally:
                self.clusters.remove(cluster)

    async def kind(self, text, code=0, stdin=None, **variables):
        """Return the standard output, or the standard error of a command that must fail."""
        options = {"env": self.variables | variables, "cwd": self.directory, "input": stdin}
        done = await anyio.run_process(f"kind {text}", check=False, **options)
        assert done.returncode == code, done.stderr
        assert not (done.stderr and "-q" in text.split())
        return (done.stderr if code else done.stdout).decode()

    def contexts(self, file="kubeconfig"):
        contexts = read_document(self.directory / file).value.get("contexts", ())
        return sorted(each["name"] for each in contexts)


@asynccontextmanager
async def suite_in(directory, runtime="simulated", **options):
    suite = Suite(directory, runtime, options)
    async with serving(
        suite.tool, directory / "kubeconfig", suite.reports.append, Hiding()
    ) as variables:
        suite.variables = variables
        yield suite


@pytest.mark.both_loops
async def test_clusters_are_created_listed_and_deleted_by_name(tmp_path):
    async with suite_in(tmp_path) as suite:
        await suite.kind("create cluster -q --name b --wait 5m", KIND_CLUSTER_NAME="unused")
        await suite.kind("create cluster --kubeconfig own", KIND_CLUSTER_NAME="a")
        assert "already exist" in await suite.kind("create cluster --name a", 1)
        assert await suite.kind("get clusters") == "a\nb\n"
        assert (suite.contexts(), suite.contexts("own")) == (["kind-b"], ["kind-a"])
        printed = parse_document(await suite.kind("get kubeconfig --name b")).value
        assert printed["current-context"] == "kind-b"
        assert printed["clusters"][0]["cluster"]["server"] == suite.clusters[0].url
        await suite.kind("export kubeconfig --name a")
        assert suite.contexts() == ["kind-a", "kind-b"]
        await suite.kind("delete cluster --name a")
        await suite.kind("delete cluster --name a")
        assert (suite.contexts(), suite.contexts("own"), len(suite.clusters)) == (["kind-b"], [], 1)
        assert 'no cluster named "a"' in await suite.kind("get kubeconfig --name a", 1)
    assert (suite.clusters, suite.contexts()) == ([], [])


async def test_a_configured_cluster_has_the_nodes_and_pods_that_suites_expect(tmp_path):
    config = f"{HEADER}name: e2e\nnodes: [{{role: control-plane}}, {{role: worker}}]"
    async with suite_in(tmp_path) as suite:
        await suite.kind("create cluster --config - --image node:v1.36.1", stdin=config.encode())
        (cluster,) = suite.clusters
        assert await suite.kind("get nodes --name e2e") == "e2e-control-plane\ne2e-worker\n"
        assert await suite.kind("get nodes") == ""
        first, worker = await cluster.client.items("nodes")
        assert CONTROL_PLANE in first["metadata"]["labels"].keys() - worker["metadata"]["labels"]
        assert first["spec"]["taints"] == [{"key": CONTROL_PLANE, "effect": "NoSchedule"}]
        pods = await cluster.client.items("pods", "kube-system")
        assert [pod["status"]["phase"] for pod in pods] == ["Running"] * 7
        assert {"component": "etcd"} in [pod["metadata"]["labels"] for pod in pods]

        await cluster.wait_for("serviceaccount/default", "create")
        spec = {"containers": [{"name": "main", "image": "app"}]}
        web = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": spec}
        await cluster.client.create(web)
        await cluster.wait_for("pod/web", "condition=Ready")
        assert await suite.kind("export logs out --name e2e") == "out\n"
        assert list(tmp_path.glob("out/e2e-worker/pods/default_web_*/main/0.log"))

        assert "unknown node" in await suite.kind("load docker-image app -n e2e --nodes x", 1)
        refusal = await suite.kind("load docker-image app -n e2e --nodes e2e-worker", 1)
        assert "must name every node" in refusal
        await suite.kind("load docker-image app -n e2e --nodes e2e-worker,e2e-control-plane")
        assert "app is not loaded" in suite.reports[1]
        await suite.kind("delete clusters --all")
        assert suite.clusters == []


PATCHED = """
featureGates: {MaxUnavailableStatefulSet: true}
nodes:
- kubeadmConfigPatches:
  - "{kind: InitConfiguration, nodeRegistration: {taints: []}}"
  - |
    kind: ClusterConfiguration
    apiServer:
      extraArgs:
        enable-admission-plugins: NodeRestriction,OwnerReferencesPermissionEnforcement
        disable-admission-plugins: ServiceAccount
        service-node-port-range: 80-80
- role: worker
  kubeadmConfigPatches:
  - |
    kind: JoinConfiguration
    nodeRegistration:
      taints: [{key: a, effect: NoExecute}]
      kubeletExtraArgs: {node-labels: tier=db, register-with-taints: "b=c:NoSchedule", max-pods: 7}
"""


async def test_kubeadm_patches_reach_the_nodes_and_the_api_server(tmp_path):
    async with suite_in(tmp_path, admission_plugins=["PodNodeSelector"]) as suite:
        await suite.kind("create cluster --config -", stdin=(HEADER + PATCHED).encode())
        client = suite.clusters[0].client
        first, worker = await client.items("nodes")
        assert not first["spec"].get("taints")
        assert worker["spec"]["taints"] == [
            {"key": "a", "effect": "NoExecute"},
            {"key": "b", "value": "c", "effect": "NoSchedule"},
        ]
        assert worker["metadata"]["labels"]["tier"] == "db"
        assert worker["status"]["allocatable"]["pods"] == "7"

        async def create(version, kind, spec, by=client, **metadata):
            head = {"apiVersion": version, "kind": kind, "metadata": {"name": "a", **metadata}}
            return (await by.create(head | {"spec": spec}))["spec"]

        service = await create("v1", "Service", {"type": "NodePort", "ports": [{"port": 1}]})
        assert service["ports"][0]["nodePort"] == 80
        noted = {"annotations": {"scheduler.alpha.kubernetes.io/node-selector": "tier=db"}}
        await client.patch("namespaces", "default", {"metadata": noted})
        spec = {"containers": [{"name": "main", "image": "app"}]}
        pod = await create("v1", "Pod", spec)
        assert (pod["nodeSelector"], pod.get("serviceAccountName")) == ({"tier": "db"}, None)
        template = {"metadata": {"labels": {"a": "b"}}, "spec": spec}
        selected = {"replicas": 0, "selector": {"matchLabels": {"a": "b"}}, "template": template}
        strategy = (await create("apps/v1", "StatefulSet", selected))["updateStrategy"]
        assert strategy["rollingUpdate"]["maxUnavailable"] == 1
        controller = client.acting_as("system:serviceaccount:kube-system:job-controller", [])
        owner = {"apiVersion": "v1", "kind": "Pod", "name": "a", "uid": "1"}
        owners = [owner | {"blockOwnerDeletion": True}]
        with pytest.raises(StatusError, match="cannot set blockOwnerDeletion"):
            await create("v1", "Pod", spec, controller, name="b", ownerReferences=owners)


@pytest.mark.parametrize("ending", ["terminate", "kill", "delete"])
async def test_an_interrupted_creation_leaves_no_cluster(tmp_path, ending):
    async with suite_in(tmp_path) as suite:
        suite.hangs, command = True, [tmp_path / "bin/kind", "create", "cluster"]
        async with await anyio.open_process(command, env=suite.variables) as process:
            await suite.has_started.wait()
            if ending != "delete":
                getattr(process, ending)()
                await process.wait()
            if ending != "terminate":  # A killed process cannot wait for the cluster's end.
                await suite.kind("delete cluster")
        assert process.returncode != 0
        assert (await suite.kind("get clusters"), suite.clusters, suite.contexts()) == ("", [], [])


async def test_a_creation_that_fails_says_why_and_frees_the_name(tmp_path):
    async with suite_in(tmp_path) as suite:
        with socket.create_server(("127.0.0.1", 0)) as taken:
            port = taken.getsockname()[1]
            (tmp_path / "kind.yaml").write_text(f"{HEADER}networking: {{apiServerPort: {port}}}")
            assert f":{port}" in await suite.kind("create cluster --config kind.yaml", 1)
        assert "not a valid cluster name" in await suite.kind("create cluster --name A", 1)
        assert "--wait takes a duration" in await suite.kind("create cluster --wait 5", 1)
        assert await suite.kind("get clusters") == ""


async def test_the_kubeconfig_of_the_user_is_never_written(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "mine"))
    async with suite_in(tmp_path) as suite:
        for flags in ("", "--kubeconfig mine", "--kubeconfig .kube/config"):
            refusal = await suite.kind(f"create cluster {flags}", 1, KUBECONFIG="")
            assert "is your own kubeconfig" in refusal
            assert "pass_env" in refusal
    assert not {"mine", ".kube"} & {*os.listdir(tmp_path)}


@pytest.mark.parametrize("image", ["kindest/node:v1.29.2", "kindest/node:v1.360", "own:latest"])
async def test_a_node_image_of_another_kubernetes_release_is_refused(tmp_path, image):
    config = f"{HEADER}nodes: [{{image: '{image}'}}]".encode()
    async with suite_in(tmp_path) as suite:
        assert image in await suite.kind(f"create cluster --image {image}", 1)
        assert image in await suite.kind("create cluster --config -", 1, stdin=config)
        assert not suite.has_started.is_set()


async def test_the_tag_of_the_node_image_chooses_the_version(tmp_path):
    config = f"{HEADER}nodes: [{{image: 'kindest/node:v1.35.1@sha256:0a'}}, {{role: worker, "
    async with suite_in(tmp_path) as suite:
        mixed = f"{config}image: 'kindest/node:v1.36.0'}}]".encode()
        assert "v1.35.1 and v1.36.0" in await suite.kind(
            "create cluster --config -", 1, stdin=mixed
        )
        await suite.kind("create cluster --config -", stdin=f"{config}}}]".encode())
        await suite.kind("create cluster --name b --config - --image a:5000/b:v1.34.3", stdin=mixed)
        assert [str(each.config.release) for each in suite.clusters] == ["v1.35.1", "v1.34.3"]


@pytest.mark.parametrize("engine", ["docker", "podman"])
async def test_a_projects_own_kind_cannot_list_or_create_nodes(tmp_path, monkeypatch, engine):
    (installed := tmp_path / "installed").mkdir()
    (installed / engine).write_text('#!/bin/sh\necho "$@" >> calls')
    (installed / engine).chmod(0o755)
    monkeypatch.setenv("PATH", f"{installed}{os.pathsep}{os.environ['PATH']}")
    async with suite_in(tmp_path) as suite:
        for words in ("ps -a --filter label=", "run --detach --label "):
            error = await suite.kind(f"version; {engine} {words}io.x-k8s.kind.cluster=kind", 1)
            assert "KIND=kind" in error
        await suite.kind(f"version; {engine} build -t 'my app' .")
    assert (tmp_path / "calls").read_text() == "build -t my app .\n"
    assert len(suite.reports) == 1


async def test_a_configuration_is_read_from_a_pipe_that_only_the_process_can_open(tmp_path):
    (tmp_path / "kind.yaml").write_text(f"{HEADER}name: piped")
    async with suite_in(tmp_path) as suite:
        await suite.kind("version; cat kind.yaml | kind create cluster --config /dev/fd/7 7<&0")
        assert await suite.kind("get clusters") == "piped\n"
        assert "No such file" in await suite.kind("create cluster --config absent", 1)


@pytest.mark.linux("/dev/full")
async def test_output_that_cannot_be_written_is_reported_as_such(tmp_path):
    async with suite_in(tmp_path) as suite:
        error = await suite.kind("version > /dev/full", 1)
    assert error == "kind: cannot write to stdout: No space left on device\n"


@pytest.mark.system("make")
@pytest.mark.parametrize(
    ("default", "arguments"), [("kind", ""), ("$(CURDIR)/bin/kind", "-o kind KIND=kind")]
)
async def test_make_runs_the_stand_in_and_not_the_rule_that_installs_kind(
    tmp_path, default, arguments
):
    needed, install = ("kind", "kind: $(KIND); false\n") if arguments else ("", "")
    (tmp_path / "Makefile").write_text(
        f"KIND ?= {default}\n.PHONY: kind\ntest: {needed}; $(KIND) version\n{install}"
    )
    async with suite_in(tmp_path) as suite:
        assert "kube-actors" in await suite.kind(
            f"version -q && make -s {arguments}",
            MAKEFLAGS="",  # These tests may themselves run under `make -j`.
        )


@pytest.mark.parametrize(
    ("given", "seen"), [("/usr/local/bin/kind", "kind"), ("true", "true"), (None, None)]
)
async def test_the_variable_kind_changes_only_if_it_names_the_real_program(
    tmp_path, monkeypatch, given, seen
):
    monkeypatch.setenv("KIND", given) if given else monkeypatch.delenv("KIND", raising=False)
    async with suite_in(tmp_path) as suite:
        assert suite.variables.get("KIND") == seen


def run_as_kind(*arguments, **options):
    command = [sys.executable, "-m", "kube_actors", "run", "--as", "kind", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False, **options)


@pytest.mark.system
@pytest.mark.parametrize(
    ("option", "named"),
    [("--data-dir=kept", "--data-dir"), ("--nodes=0", "--nodes"), ("--config=file", "dataDir")],
)
def test_run_rejects_an_option_that_cannot_apply_to_each_cluster(tmp_path, option, named):
    (tmp_path / "file").write_text("dataDir: kept")
    done = run_as_kind(option, "--", "true", cwd=tmp_path)
    assert done.returncode == 2
    assert named in done.stderr


@pytest.mark.system
@pytest.mark.parametrize("redirection", ["", "2>/dev/null"])
def test_run_shows_a_refusal_once(redirection):
    done = run_as_kind("--runtime=simulated", "--", "sh", "-c", f"kind build {redirection}")
    assert done.stderr.count("refuses to run") == 1


@pytest.mark.system
def test_a_rejected_manifest_fails_the_creation_and_not_the_command(tmp_path):
    (tmp_path / "bad.yaml").write_text("{apiVersion: x/v1, kind: Nope, metadata: {name: a}}")
    script = "kind create cluster || echo went on"
    done = run_as_kind("--runtime=simulated", "-f", "bad.yaml", "sh", "-c", script, cwd=tmp_path)
    assert (done.returncode, done.stdout) == (2, "went on\n")
    assert "Nope" in done.stderr


@pytest.mark.system
@pytest.mark.parametrize(
    ("script", "code"),
    [("kind version", 2), ("exit 7", 7), ("kind create cluster && kind delete cluster", 0)],
)
def test_a_command_passes_only_if_it_has_created_a_cluster(script, code):
    done = run_as_kind("--runtime=simulated", "sh", "-c", script)
    assert (done.returncode, "not tested" in done.stderr) == (code, bool(code)), done.stderr


@pytest.mark.system("dockerd", "runc", "busybox", "kubectl")
def test_a_cluster_runs_only_the_images_that_were_loaded_into_it(tmp_path):
    if os.geteuid():
        pytest.skip("only root can start dockerd")
    (tmp_path / "root.tar").write_bytes(busybox())
    for file, name in (("app", "docker.io/library/app:1"), ("podman", "localhost/short:1")):
        saved(tmp_path / f"{file}.tar", layout(name, busybox()))
    load(store := ImageStore(tmp_path / "store"), tmp_path / "app.tar", "stored:1")
    names = store.names()
    script = f"""
        build() {{ docker import -c "ENV BUILD=$2" root.tar $1 >&2; }}
        start() {{
          {KUBECTL} run $1 --image $2 --image-pull-policy $3 --restart Never \\
            -- /bin/sh -c 'echo ${{BUILD:-archive}}' >&2
          {KUBECTL} wait pod/$1 --for "jsonpath=$4" --timeout 1m >&2
        }}
        runs() {{ start $1 $2 Never '{{.status.phase}}=Succeeded'; {KUBECTL} logs $1; }}
        fails() {{ start $1 $2 $3 "{{.status.containerStatuses[0].state.waiting.reason}}=$4"; }}
        kind create cluster --name other
        kind create cluster
        kind load docker-image stored:1 && exit 1
        cat app.tar | kind load image-archive /dev/stdin podman.tar
        runs archive app:1
        build app:1 first
        DOCKER_HOST=unix:///absent kind load docker-image app:1 && exit 1
        kind load docker-image app:1
        build app:1 second
        kind load docker-image app:1 --name other
        docker tag app:1 forgotten:1
        docker tag app:1 127.0.0.1:1/app:1
        kind load docker-image 127.0.0.1:1/app:1
        runs rebuilt app:1
        docker rmi app:1 >&2
        runs removed app:1
        for name in forgotten stored short; do fails $name $name:1 Never ErrImageNeverPull; done
        fails always 127.0.0.1:1/app:1 Always ErrImagePull
    """
    with docker_engine() as engine, engine.entering_network():
        (podman := engine.directory / "bin/podman").write_text(RECORDS_ITS_CALL)
        podman.chmod(0o755)
        env = os.environ | engine.env | {"KUBE_ACTORS_IMAGES": str(store.directory)}
        done = run_as_kind("--runtime=oci", "--", "sh", "-ec", script, cwd=tmp_path, env=env)
    assert (done.stdout, done.returncode) == ("archive\nfirst\nfirst\n", 0), done.stderr
    assert '"stored:1" not present locally' in done.stderr
    assert not (tmp_path / "podman-was-asked").exists()
    assert store.names() == names
