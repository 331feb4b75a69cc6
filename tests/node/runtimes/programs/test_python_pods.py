"""Pods of a PythonImage under faults, and what they do with bad input."""

import sys
import venv
from contextlib import asynccontextmanager
from functools import partial
from itertools import pairwise

import anyio
import pytest

import kube_actors
from kube_actors import Cluster, PythonImage
from kube_actors.node.images import parse_images
from kube_actors.serialization import Malformed
from tests.cluster.few_controllers import EVICTION, QUIET_MASTER, VOLUMES, only
from tests.node.runtimes.programs.pods import (
    config_map,
    container,
    needs_linux,
    output,
    pod,
    python,
    sh,
    termination,
)

pytestmark = needs_linux

ALWAYS = {"restartPolicy": "Always"}
CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "data"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
}
CLAIMED = {"persistentVolumeClaim": {"claimName": "data"}}
WRITER = """os.chdir('/data')
for name in os.listdir():
    print(open(name).read(), name, os.path.getmtime(name))
for number in range(0 if os.listdir() else 20):
    with open(str(number), 'wb', 0) as file:
        file.write(b'synced')
        os.fsync(file)
        file.write(b'+more')
time.sleep(1e6)"""


@asynccontextmanager
async def running(directory, *manifests, images=(), nodes=1, **options):
    images = {"app": PythonImage(directory, working_dir="/app"), **dict(images)}
    options = {"timings": QUIET_MASTER, "controllers": only(*VOLUMES, *EVICTION), **options}
    async with Cluster(1, nodes, images=images, **options) as cluster:
        await cluster.client.apply(list(manifests))
        await anyio.sleep(10)
        yield cluster


simulate = partial(kube_actors.run, virtual_time=True)


def after_fault(directory, fault, data, seed=0):
    async def main():
        async with running(directory, CLAIM, pod("p", python(WRITER), ALWAYS, data)) as cluster:
            fault(cluster.faults)
            await anyio.sleep(60)
            await cluster.client.apply(pod("reader", python(WRITER), data=data))
            await anyio.sleep(10)
            return await output(cluster, "reader" if data else "p")

    return simulate(main, seed=seed)


@pytest.mark.system
@pytest.mark.parametrize("data", [CLAIMED, None], ids=["claim", "emptyDir"])
def test_power_cut_loses_unsynced_writes_by_seed(tmp_path, data):
    cut = partial(after_fault, tmp_path, lambda faults: faults.kill("node/node-1", for_s=5), data)
    lines = cut(1)
    contents = [line.split()[0] for line in lines]
    assert [content[:6] for content in contents] == ["synced"] * 20
    assert len(set(contents)) > 2
    assert cut(1) == lines
    assert [line.split()[0] for line in cut(2)] != contents


@pytest.mark.system
@pytest.mark.parametrize(
    "fault",
    [lambda f: f.oom_kill("pod/default/p"), lambda f: f.shutdown("node/node-1", for_s=40)],
    ids=["killed process", "shutdown"],
)
def test_only_a_power_cut_loses_writes(tmp_path, fault):
    lines = after_fault(tmp_path, fault, CLAIMED)
    assert [line.split()[0] for line in lines] == ["synced+more"] * 20


@pytest.mark.system
def test_claim_outlives_a_cluster_with_a_data_directory(tmp_path):
    async def main(name):
        manifests = CLAIM, pod(name, python(WRITER), data=CLAIMED)
        async with running(tmp_path, *manifests, data_dir=tmp_path / "state") as cluster:
            await cluster.wait_for(f"pod/{name}", "Ready", timeout_s=120)
            await anyio.sleep(1)
            return [line.split()[0] for line in await output(cluster, name)]

    assert simulate(partial(main, "writer")) == []
    assert simulate(partial(main, "reader")) == ["synced+more"] * 20


def test_a_persistent_volume_with_a_host_path_is_that_path_of_the_pods_node(tmp_path):
    source = {"hostPath": {"path": str(tmp_path)}}
    spec = source | {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"]}
    volume = CLAIM | {"kind": "PersistentVolume", "spec": spec}
    claim = CLAIM | {"spec": CLAIM["spec"] | {"storageClassName": ""}}
    code = python("print(len(os.listdir('/data'))); open('/data/file', 'w').close()")

    async def main():
        counts = []
        async with running(tmp_path, volume, claim, nodes=2) as cluster:
            for name, node, data in (("a", 1, source), ("b", 1, CLAIMED), ("c", 2, CLAIMED)):
                await cluster.client.apply(pod(name, code, {"nodeName": f"node-{node}"}, data))
                await anyio.sleep(10)
                counts += await output(cluster, name)
        return counts

    assert simulate(main) == ["0", "1", "0"]
    assert not (tmp_path / "file").exists()


def test_config_map_updates_reach_a_mount_but_not_a_sub_path(tmp_path):
    mounts = [
        {"name": "config", "mountPath": "/config"},
        {"name": "config", "mountPath": "/app/key", "subPath": "key"},
    ]
    code = """while True:
    print(open('/config/key').read(), open('key').read(), *sorted(os.listdir('/config')))
    time.sleep(60)"""

    async def main():
        manifests = config_map(key="old", gone=""), pod("p", python(code), mounts=mounts)
        async with running(tmp_path, *manifests) as cluster:
            await cluster.client.apply(config_map(key="new"))
            await anyio.sleep(60)
            assert await output(cluster, "p") == ["old old gone key", "new old key"]

    simulate(main)


def test_coroutine_and_python_containers_share_a_volume_and_exec_runs(tmp_path):
    async def writer(container):
        container.files["/data/a/f"] = b"1"

    async def main():
        spec = {"initContainers": [container("init", None, image="writer")]}
        manifest = pod("p", ["sleep", "infinity"], spec)
        async with running(tmp_path, manifest, images={"writer": writer}) as cluster:
            done = await cluster.pod("p").exec(python("print(open('/data/a/f').read()); exit(5)"))
            assert (done.returncode, done.stdout) == (5, b"1\n")

    simulate(main)


def test_commands_outlive_their_clients_up_to_the_limit(tmp_path, monkeypatch):
    monkeypatch.setattr("kube_actors.node.runtimes.programs.runtime.DETACHED_MAX", 2)

    async def main():
        async with running(tmp_path, pod("p", ["sleep", "infinity"])) as cluster:
            for name in "abc":
                late = python(f"time.sleep(60); print(1); open('/data/{name}', 'w').close()")
                with anyio.move_on_after(1):
                    await cluster.pod("p").exec(late)
            await anyio.sleep(100)
            done = await cluster.pod("p").exec(python("print(*sorted(os.listdir('/data')))"))
            assert done.stdout == b"b c\n"

    simulate(main)


@pytest.mark.system
@pytest.mark.parametrize(
    ("fault", "longest_s"),
    [
        (lambda faults: faults.clock_skew("node/node-1", 100), 101),
        (lambda faults: faults.clock_drift("node/node-1", 2), 2),
        (lambda faults: faults.pause("pod/default/p", for_s=10), 10.5),
    ],
    ids=["skew", "drift", "pause"],
)
def test_program_sees_clock_faults_and_pauses(tmp_path, fault, longest_s):
    async def main():
        ticker = pod("p", python("while True: print(time.time()); time.sleep(1)"))
        async with running(tmp_path, ticker) as cluster:
            fault(cluster.faults)
            await anyio.sleep(20)
            return list(map(float, await output(cluster, "p")))

    assert max(b - a for a, b in pairwise(simulate(main))) == pytest.approx(longest_s, abs=0.51)


FAILURES = [
    (["python", "forks.py"], "Unsupported", "it forks a process at /app/forks.py:2"),
    (["sed", "p"], "Unsupported", "sed is neither a Python script nor a shell script"),
    (sh("echo 1 | cat"), "Unsupported", "does not support '| cat'"),
    (sh("python forks.py &"), "Unsupported", "does not support '&'"),
    (sh('echo "$((1 + 1))"'), "Unsupported", "does not support '$('"),
    (sh("while true; do"), "Unsupported", "ends in the middle of a command"),
    (["sh", "loop.sh"], "Unsupported", "more than 32 shells"),
    (["python"], "Unsupported", "expected a file, -m MODULE or -c CODE"),
    (["uvicron"], "StartError", '"uvicron": executable file not found in $PATH'),
    (["cat", "a\0"], "StartError", "null"),
    (None, "StartError", "no command specified"),
    (["python", "/code/a.py"], "Error", "the image's files are in /app"),
]


@pytest.mark.system
def test_what_cannot_run_is_named_in_the_status(tmp_path, caplog):
    (tmp_path / "forks.py").write_text("import os\nos.fork()")
    (tmp_path / "loop.sh").write_text("sh loop.sh")

    async def main():
        pods = [
            pod(f"p{number}", row[0], terminationMessagePolicy="FallbackToLogsOnError")
            for number, row in enumerate(FAILURES)
        ]
        async with running(tmp_path, *pods, pod("busy", sh("while :; do :; done"))) as cluster:
            for number, (_, reason, text) in enumerate(FAILURES):
                ended = await termination(cluster, f"p{number}")
                assert (ended["reason"], text in ended["message"]) == (reason, True), ended
            assert "forks.py:2" in await cluster.pod("p0").logs()

    simulate(main)
    assert "pod default/p0: the program cannot run in the simulation: it forks" in caplog.text


@pytest.mark.system
@pytest.mark.parametrize("path", ["/", "/etc/passwd", "/etc/passwd/below"])
def test_impossible_mount_is_a_start_error(tmp_path, path):
    async def main():
        manifest = pod("p", ["true"], mounts=[{"name": "data", "mountPath": path}])
        async with running(tmp_path, manifest) as cluster:
            assert (await termination(cluster, "p"))["message"].endswith(f" at {path}")

    simulate(main)


def test_sigterm_ends_a_program_below_tini(tmp_path):
    async def main():
        probe = {"exec": {"command": ["false"]}}
        manifest = pod("p", ["tini", "--", *python("time.sleep(1e6)")], livenessProbe=probe)
        async with running(tmp_path, manifest) as cluster:
            assert (await termination(cluster, "p"))["exitCode"] == 143

    simulate(main)


@pytest.mark.system
def test_cluster_file_names_a_python_image_by_glob(tmp_path):
    (tmp_path / "src").mkdir()
    (tmp_path / "src/main.py").write_text("import sys; print(sys.prefix)")
    venv.create(tmp_path / "src/env", symlinks=True)
    entry = "{python: src, interpreter: src/env, entrypoint: [python, main.py]}"
    (tmp_path / "cluster.yaml").write_text(f"masters: 1\nnodes: 1\nimages: {{'ap*': {entry}}}")

    async def main():
        async with Cluster.from_file(tmp_path / "cluster.yaml") as cluster:
            await cluster.client.apply(pod("p", None))
            await termination(cluster, "p")
            return await output(cluster, "p")

    assert simulate(main) == anyio.run(main) == [str(tmp_path / "src/env")]


@pytest.mark.parametrize(
    ("entry", "text"),
    [
        ({"python": "missing"}, "missing is not a directory"),
        ({"python": ".", "interpreter": "./env"}, "neither a Python interpreter nor"),
        ({"python": ".", "workingDir": "app"}, "such as /app"),
        ({"python": ".", "user": 1}, "cannot be combined with `python`"),
        ({"interpreter": sys.executable}, "together with `python`"),
    ],
)
def test_invalid_catalogue_entry_is_rejected(tmp_path, entry, text):
    with pytest.raises(Malformed, match=text):
        parse_images({"app": entry}, tmp_path)
