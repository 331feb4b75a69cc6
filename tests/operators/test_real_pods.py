"""``kube-actors test --runtime oci``: an operator beside the real containers of its pods."""

import os
import re
import subprocess
import sys
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest

from kube_actors.faults import Traced
from kube_actors.node.images import ImagePolicy, ImageStore, load
from kube_actors.operators import Command, InvalidTest, JudgedRecord, OperatorTest, run_once
from kube_actors.operators.judge import Failure, Mask, UnmetType, outside_calls, unfinished_work
from kube_actors.operators.judge.symptoms import Symptom, SymptomType
from kube_actors.operators.plan import ImageUnusable
from kube_actors.operators.record.events import Change, Key, Moment, Remark, RestartRequested
from kube_actors.operators.report import Verdict, regression_tests
from kube_actors.operators.run.pod_states import image_problem, transition
from kube_actors.operators.run.real_pods import RealPods
from kube_actors.operators.run_cache.entries import Cache
from kube_actors.operators.run_cache.fingerprint import fingerprint
from tests.node.real.archives import busybox, layout, saved, tar
from tests.support.programs import KUBECTL

OPERATOR = Path(__file__).with_name("site_operator.py")
SITE = "{apiVersion: v1, kind: ConfigMap, metadata: {name: main, labels: {site: a}}, data: {%s}}"
READY = "{kind: ConfigMap, metadata: {name: report}, data: {state: ready}}"
POD = """
apiVersion: v1
kind: Pod
metadata: {name: site}
spec: {containers: [{name: server, image: "site:1"}]}
"""
CALLER = f"""
k() {{ {KUBECTL} --cache-dir=$KUBECONFIG.cache "$@"; }}
address=$(k wait --for=condition=Ready pod/site -o jsonpath={{.status.podIP}})
case $address in 10.*|172.*|192.168.*) ;; *) exit 1;; esac
sleep 13
calls="$(k exec site -- whoami) $(k exec site -- echo real) $(busybox wget -qO- idp.example)"
k create configmap report --from-literal "state=$calls $(busybox wget -qO- $address/cgi-bin/init)"
sleep 1000
"""
DEPLOYMENT = """
apiVersion: v1
kind: ServiceAccount
metadata: {name: operator}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: operator}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: operator}
spec:
  selector: {matchLabels: {app: operator}}
  template:
    metadata: {labels: {app: operator}}
    spec:
      serviceAccountName: operator
      containers:
      - name: manager
        image: never-built:1
        env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
"""


def store_image(directory: Path, *layers: bytes, **config: Any) -> None:
    archive = saved(directory / "site.tar", layout("docker.io/library/site:1", *layers, **config))
    load(ImageStore(), archive)
    archive.unlink()


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The working directory, with an image store of its own, and engines that have no image."""
    for engine in ("docker", "podman"):
        (tmp_path / engine).write_text("#!/bin/sh\necho no such image >&2; exit 1")
        (tmp_path / engine).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setenv("KUBE_ACTORS_IMAGES", str(tmp_path / "store"))
    (tmp_path / "work").mkdir()
    monkeypatch.chdir(tmp_path / "work")
    Path("deploy.yaml").write_text(DEPLOYMENT)
    Path("ready.yaml").write_text(READY)
    return tmp_path


@pytest.fixture
def server_image(project: Path) -> None:
    """A server that takes longer to start than the operator has to converge."""
    script = b"#!/bin/sh\necho; %s; cat /tmp/state || echo empty\n"
    scripts = tar(
        ("www/cgi-bin/init", script % b"echo ready >/tmp/state"),
        ("www/cgi-bin/state", script % b":"),
    )
    store_image(project, busybox(), scripts, Cmd=["sh", "-c", "sleep 12; httpd -f -h /www"])


def search(*options: str) -> "subprocess.CompletedProcess[str]":
    command = [sys.executable, "-m", "kube_actors", "test", "--runtime", "oci", "--no-cache"]
    command += ["--python", str(OPERATOR), "--from", "deploy.yaml", "--expect", "ready.yaml"]
    command += ["--step", SITE % "image: 'site:1'", "--schedules", "1", "--settle", "5"]
    return subprocess.run([*command, *options], capture_output=True, text=True, check=False)


@pytest.mark.system("runc", "busybox", "nft")
@pytest.mark.usefixtures("server_image")
@pytest.mark.parametrize("is_mended", [False, True])
def test_a_crash_before_the_operator_initializes_its_real_server_is_found(is_mended: bool) -> None:
    crash = "crash-after,step=1,verb=create,resource=configmaps,nth=1"
    result = search("--inject", crash, "--env", f"MENDED={'1' * is_mended}")
    assert result.returncode == (0 if is_mended else 1), result.stdout + result.stderr
    assert "runs as a command, not on virtual time" in result.stdout
    assert "undecided" not in result.stdout
    if not is_mended:
        assert re.search("found expect: .*empty", result.stderr)
        assert re.search("replay: kube-actors test .*--runtime oci.* --inject", result.stdout)
        tests = Path(re.findall("pytest tests: (.*)", result.stdout)[0]).read_text()
        assert re.search(r'(?s)Program\(.*runtime="oci"', tests)


@pytest.mark.system("runc", "busybox", "nft")
def test_an_image_that_cannot_start_is_a_setup_error_and_not_a_finding(project: Path) -> None:
    store_image(project, tar(("data", b"")), Cmd=["/server"])
    with pytest.raises(InvalidTest, match="the image site:1 of the pod site cannot be started"):
        run_once(OperatorTest(Command("sleep 1000"), setup=POD, runtime="oci"), 0)


@pytest.mark.system("runc", "busybox", "nft")
@pytest.mark.parametrize("keeps_crashing", [False, True])
def test_a_slow_crash_loop_is_detected_even_though_restart_counts_are_not_compared(
    project: Path, keeps_crashing: bool
) -> None:
    def ending(script: str) -> JudgedRecord:
        store_image(project, busybox(), Cmd=["sh", "-c", script])
        return run_once(test, 0)

    with_volume = POD.replace("}]}", ", volumeMounts: [{name: v, mountPath: /v}]}], VOLUMES}")
    setup = with_volume.replace("VOLUMES", "volumes: [{name: v, emptyDir: {}}]")
    options: Any = {"steps": ["wait 40s"], "without": "idempotent", "quiet_s": 2}
    test = OperatorTest(Command("sleep 1000"), setup=setup, runtime="oci", **options)
    second_run = ":" if keeps_crashing else "sleep 1000"
    restarted = ending(f"mkdir /v/ran || {second_run}; sleep 30; exit 1")
    mask = Mask(ignored=(*test.uncompared, "pods.*.imageID", "pods.*.containerID", "pods.*IP*"))
    fields = {each.path for each in mask.between(restarted, ending("sleep 1000"), {"pods"})}
    assert (".status.containerStatuses[0].ready" in fields) == keeps_crashing
    assert keeps_crashing or not fields


@pytest.mark.system("runc", "busybox", "nft", "kubectl")
@pytest.mark.usefixtures("server_image")
def test_a_call_that_matches_a_mock_rule_is_mocked_and_other_calls_reach_the_real_pod() -> None:
    rules = {
        "http": [{"url": "idp.example", "body": "idp"}],
        "exec": [{"command": "whoami", "stdout": "scripted"}],
    }
    expect = READY.replace("ready", "scripted real idp ready")
    options: Any = {"setup": POD, "expect": expect, "stand_ins": rules, "without": "idempotent"}
    record = run_once(OperatorTest(Command(CALLER), runtime="oci", **options), 0)
    assert record.symptoms == {}, record.log
    assert record.images == {"site:1": next(iter(ImageStore().names().values()))}


@pytest.mark.linux("operators as commands")
@pytest.mark.parametrize(
    ("pace", "options", "message"),
    [
        (1, {"runtime": "cri"}, "expected one of oci, runc, crun"),
        (2, {"runtime": "oci"}, "leave out --pace"),
        (1, {"runtime": "oci", "nodes": 0}, "at least one node"),
    ],
)
def test_options_that_conflict_with_real_pods_are_rejected(
    pace: int, options: Any, message: str
) -> None:
    with pytest.raises(InvalidTest, match=message):
        OperatorTest(Command("true", pace=pace, skip_idle=False), **options)


@pytest.mark.skipif(os.name != "posix", reason="the image store needs POSIX")
@pytest.mark.linux("operators as commands")
def test_cached_runs_are_invalidated_when_a_container_image_changes(project: Path) -> None:
    test = OperatorTest(Command("true", skip_idle=False))
    store_image(project, tar(("version", b"1")))
    (image_id,) = ImageStore().names().values()
    test.image_policy = ImagePolicy(fetched=(("site:1", image_id),))
    before = fingerprint(test, ())
    Cache(project / "cache").save("slot", JudgedRecord(0, images={"site:1": image_id}))
    assert Cache(project / "cache").load("slot")
    store_image(project, tar(("version", b"2")))
    test.image_policy = ImagePolicy(fetched=(("site:1", *ImageStore().names().values()),))
    assert fingerprint(test, ()) != before
    assert Cache(project / "cache").load("slot") is None


def test_an_operators_exec_into_a_pod_excuses_a_state_difference_only_if_pods_are_simulated() -> (
    None
):
    moments = [Moment(0, 1, Traced(at_s=0, verb="create", resource="pods/exec", code=101))]
    assert outside_calls(JudgedRecord(0, moments=moments)) == {"pods/exec"}
    assert outside_calls(JudgedRecord(0, moments=moments, images={})) == set()


def pod(state: Any, *, ready: bool = False, restarts: int = 0, **spec: Any) -> Any:
    container = {"image": "db:1", "state": state, "restartCount": restarts}
    conditions = [{"type": "ContainersReady", "status": str(ready)}]
    return {
        "metadata": {"name": "db"},
        "spec": {"nodeName": "node-1", **spec},
        "status": {"containerStatuses": [container], "conditions": conditions},
    }


RUNNING: Any = {"running": {}}


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        (pod({"waiting": {"reason": "ContainerCreating"}}), "starting"),
        (pod(RUNNING), "starting"),
        (pod(RUNNING, nodeName=""), ""),
        (pod({"waiting": {"reason": "CrashLoopBackOff"}}), ""),
        (pod(RUNNING, ready=True), ""),
        (pod(RUNNING, ready=True, restartPolicy="Never"), "working"),
        (pod(RUNNING, ready=True) | {"metadata": {"deletionTimestamp": "now"}}, "stopping"),
    ],
)
def test_a_run_waits_for_starting_or_stopping_pods_but_not_for_stuck_pods(
    given: Any, expected: str
) -> None:
    assert transition(given) == expected


def test_a_crash_loop_is_blamed_on_the_host_only_if_the_host_lacks_subordinate_user_ids() -> None:
    crashing = pod({"terminated": {"exitCode": 1, "reason": "Error"}}, restarts=2)
    assert image_problem(crashing) == ""
    assert image_problem(crashing, "no range").endswith("subordinate IDs: no range")
    assert "db:1 of the pod db could not be fetched" in image_problem(
        pod({"waiting": {"reason": "ErrImagePull"}})
    )


@pytest.mark.parametrize(
    ("remarks", "is_reordered", "is_error"),
    [
        ([], False, True),
        ([Remark("fault", "api-status")], False, False),
        ([RestartRequested()], False, False),
        ([], True, False),
    ],
)
def test_a_bad_image_is_a_setup_error_only_if_no_injected_fault_caused_it(
    remarks: list[Remark], is_reordered: bool, is_error: bool
) -> None:
    record = JudgedRecord(0, moments=[Moment(0, 1, each) for each in remarks])
    unused: Any = None
    pods = RealPods(unused, unused, record, is_reordered=is_reordered)
    with pytest.raises(ImageUnusable) if is_error else nullcontext():
        pods._check_images(pod({"waiting": {"reason": "ErrImagePull"}}), "")


@pytest.mark.parametrize(
    ("phase", "ready", "signs"),
    [
        ("Running", "False", [UnmetType.BAD_CONDITION]),
        ("Running", "True", []),
        ("Succeeded", "False", []),
    ],
)
def test_a_real_pod_that_never_gets_ready_is_unfinished_work(
    phase: str, ready: str, signs: list[UnmetType]
) -> None:
    key = Key("", "pods", "default", "db")
    status = {"phase": phase, "conditions": [{"type": "Ready", "status": ready}]}
    obj = pod(RUNNING) | {"status": status}
    record = JudgedRecord(0, [Moment(0, 0, Change(1, key, None, obj))], {key: obj}, images={})
    assert [each.kind for each in unfinished_work(record, 0)] == signs


@pytest.mark.system("runc", "busybox", "nft", "kubectl")
@pytest.mark.parametrize("is_calling", [False, True])
def test_failing_connections_to_a_real_pod_are_reported_for_the_operator_but_not_for_probes(
    project: Path, is_calling: bool
) -> None:
    store_image(project, busybox(), Cmd=["sleep", "1000"])
    probe = "livenessProbe: {tcpSocket: {port: 80}, periodSeconds: 2, failureThreshold: 1000}"
    calls = "while :; do busybox nc $address 80 2>/dev/null; sleep 3; done"
    script = CALLER.partition("sleep 13")[0] + (calls if is_calling else "sleep 1000")
    setup = POD.replace("}]}", f", {probe}}}]}}")
    test = OperatorTest(Command(script), setup=setup, runtime="oci", without="idempotent")
    record = run_once(test, 0)
    signs = [each.kind for each in unfinished_work(record, 0)]
    assert (signs, outside_calls(record)) == ([UnmetType.FAILING_CONNECTION] * is_calling, set())


@pytest.mark.linux("operators as commands")
def test_the_regression_test_of_real_images_says_how_to_map_user_ids() -> None:
    test = OperatorTest(Command("true", skip_idle=False))
    test.runtime = "oci"
    verdict = Verdict(JudgedRecord(0), Mask(), test=test)
    verdict.add(
        Failure.of(Symptom("alive", SymptomType.STATED, detail="it ended"), JudgedRecord(0))
    )
    command = "#   unshare --map-auto --map-root-user python -m pytest FILE\n"
    assert command in regression_tests(test, Verdict.of(verdict).findings)
