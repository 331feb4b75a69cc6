"""Input that would have no effect, or that looks misspelt, is refused before anything runs."""

import json
import re
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from kube_actors import Cluster, FaultRule, InvalidConfig, NodeSpec, StatusError
from kube_actors.api import BUILTIN
from kube_actors.api.validation.script_annotations import script_annotations
from kube_actors.chaos import read_client
from kube_actors.cli import main
from kube_actors.lab import Experiment, LabError, Node, load_protocol
from kube_actors.node import Script

SIMULATE = "simulate.kube-actors.dev/"


def deployment(on_pod=(), on_itself=()):
    labels = {"app": "web"}
    template = {
        "metadata": {"labels": labels, "annotations": dict(on_pod)},
        "spec": {"containers": [{"name": "main", "image": "shop"}]},
    }
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "web", "annotations": dict(on_itself)},
        "spec": {"selector": {"matchLabels": labels}, "template": template},
    }


@pytest.mark.anyio
async def test_the_api_rejects_an_annotation_that_would_script_nothing():
    mistakes = [
        (deployment({f"{SIMULATE}redy-s": "1"}), "did you mean 'ready-s'"),
        (deployment({f"{SIMULATE}ready-s": "soon"}), "expected seconds"),
        (deployment({f"{SIMULATE}stop-s": "-1"}), "expected seconds"),
        (deployment({f"{SIMULATE}exit-code": "1s"}), "expected an integer"),
        (deployment({f"{SIMULATE}pull-failure": "yes"}), 'expected "true"'),
        (deployment({f"{SIMULATE}memory": "1 GB"}), "expected a quantity"),
        (deployment({"simulate.kube-actors.io/ready-s": "1"}), "its prefix must be"),
        (deployment({"simulte.kube-actors.dev/ready-s": "1"}), "its prefix must be"),
        (deployment({"kube-actors.dev/exit-code": "1"}), "its prefix must be"),
        (deployment({f"{SIMULATE}hosts": "a"}), "put it on a Service"),
        (deployment(on_itself={f"{SIMULATE}ready-s": "1"}), "put it on a pod or its template"),
    ]
    async with Cluster(1, 0, listen=None) as cluster:
        for is_update in (False, True):
            for manifest, remedy in mistakes:
                with pytest.raises(StatusError, match=remedy):
                    await cluster.client.apply(manifest)
            assert len(await cluster.client.items("deployments")) == is_update
            await cluster.client.apply(deployment({f"{SIMULATE}ready-s": "1", "a.io/cpu": "x"}))


def test_a_stored_object_with_a_wrong_annotation_can_still_be_updated():
    stored = deployment({f"{SIMULATE}redy-s": "1"})
    scaled = stored | {"spec": stored["spec"] | {"replicas": 2}}
    assert list(script_annotations(BUILTIN.find("deployments"), scaled))
    assert not list(script_annotations(BUILTIN.find("deployments"), scaled, stored))


@pytest.mark.anyio
async def test_a_fault_that_can_match_nothing_is_not_injected():
    async with Cluster(1, 1, runtime="simulated", listen=None) as cluster:
        await cluster.client.apply(deployment())
        await cluster.wait_for("deployment/web", "Available")
        faults = cluster.faults
        with pytest.raises(ValueError, match="did you mean 'create'"):
            faults.inject(FaultRule("delay", verbs=["POST"], delay_s=1))
        with pytest.raises(LookupError, match="its own only peer"):
            faults.delay("node/node-1", 1, peers="node/node-1")
        with pytest.raises(ValueError, match="a scripted pod runs no code"):
            faults.dns_error("pod[app=web]")
        assert not faults.active


def test_a_protocol_that_cannot_restart_gets_no_data_directory(tmp_path):
    with pytest.raises(InvalidConfig, match="leave out the data directory"):
        Cluster(3, 0, protocol="viewstamped", data_dir=tmp_path / "data")
    assert not (tmp_path / "data").exists()


@pytest.mark.parametrize(
    ("options", "annotations", "error"),
    [
        ("--fault pod-kill --fault drian", {}, "did you mean 'drain'"),
        ("--images other.json", {}, "do not use the image 'shpo', only shop"),
        ("--images shop.json", {f"{SIMULATE}ready-s": "5"}, "ready-s has no effect"),
        ("", {f"{SIMULATE}redy-s": "5"}, "did you mean 'ready-s'"),
        ("--rate 0.5 --max-outage 5s", {}, "could miss an outage"),
        ("--rate 0.5 --max-errors 0", {}, "could miss an outage"),
        ("--jobs 300", {}, "--jobs takes at most 256"),
    ],
)
def test_chaos_run_exits_with_2_in_place_of_a_weaker_test(
    options, annotations, error, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "app.json").write_text(json.dumps(deployment(annotations)))
    (tmp_path / "shop.py").write_text("")
    for name, image in (("shop", "shop"), ("other", "shpo")):
        entry = {"python": ".", "entrypoint": ["python", "shop.py"]}
        (tmp_path / f"{name}.json").write_text(json.dumps({image: entry}))
    command = f"chaos run -f app.json --masters 1 --jobs 1 --sweep-only {options}"
    result = CliRunner().invoke(main, command.split())
    assert result.exit_code == 2, result.output
    assert error in result.output


@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("up --data-dir ''", "the path is empty"),
        ("chaos run -f . --report ''", "the path is empty"),
        ("up --runtime simulated --store-user bob", "--store-user has no effect without --store"),
        ("up --runtime simulated --audit-log-maxsize 3", "without --audit-policy-file"),
        ("up --runtime simulated --cri-socket a.sock", "without --runtime cri"),
        ("up --runtime simulated --etcd-allow-subject a", "without --etcd-listen"),
        ("store snapshot save f --data-dir . --context a", "omit --kubeconfig and --context"),
    ],
)
def test_an_option_without_effect_is_a_usage_error(command, error, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    result = CliRunner().invoke(main, shlex.split(command))
    assert (result.exit_code, error in result.output) == (2, True), result.output
    assert not list(tmp_path.iterdir())


def test_chaos_run_names_the_subdirectories_that_it_leaves_out(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("deploy/app.json", "deploy/database/app.json", "deploy/given/app.json"):
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(json.dumps(deployment({f"{SIMULATE}redy-s": "5"})))
    command = "chaos run -f deploy -f deploy/given --masters 1 --jobs 1"
    output = CliRunner().invoke(main, command.split()).output
    assert re.findall(r"deploy.(\w+) is not tested", output) == ["database"]


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("clients: {euro: 1}\nnodes: [us, eu]", 'unknown region "euro"; did you mean eu'),
        ("latency_ms: {us: {eu: 9, su: 1}}\nnodes: [us, eu]", 'unknown region "su"'),
        ("faults: [{at_s: 1, fault: kill, targets: 'node[region!=b]'}]\nnodes: [a]", 'region "b"'),
        ("faults: [{at_s: 1, fault: kill, targets: 'node[regon!=a]'}]\nnodes: [a]", "label"),
    ],
)
def test_an_experiment_with_an_unknown_region_is_refused(text, error, tmp_path):
    (tmp_path / "e.yaml").write_text(f"seeds: 0\n{text}\n")
    with pytest.raises(ValueError, match=error):
        Experiment.read(tmp_path / "e.yaml")


@pytest.mark.parametrize(
    ("line", "meant"),
    [
        ("def read_members(address): ...", "read_member"),
        ("def set_up(): ...", "setup"),
        ("SETTLE_S = 5", "SETTLE"),
        ("watch = 5", "WATCH"),
    ],
)
def test_a_client_file_with_a_misspelt_optional_name_is_refused(line, meant, tmp_path):
    path = tmp_path / "client.py"
    path.write_text(f"def write(value): ...\ndef read(): ...\n{line}\n")
    with pytest.raises(ValueError, match=f"did you mean {meant}"):
        read_client(path)
    name = line.removeprefix("def ").partition("(")[0].split()[0]
    path.write_text(f"{path.read_text()}print({name})\n")
    assert name in read_client(path).functions


@pytest.mark.linux("real pods")
def test_a_script_for_a_node_that_runs_programs_is_refused():
    with pytest.raises(InvalidConfig, match="script and image_scripts need"):
        NodeSpec("process", script=Script()).check_machine()


def test_a_protocol_with_a_function_that_no_client_would_send_is_refused():
    class Deletes(Node):
        functions = ("read", "write", "delete")

    with pytest.raises(LabError, match=r"Deletes\.functions has 'delete'"):
        load_protocol(Deletes).validate(3)
