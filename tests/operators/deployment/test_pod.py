"""The operator runs with its Deployment's pod, account and webhooks."""

import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from kube_actors.operators import (
    Command,
    InjectionPoint,
    InvalidTest,
    JudgedRecord,
    OperatorTest,
    Program,
    read_deployment,
    run_once,
)
from kube_actors.operators.record.incidents import IncidentType
from kube_actors.operators.report import describe
from tests.operators.widgets import OPERATOR, manifests, widget
from tests.support.programs import KUBECTL

EXPECTED = """
{kind: Widget, metadata: {namespace: ops, labels: {admitted: "yes"}}, spec: {size: 3}}
---
{kind: ConfigMap, metadata: {name: one}, data: {size: "3", pod: "hello ?'--namespace=ops'? hello"}}
"""


def rendered() -> dict[str, Any]:
    return {obj["kind"]: obj for obj in manifests()}


def with_conversion() -> dict[str, Any]:
    objects = rendered()
    spec = objects["CustomResourceDefinition"]["spec"]
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec["versions"].append({"name": "v2", "served": True, "storage": False, "schema": schema})
    service = {"name": "widgets", "namespace": "ops", "path": "/convert"}
    webhook = {"conversionReviewVersions": ["v1"], "clientConfig": {"service": service}}
    spec["conversion"] = {"strategy": "Webhook", "webhook": webhook}
    return objects


def run(
    operator: Any, objects: dict[str, Any], *faults: InjectionPoint, **options: Any
) -> JudgedRecord:
    deployment = read_deployment(list(objects.values()), namespace="ops")
    options = {"steps": [widget(size=3)], "without": "idempotent", "settle_s": 20, **options}
    return run_once(OperatorTest(operator, deployment=deployment, **options), 0, faults)


def as_process() -> Command:
    if subprocess.run(["unshare", "-Urmn", "true"], check=False).returncode:
        pytest.skip("this machine allows no namespaces")
    return Command([sys.executable, "-S", OPERATOR], {"PERIOD_S": "0.2"})


@pytest.mark.system
@pytest.mark.parametrize(
    "runner",
    [lambda: Program(OPERATOR), pytest.param(as_process, marks=pytest.mark.system)],
    ids=["virtual", "real"],
)
def test_an_operator_runs_with_its_pods_settings_and_serves_its_webhooks(runner: Any) -> None:
    record = run(runner(), with_conversion(), steps=[widget("v2", count=3)], expect=EXPECTED)
    assert record.symptoms == {}
    assert {line.user for line in record.lines} == {"system:serviceaccount:ops:widgets"}
    assert not Path("/widgets.conf").exists()


@pytest.mark.system("kubectl")
def test_an_operator_process_sees_updates_to_a_mounted_secret_and_has_a_private_network() -> None:
    as_process()
    objects = rendered()
    del objects["MutatingWebhookConfiguration"]
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "widgets-tls"}}
    objects["Secret"] = secret
    kubectl = f"{KUBECTL} --cache-dir=$KUBECONFIG.cache"
    script = f"""{kubectl} get widgets; until test -e /etc/widgets/tls/late; do sleep 0.1; done
    {kubectl} create configmap seen --from-file /etc/widgets/tls/late \
        --from-literal links=$(grep -c : /proc/net/dev); sleep 999; :"""
    expect = "{kind: ConfigMap, metadata: {name: seen}, data: {late: here, links: '1'}}"
    steps = [{**secret, "stringData": {"late": "here"}}]
    without = ("idempotent", "no-leak")
    assert run(Command(script), objects, steps=steps, expect=expect, without=without).symptoms == {}


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_test_step_is_retried_while_the_operators_webhook_is_down() -> None:
    record = run(Program(OPERATOR), rendered(), InjectionPoint("kill:operator", 1), expect=EXPECTED)
    assert (record.symptoms, record.happened) == ({}, {0})


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_webhook_that_never_answers_is_a_finding() -> None:
    record = run(Program(OPERATOR, {"BUG": "no-webhooks"}), rendered())
    assert record.symptoms["alive"].kind is IncidentType.WEBHOOK_DOWN


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_an_optional_webhook_that_never_answers_misses_the_goal() -> None:
    objects = rendered()
    for hook in objects["MutatingWebhookConfiguration"]["webhooks"]:
        hook["failurePolicy"] = "Ignore"
    record = run(Program(OPERATOR, env={"BUG": "no-webhooks"}), objects)
    assert record.symptoms["goal"].kind is IncidentType.WEBHOOK_SILENT


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_test_step_that_the_operators_webhook_denies_is_a_usage_error() -> None:
    with pytest.raises(InvalidTest, match="denied the request: four is unlucky"):
        run(Program(OPERATOR), rendered(), steps=[widget(size=4)])


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_verb_missing_from_the_operators_rbac_role_is_a_finding() -> None:
    objects = rendered()
    objects["Role"]["rules"][1]["verbs"] = ["get"]
    assert "is forbidden" in describe(run(Program(OPERATOR), objects).symptoms["progress"])


def test_missing_config_map_of_the_pod_is_named_in_the_error() -> None:
    objects = rendered()
    del objects["ConfigMap"]
    with pytest.raises(ValueError, match='configmap "settings" not found; add it with --setup'):
        run(Program(OPERATOR), objects)
