"""With real pods, Helm itself installs a chart."""

import json
import os
import subprocess
from pathlib import Path

import pytest
from attrs import evolve

from kube_actors import Cluster, chaos
from kube_actors.chaos.run.manifests import chart_admission
from kube_actors.cli.pod_programs import Choice, apply_choice, survey
from tests.chaos.test_verdict import app
from tests.fork_server import offline_module
from tests.support.programs import HELM

SCHEDULE = {
    "format": 1,
    "faults": [{"at_s": 1, "for_s": 20, "fault": "drain", "targets": ["node/node-1"]}],
}
BEFORE = """
apiVersion: v1
kind: Secret
metadata: {name: earlier}
stringData: {word: found}
"""
HOOK_CLAIM = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: files, annotations: {helm.sh/hook: pre-install, helm.sh/hook-weight: "-9"}}
spec: {storageClassName: efs-sc, accessModes: [ReadWriteMany], resources: {requests: {storage: 1M}}}
"""
CLASS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "standard"},
    "provisioner": "pd.csi.storage.gke.io",
    "parameters": {"type": "pd-ssd"},
}
LOOKUP = "{{ (lookup `v1` `Secret` `shop` `earlier`).data.word | b64dec }}"


def hook(name, script, when="pre-install", weight=0, kind="Job", image="busybox", **pod):
    container = {"name": "main", "image": image, "command": ["sh", "-ec", script]}
    container["volumeMounts"] = [
        {"name": each["name"], "mountPath": f"/{each['name']}"} for each in pod.get("volumes", ())
    ]
    spec = {"restartPolicy": "Never", "containers": [container], **pod}
    annotations = {"helm.sh/hook": when, "helm.sh/hook-weight": str(weight)}
    metadata = {"name": name, "annotations": annotations}
    if kind == "Pod":
        return {"apiVersion": "v1", "kind": kind, "metadata": metadata, "spec": spec}
    annotations["helm.sh/hook-delete-policy"] = "hook-succeeded,hook-failed"
    spec = {"backoffLimit": 0, "template": {"spec": spec}}
    return {"apiVersion": "batch/v1", "kind": kind, "metadata": metadata, "spec": spec}


def run_chart(directory, templates, *options):
    (directory / "chart/templates").mkdir(parents=True)
    (directory / "chart/Chart.yaml").write_text("{apiVersion: v2, name: site, version: 1.0.0}")
    for number, each in enumerate(templates):
        text = each if isinstance(each, str) else json.dumps(each)
        (directory / f"chart/templates/{number}.yaml").write_text(text)
    (directory / "schedule.json").write_text(json.dumps(SCHEDULE))
    (directory / "kubeconfig").write_text("not: [a kubeconfig")
    env = os.environ | {
        "PATH": f"{Path(HELM).parent}{os.pathsep}{os.environ['PATH']}",
        "KUBECONFIG": str(directory / "kubeconfig"),
        "HELM_KUBECONTEXT": "production",
        "HELM_DRIVER": "none",
    }
    words = "chaos run --skip-idle --masters 1 --nodes 2 --jobs 1 --repeats 0 --no-remedies"
    command = [*offline_module("kube_actors"), *words.split(), *options, "-f", "chart"]
    command += ["--schedule", "schedule.json", "--recover", "60s"]
    done = subprocess.run(
        command, cwd=directory, env=env, check=False, capture_output=True, text=True
    )
    return done.returncode, done.stdout + done.stderr


@pytest.mark.system("helm")
def test_helm_hooks_run_in_weight_order_and_can_share_files_through_a_volume(tmp_path):
    (machine := tmp_path / "machine").mkdir()
    (tmp_path / "before.yaml").write_text(BEFORE)
    volumes = [
        {"name": "files", "persistentVolumeClaim": {"claimName": "files"}},
        {"name": "host", "hostPath": {"path": str(machine)}},
    ]
    first, second = ({"kubernetes.io/hostname": f"node-{number}"} for number in (1, 2))
    check = "test $(cat /files/log) = found-second"
    templates = [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}},
        HOOK_CLAIM,
        CLASS,
        hook("a", "printf %s -second >>/files/log", weight=2, volumes=volumes, nodeSelector=second),
        hook("b", f"printf {LOOKUP} | tee /files/log /host/x", volumes=volumes, nodeSelector=first),
        hook("c", "false", kind="Pod", image="example/unknown", nodeSelector=first),
        hook("d", check, "post-install", volumes=volumes),
        hook("e", "false", "test", kind="Pod"),
        *app("web", 2),
    ]
    code, output = run_chart(tmp_path, templates, "-n", "shop", "-f", "before.yaml")
    assert code == 0, output
    assert "image example/unknown: scripted" in output
    assert (output.count("runs no program"), "hook pod/c is simulated" in output) == (1, True)
    assert "StorageClass efs-sc, so it gets directories that all nodes share" in output
    assert "pd.csi.storage.gke.io does not run, so the StorageClass standard gets" in output
    assert "pod/shop/c" not in output
    assert "follow the seed" not in output
    assert not any(machine.iterdir())


@pytest.mark.system("helm")
@pytest.mark.parametrize(
    ("script", "expected", "text"),
    [
        ("echo no such table; exit 3", 1, "exited with code 3; its log ends: no such table"),
        ("no-such-program", 2, "this machine lacks something that migrate-"),
    ],
)
def test_a_failed_helm_hook_is_a_finding_unless_the_host_machine_caused_it(
    script, expected, text, tmp_path
):
    code, output = run_chart(tmp_path, [hook("migrate", script), *app("web")])
    assert code == expected, output
    assert text in output


@pytest.mark.system("helm")
@pytest.mark.parametrize("name", ["site", "other"])
def test_two_charts_may_have_the_same_name_and_define_the_same_object(tmp_path, name):
    shared = "{apiVersion: v1, kind: ConfigMap, metadata: {name: shared}, data: {by: %s}}"
    (tmp_path / "first/templates").mkdir(parents=True)
    (tmp_path / "first/Chart.yaml").write_text(f"{{apiVersion: v2, name: {name}, version: 1.0.0}}")
    (tmp_path / "first/templates/shared.yaml").write_text(shared % "first")
    templates = [shared % "second", *app("web", 2)]
    code, output = run_chart(tmp_path, templates, "-n", "shop", "-f", "first")
    assert code == 0, output


@pytest.mark.anyio
async def test_patches_and_pod_rewrites_also_apply_to_objects_that_a_helm_chart_creates():
    volume = {"name": "data", "hostPath": {"path": "/no/such", "type": "Directory"}}
    objects = [*app("web"), hook("migrate", "true", image="example/unknown", volumes=[volume])]
    metadata = {"name": "web", "namespace": "default"}
    patch = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata}
    chart = chaos.Chart(Path("site"), "site", (), range(len(objects)))
    plan = chaos.Plan(objects, cluster={"images": {}}, charts=[chart])
    plan = apply_choice(plan, survey(objects, {}), Choice("skipped"), ())
    plan = evolve(plan, patches=[patch | {"spec": {"replicas": 4}}])
    async with Cluster(1, 0, admission=chart_admission(plan)) as cluster:
        await cluster.client.apply(objects)
        await cluster.wait_for("job/migrate", "jsonpath={.status.active}=1")
        web = await cluster.client.get("deployments", "web")
        (pod,) = await cluster.client.items("pods", label_selector="job-name=migrate")
    assert web["spec"]["replicas"] == 4
    assert pod["spec"]["containers"][0]["args"] == ["exit"]
    assert pod["spec"]["volumes"][0]["hostPath"] == {
        "path": "/no/such",
        "type": "DirectoryOrCreate",
    }
