"""On virtual time, the real Helm installs, upgrades and rolls back a chart that is upgraded."""

import json
import os
from pathlib import Path

import pytest

from kube_actors.chaos.record import read_record
from tests.chaos.test_charts import hook
from tests.chaos.test_hazards import CLASS
from tests.chaos.test_missing_objects import SETTINGS, VOLUME, certificate, named
from tests.chaos.test_upgrades import web, write_chart
from tests.chaos.test_verdict import chaos_run
from tests.support.programs import HELM

pytestmark = pytest.mark.system("helm")
SCHEDULE = '{"format": 1, "faults": [{"at_s": 1, "fault": "upgrade"}]}'


@pytest.fixture
def upgrade(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(Path(HELM).parent), prepend=os.pathsep)

    def run(old, new, options="--schedule faults.json --no-shrink"):
        for version, (name, objects) in enumerate({"old": old, "new": new}.items(), 1):
            if objects is not None:
                write_chart(tmp_path / name, objects, version)
        Path("faults.json").write_text(SCHEDULE)
        done = chaos_run(f"-f new --recover 60s --jobs 1 --no-remedies {options} {source()}")
        return done.exit_code, " ".join(done.output.split())

    def source():
        return "--upgrade-from old" if Path("old").exists() else ""

    return run


def scripted(job, **script):
    annotations = {f"simulate.kube-actors.dev/{k.replace('_', '-')}": v for k, v in script.items()}
    job["spec"]["template"]["metadata"] = {"annotations": annotations}
    return job


def job(image):
    return hook("migrate-1", "", image=image) | {"metadata": {"name": "migrate-1"}}


TARGET = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
SCALE = {"scaleTargetRef": TARGET, "minReplicas": 3, "maxReplicas": 4}
AUTOSCALER = named("autoscaling/v2", "HorizontalPodAutoscaler", "web", spec=SCALE)
KEPT = named("v1", "ConfigMap", "c")
KEPT["metadata"]["annotations"] = {"helm.sh/hook": "pre-install"}
FAILS = scripted(hook("m", "", "pre-upgrade"), exit_code="3")


@pytest.mark.parametrize(
    ("old", "new", "cause"),
    [
        (web(1), web(1, strategy={"type": "Recreate"}), "rollingUpdate: Forbidden"),
        ([*web(1), AUTOSCALER], [*web(2), AUTOSCALER], ".spec.replicas"),
        ([*web(1), job("a")], [*web(1), job("b")], "Job.batch"),
        ([*web(1), KEPT], [*web(1), SETTINGS], "cannot be imported"),
        (web(1), [*web(2), FAILS], "exited with code 3"),
    ],
    ids=["strategy", "replicas", "job", "ownership", "hook"],
)
def test_an_upgrade_that_helm_refuses_fails(upgrade, old, new, cause):
    code, output = upgrade(old, new)
    assert (code, "helm upgrade failed" in output, cause in output) == (1, True, True), output


def test_a_hook_that_precedes_its_secret_times_out_on_virtual_time(upgrade):
    early = hook("m", "", "pre-upgrade", **VOLUME)
    code, output = upgrade(web(1), [*web(2), early, named("v1", "Secret", "tls")])
    assert (code, "waiting for the hook job/default/m after 60 s" in output) == (1, True), output
    assert "a hook with a lower helm.sh/hook-weight" in output


def test_a_hook_gets_a_volume_of_a_class_that_the_chart_defines(upgrade):
    spec = {"storageClassName": "gp3", "accessModes": ["ReadWriteOnce"]}
    spec["resources"] = {"requests": {"storage": "1Gi"}}
    volumes = [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]
    objects = [CLASS, named("v1", "PersistentVolumeClaim", "data", spec=spec)]
    objects.append(hook("fill", "", "post-install", volumes=volumes))
    later = CLASS | {"metadata": {"name": "later"}}
    code, output = upgrade([*web(1), *objects], [*web(2), *objects, later])
    assert code == 0, output


def test_a_broken_install_hook_fails_without_an_upgrade_too(upgrade):
    broken = scripted(hook("m", "", "post-install"), exit_code="3")
    code, output = upgrade(None, [*web(1), broken], "--fault pod-kill --sweep-only")
    assert (code, "FAILED start of job/m" in output) == (1, True), output


def test_a_chart_with_a_sound_install_hook_survives_the_sweep(upgrade):
    objects = [*web(1), hook("m", "", "pre-install")]
    code, output = upgrade(None, objects, "--fault pod-kill --fault drain --sweep-only")
    assert code == 0, output


def test_a_chart_is_upgraded_to_itself_on_request(upgrade):
    code, output = upgrade(None, [*web(1), FAILS], "--fault upgrade")
    assert (code, "FAILED upgrade of job/m" in output) == (1, True), output


def test_hooks_take_virtual_time_and_a_replay_gives_the_same_run(upgrade):
    slow = scripted(hook("slow", "", "pre-upgrade"), run_s="40")
    slow["spec"]["ttlSecondsAfterFinished"] = 0
    again = hook("again", "", "pre-install,post-upgrade,pre-rollback", kind="Pod")
    definition, custom = certificate("tls")
    Path("old/crds").mkdir(parents=True)
    Path("old/crds/certs.json").write_text(json.dumps(definition))
    options = "--schedule faults.json --max-errors 0 --report"
    old, new = [*web(1), again, custom, SETTINGS], [*web(2), again, slow]
    code, output = upgrade(old, new, f"{options} first")
    assert code == 0, output
    upgrade(None, None, f"{options} second")
    first, second = (read_record(Path(f"{name}/run-0.json.gz")) for name in ("first", "second"))

    def has_settings(record):
        return any(each["metadata"]["name"] == "c" for each in record.objects["configmaps"])

    (hit,) = first.hits
    assert 40 < hit.end_s - hit.begin_s < 44
    assert (has_settings(first), has_settings(first.rollback)) == (False, True)
    assert (first.pods, first.rollback.pods) == (second.pods, second.rollback.pods)


def test_a_chart_without_helm_is_an_error(upgrade, monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))
    code, output = upgrade(web(1), web(2))
    assert (code, "helm is not on the PATH" in output) == (2, True), output
