"""What only real containers show: debugging, last words, files of variables, probes by gRPC."""

import os
from pathlib import Path
from typing import Any

import orjson
import pytest

from kube_actors.api import Object
from tests.kubectl.conftest import Kubectl, Up
from tests.node.whole import container, pod

pytestmark = pytest.mark.system("kubectl")

SANDBOXED = """
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: safe}
handler: runsc
"""
HEALTH = """
import os, grpc, concurrent.futures
check = grpc.unary_unary_rpc_method_handler(lambda asked, _: bytes((8, 1 + (b"sick" in asked))))
handler = grpc.method_handlers_generic_handler("grpc.health.v1.Health", {"Check": check})
server = grpc.server(concurrent.futures.ThreadPoolExecutor(1), [handler])
server.add_insecure_port(os.environ["POD_IP"] + ":9000")
server.start()
server.wait_for_termination()
"""


def shell(script: str, name: str = "c", **more: Any) -> Object:
    return container(name, command=["sh", "-c", script], **more)


def create(kubectl: Kubectl, *containers: Object, until: str, **spec: Any) -> None:
    made = pod("a", *containers, restartPolicy="Never", terminationGracePeriodSeconds=1, **spec)
    kubectl.prepare(orjson.dumps(made).decode())
    kubectl.watch(until, "pods")


def test_debug_runs_a_container_in_a_pod_that_runs(kubectl: Kubectl) -> None:
    create(kubectl, shell("sleep 1000"), until="Running")
    script = "read -r word; echo $word in $POD_NAME"
    kubectl(
        "debug",
        "a",
        "-i",
        "-c",
        "look",
        "--image=busybox",
        "--",
        "sh",
        "-c",
        script,
        stdin="hello\n",
    )
    # Without stdinOnce kubectl leaves when its input ends, maybe before the answer.
    assert kubectl("logs", "-f", "a", "-c", "look") == "hello in a\n"


def test_who_fails_without_a_message_leaves_the_end_of_its_log(kubectl: Kubectl) -> None:
    policy = {"terminationMessagePolicy": "FallbackToLogsOnError"}
    create(
        kubectl, shell("seq 100; exit 1", **policy), shell("echo fine", "d", **policy), until="a"
    )
    kubectl("wait", "pod/a", "--for=jsonpath={.status.phase}=Failed", "--timeout=120s")
    statuses = kubectl.json("get", "pod", "a")["status"]["containerStatuses"]
    messages = [each["state"]["terminated"].get("message") for each in statuses]
    assert messages == ["".join(f"{number}\n" for number in range(21, 101)), None]


def test_a_variable_comes_from_a_file_that_an_init_container_wrote(kubectl: Kubectl) -> None:
    writes = shell(
        "echo \"WORD='a b' # c\" > v/env", "init", volumeMounts=[{"name": "v", "mountPath": "/v"}]
    )
    source = {"fileKeyRef": {"volumeName": "v", "path": "env", "key": "WORD"}}
    reads = shell("echo $SAID", env=[{"name": "SAID", "valueFrom": source}])
    create(kubectl, reads, initContainers=[writes], volumes=[{"name": "v"}], until="Completed")
    assert kubectl("logs", "a") == "a b\n"


def test_a_volume_follows_the_pods_own_labels(kubectl: Kubectl) -> None:
    item = {"path": "labels", "fieldRef": {"fieldPath": "metadata.labels"}}
    waits = shell(
        "until grep -q blue v/labels; do sleep 0.05; done",
        volumeMounts=[{"name": "v", "mountPath": "/v"}],
    )
    create(
        kubectl, waits, volumes=[{"name": "v", "downwardAPI": {"items": [item]}}], until="Running"
    )
    kubectl("label", "pod", "a", "colour=blue")
    kubectl.watch("Completed", "pods")


def test_a_grpc_probe_asks_for_its_own_service(kubectl: Kubectl) -> None:
    well, sick = (
        {"grpc": {"port": 9000, "service": name}, "periodSeconds": 1, "failureThreshold": 100}
        for name in ("", "sick")
    )
    server = container(command=["python", "-c", HEALTH], startupProbe=well, readinessProbe=sick)
    create(kubectl, server, until="Running")
    kubectl.watch(
        'Readiness probe failed: service unhealthy (responded with "NOT_SERVING")', "events"
    )


def test_a_pod_for_another_runtime_does_not_run_as_a_process(kubectl: Kubectl) -> None:
    kubectl.prepare(SANDBOXED)
    create(kubectl, shell("true"), runtimeClassName="safe", until="ContainerCreating")
    kubectl.watch('no runtime for "runsc" is configured', "events")


def test_what_a_process_does_not_get_is_said(kubectl: Kubectl) -> None:
    create(
        kubectl, shell("true", securityContext={"seLinuxOptions": {"user": "u"}}), until="Completed"
    )
    kubectl.watch("does not enforce seLinuxOptions", "events")


def test_volumes_work_below_a_relative_data_directory(tmp_path: Path) -> None:
    up = Up(
        tmp_path,
        "--masters=1",
        "--nodes=1",
        "--isolation=none",
        f"--data-dir={os.path.relpath(tmp_path / 'data')}",
    )
    try:
        kubectl = Kubectl(up.kubeconfig)
        create(
            kubectl,
            shell("cat $KUBE_ACTORS_ROOT/var/run/secrets/kubernetes.io/serviceaccount/namespace"),
            until="Completed",
        )
        assert kubectl("logs", "a") == "default"
    finally:
        assert up.stop() == 0
