"""Which kind of time ``chaos run`` takes, and what it says and repeats of that."""

import json
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from kube_actors import chaos
from kube_actors.chaos.record import NotReady, Stop
from kube_actors.chaos.search import campaign, conclude
from kube_actors.cli import main, pod_programs
from kube_actors.cli.pod_programs.choice import Machine
from kube_actors.cli.pod_programs.scripting import script_unknown
from kube_actors.node.images import SCRIPTED_IMAGE
from tests.chaos.judge.records import PLAN, WEB, record

IMAGES = {"py": {"python": "src"}, "go": ["sleep", "9"]}


def pod(image: str, **container: object) -> dict:
    spec = {"containers": [{"name": "c", "image": image, **container}]}
    metadata = {"name": image, "labels": {"app": image}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def machine(lacks: str) -> Machine:
    return Machine(
        *(lambda what=what: f"no {what}" * (what == lacks) for what in ("linux", "ptrace", "nft"))
    )


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("src").mkdir()
    monkeypatch.setattr(pod_programs, "THIS_MACHINE", machine(""))


@pytest.fixture
def plans(monkeypatch) -> list[chaos.Plan]:
    """The plans that reach the runner. Each run with real pods fails at once."""
    seen, real_run = [], chaos.run_seeds

    def run(plan, seeds, **options):
        seen.append(plan)
        if not plan.real_time and plan.recover_s < 600:
            yield from real_run(plan, seeds, **options)
        else:
            yield conclude(PLAN, record(stop=Stop(NotReady(0, 1, None), WEB, "start", 9, 9)))

    monkeypatch.setattr(campaign, "run_seeds", run)
    monkeypatch.setattr(campaign, "confirm", lambda *_: ())  # It would start the real pods.
    return seen


def chaos_run(flags: str, *objects: dict) -> str:
    if objects:
        Path("app.json").write_text("\n".join(map(json.dumps, objects)))
        names = {each["metadata"]["name"] for each in objects} & IMAGES.keys()
        Path("images.yaml").write_text(json.dumps({name: IMAGES[name] for name in names}))
        flags = f"-f app.json {flags}"
    return CliRunner().invoke(main, ["chaos", "run", "--no-sweep", *shlex.split(flags)]).output


def time_of(plan: chaos.Plan) -> str:
    time = "skipped" if plan.skip_idle else "real" if plan.real_time else "virtual"
    return f"{time} {plan.pod_network}"


@pytest.mark.parametrize(
    ("images", "flags", "lacks", "expected", "said"),
    [
        (
            "nginx",
            "",
            "",
            "virtual loopback",
            "nginx: scripted; pass --runtime oci to run the image",
        ),
        ("py busybox other", "--images images.yaml", "", "virtual loopback", "time: virtual, be"),
        ("py nginx", "--images images.yaml", "", "skipped namespaces", "because nginx cannot run"),
        (
            "go",
            "--images images.yaml",
            "",
            "skipped namespaces",
            'go: runs the catalogue entry "go", sleep',
        ),
        ("go", "--images images.yaml --no-skip-idle", "", "virtual loopback", "go: scripted"),
        ("go", "--images images.yaml --real-time", "", "real loopback", "go: runs"),
        ("go", "--images images.yaml --pod-network loopback", "", "skipped loopback", "loopback"),
        ("go", "--images images.yaml", "linux", "virtual loopback", "virtual time: no linux"),
        ("go", "--images images.yaml", "nft", "skipped loopback", "pods' traffic: no nft"),
        ("go", "--skip-idle", "ptrace", "real namespaces", "cannot be skipped: no ptrace"),
        ("other", "--skip-idle", "", "skipped namespaces", "other: [PROGRAM, ARGUMENT]"),
        ("other", "--real-time", "", "real loopback", "other: cannot start"),
    ],
)
def test_the_time_is_chosen_explained_and_replayed(
    images, flags, lacks, expected, said, plans, monkeypatch
):
    monkeypatch.setattr(pod_programs, "THIS_MACHINE", machine(lacks))
    output = chaos_run(flags, *map(pod, images.split()))
    assert (time_of(plans[0]), said in output) == (expected, True), output
    assert output.count("\nimage ") + output.startswith("image ") == len(images.split())
    replay = output.partition("| kube-actors chaos run ")[2].partition(" --schedule")[0]
    assert ("skip-idle" in replay) == (flags != "" and "--real-time" not in flags)
    chaos_run(replay)
    assert time_of(plans[1]) == expected


@pytest.mark.system
@pytest.mark.parametrize("flag", ["", "--no-skip-idle"])
def test_a_python_image_that_forks_moves_the_run_to_skipped_time(flag, plans):
    forking = pod("py", command=["python", "-c", "import os; os.fork()"])
    output = chaos_run(f"--images images.yaml --masters 1 --recover 15 --no-shrink {flag}", forking)
    assert list(map(time_of, plans)) == ["virtual loopback", "skipped namespaces"][: 2 - bool(flag)]
    assert "py/c cannot run on virtual time: it forks a process" in output
    assert ("FAILED" in output, "a set-up error" in output) == (not flag, bool(flag))


@pytest.mark.system
@pytest.mark.parametrize("host", ["db", "127.0.0.1"])
def test_a_python_image_with_a_socket_in_c_moves_the_run_to_skipped_time(host, plans):
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "db"}}
    service["spec"] = {"ports": [{"port": 1}]}
    client = pod(
        "py", command=["python", "-c", f"import psycopg; psycopg.connect('host={host} port=1')"]
    )
    output = chaos_run("--images images.yaml --masters 1 --recover 15 --no-shrink", service, client)
    assert list(map(time_of, plans)) == ["virtual loopback", "skipped namespaces"], output


def test_an_unknown_image_is_scripted_beside_real_pods(plans):
    probe = {"grpc": {"port": 1}, "initialDelaySeconds": 20}
    hooks = {"preStop": {"exec": {"command": ["sh", "-c", "sleep 5; /stop"]}}, "postStart": {}}
    other = pod("other", command=["/app"], readinessProbe=probe, lifecycle=hooks)
    other["spec"]["initContainers"] = [{"name": "i", "image": "other"}]
    ports = [{"port": 80, "targetPort": 8080}]
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "s"}}
    service["spec"] = {"selector": {"app": "other"}, "ports": ports}
    chaos_run("--images images.yaml", other, service, real := pod("go", command=["sleep", "1"]))
    scripted, _, kept = (each.value for each in plans[0].manifests)
    assert (kept, plans[0].cluster["images"]["other"]) == (real, SCRIPTED_IMAGE)
    assert scripted["spec"]["initContainers"][0]["args"] == ["exit"]
    assert scripted["spec"]["containers"][0] == {
        "name": "c",
        "image": "other",
        "args": ["8080"],
        "readinessProbe": {"tcpSocket": {"port": 8080}, "initialDelaySeconds": 20},
        "lifecycle": {"preStop": {"exec": {"command": ["sleep", "5"]}}},
    }


def test_on_skipped_time_a_node_has_the_directories_that_the_manifests_require(plans):
    user = pod("busybox")
    user["spec"]["volumes"] = [
        {"name": kind.lower(), "hostPath": {"path": "/a", "type": kind}}
        for kind in ("Directory", "File")
    ]
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "v"}}
    volume["spec"] = {"hostPath": {"path": "/b", "type": "Directory"}}
    chaos_run("--skip-idle", user, volume)
    user, volume = (each.value["spec"] for each in plans[0].manifests)
    kinds = [each["hostPath"]["type"] for each in (*user["volumes"], volume)]
    assert kinds == ["DirectoryOrCreate", "File", "DirectoryOrCreate"]


def test_extra_mounts_choose_real_pods_and_reach_the_cluster_with_the_isolation(plans, tmp_path):
    chaos_run(f"--isolation auto --extra-mount {tmp_path}:/a", pod("busybox"))
    assert plans[0].real_time
    assert plans[0].cluster["isolation"] == "auto"
    assert plans[0].cluster["extra_mounts"] == (f"{tmp_path}:/a",)


@pytest.mark.parametrize("spec", [None, [], {"containers": 1}, {"containers": [1, {"image": []}]}])
def test_a_malformed_pod_is_left_for_the_api_to_reject(spec):
    objects = [{"kind": "Pod", "spec": spec}]
    assert (pod_programs.survey(objects, {}), script_unknown(objects, ["a"])) == ([], objects)
