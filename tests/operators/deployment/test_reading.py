"""Rendering a deployment, and finding the operator in it."""

import os
import shlex
import shutil
from base64 import b64decode
from pathlib import Path
from typing import Any

import pytest

from kube_actors.operators import InvalidTest, OperatorTest, Program, read_deployment
from kube_actors.operators.deployment.arguments import program_arguments
from tests.operators import widgets
from tests.operators.scripts import manifests
from tests.operators.widgets import CHART, CRD, OPERATOR, widget
from tests.support.programs import KUBECTL


def workload(name: str, *containers: str, **spec: Any) -> dict[str, Any]:
    spec["containers"] = [
        {"name": container, "image": "x"} for container in containers or ("main",)
    ]
    head = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}}
    return {**head, "spec": {"template": {"spec": spec}}}


@pytest.mark.system("helm")
@pytest.mark.usefixtures("helm")
def test_a_chart_is_rendered_with_the_given_values_and_its_webhook_gets_a_certificate(
    tmp_path: Path,
) -> None:
    values = tmp_path / "my values.yaml"
    values.write_text("greeting: from-file\nverbs: [get]\n")
    deployment = read_deployment(CHART, namespace="ops", values=[values], settings=["verbs={list}"])
    objects = {obj["kind"]: obj for obj in deployment.objects}
    assert list(objects) == [
        *("Namespace", "CustomResourceDefinition", "ServiceAccount", "Secret", "ConfigMap", "Role"),
        *("RoleBinding", "Service", "Deployment", "MutatingWebhookConfiguration"),
    ]
    assert (deployment.account, objects["Deployment"]["spec"]["replicas"]) == ("ops/widgets", 0)
    assert objects["ConfigMap"]["data"] == {"greeting": "from-file"}
    assert objects["Role"]["rules"][1]["verbs"] == ["list"]
    bundle = objects["MutatingWebhookConfiguration"]["webhooks"][0]["clientConfig"]["caBundle"]
    assert bundle == objects["Secret"]["data"]["ca.crt"]
    assert b"BEGIN CERTIFICATE" in b64decode(bundle)


@pytest.mark.system("helm")
@pytest.mark.usefixtures("helm")
def test_helm_renders_the_same_objects_as_the_fixture_that_other_tests_use() -> None:
    rendered, plain = (
        [obj for obj in read_deployment(source, namespace="ops").objects if obj["kind"] != "Secret"]
        for source in (CHART, widgets.manifests())
    )
    for objects in rendered, plain:  # Each has a new certificate.
        del objects[-1]["webhooks"][0]["clientConfig"]["caBundle"]
    assert rendered == plain


@pytest.mark.system("kubectl")
def test_a_kustomization_directory_given_as_setup_manifests_is_rendered(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(Path(KUBECTL).parent), prepend=os.pathsep)
    shutil.copy(CRD, tmp_path)
    (tmp_path / "kustomization.yaml").write_text("resources: [crd.yaml]\ncommonAnnotations: {a: b}")
    test = OperatorTest(Program(OPERATOR), setup=[tmp_path, widget(size=1)])
    assert [obj["metadata"]["annotations"] for obj in test.setup.applied] == [{"a": "b"}]
    assert [step.text for step in test.steps] == ["apply widget/one"]
    (tmp_path / "crd.yaml").unlink()
    with pytest.raises(InvalidTest, match=r"`kubectl kustomize` failed: .*crd\.yaml"):
        OperatorTest(Program(OPERATOR), setup=tmp_path)


def test_missing_helm_binary_is_named_in_the_error(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(ValueError, match="helm is not on the PATH: install it, or give"):
        read_deployment(CHART)


def test_the_workload_with_a_role_binding_is_identified_as_the_operator() -> None:
    binding = {
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "RoleBinding",
        "metadata": {"name": "b"},
        "subjects": [{"kind": "ServiceAccount", "name": "robot"}],
    }
    monitor = {"apiVersion": "monitoring.coreos.com/v1", "kind": "Probe", "metadata": {"name": "m"}}
    operator = workload("b", "kube-rbac-proxy", "main", serviceAccountName="robot")
    deployment = read_deployment([workload("a"), operator, binding, monitor])
    assert deployment.account == "default/robot"
    assert deployment.notes == [
        "these objects are not installed, because no CRD defines their kind: Probe m",
        (
            "only the operator's container main runs; the pod's other containers do not: "
            "kube-rbac-proxy"
        ),
    ]


def test_webhooks_served_by_a_workload_other_than_the_operator_are_not_installed() -> None:
    objects = []
    hooks = []
    for name in ("operator", "guard"):
        objects.append(workload(name))
        objects[-1]["spec"]["template"]["metadata"] = {"labels": {"app": name}}
        service = {"metadata": {"name": name}, "spec": {"selector": {"app": name}}}
        objects.append({"apiVersion": "v1", "kind": "Service", **service})
        reference = {"namespace": "default", "name": name}
        hooks.append({"name": f"{name}.example.com", "clientConfig": {"service": reference}})
    kind = "ValidatingWebhookConfiguration"
    head = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind}
    deployment = read_deployment(
        [*objects, {**head, "metadata": {"name": "all"}, "webhooks": hooks}]
    )
    assert [webhook["name"] for webhook in deployment.objects[-1]["webhooks"]] == [
        "operator.example.com"
    ]
    assert deployment.notes == [
        "these webhooks are not installed, because a pod other than the operator's serves them: "
        "guard.example.com"
    ]


@pytest.mark.parametrize(
    ("objects", "options", "message"),
    [
        ([workload("a"), workload("b")], {}, "which of a, b is the operator"),
        ([workload("a")], {"name": "c"}, "no Deployment 'c'; the manifests have: a"),
        ([workload("a")], {"name": "a/x"}, "Deployment a has no container 'x': main"),
        ([workload("a")], {"settings": ["x=1"]}, "need a Helm chart"),
        ([workload("a", volumes="none")], {}, "Deployment a: .*volumes"),
        ([{**workload("a"), "spec": None}], {}, "Deployment a has no container"),
    ],
)
def test_ambiguous_or_invalid_operator_manifests_are_rejected(
    objects: Any, options: Any, message: str
) -> None:
    with pytest.raises(ValueError, match=message):
        read_deployment(objects, **options)


@pytest.mark.parametrize(
    ("command", "args", "expected"),
    [
        ("/manager", "--leader-elect", "--leader-elect"),
        ("", "start --verbose", "start --verbose"),
        ("", "/bin/operator -v", "-v"),
        ("python3 -u -X dev -m ops --a", "--b", "--a --b"),
        ("tini -- python /app/main.py", "--b", "--b"),
        ("kopf run -m ops.handlers", "--namespace a /src/x.py", "--namespace a"),
        ("", "run /src/x.py -A", "-A"),
        ("uv run --frozen python -m kopf run x.py", "-A", "-A"),
        ("/bin/sh -ec", "'cd /app && A=1 exec ./ops --name \"a b\"'", "--name 'a b'"),
        ("bash /start.sh", "now", "now"),
        ("java -Xmx1g -jar ops.jar", "--x", "--x"),
        ("", "", ""),
    ],
)
def test_program_arguments_exclude_wrappers_interpreter_and_script(
    command: str, args: str, expected: str
) -> None:
    assert program_arguments(shlex.split(command), shlex.split(args)) == shlex.split(expected)


def test_an_unknown_field_in_the_operators_manifests_is_dropped_with_a_note() -> None:
    deployment = read_deployment([workload("a", restart="always")])
    assert "restart" not in deployment.objects[-1]["spec"]["template"]["spec"]
    assert [note.rpartition(": ")[2] for note in deployment.notes] == ["spec.template.spec.restart"]


@pytest.mark.parametrize("end", [";", " ; # done", "\n\n  # done\n"])
def test_a_trailing_separator_or_comment_in_a_shell_command_does_not_hide_its_arguments(
    end: str,
) -> None:
    assert program_arguments(["sh", "-c"], [f"true; exec operator --flag{end}"], {}) == ["--flag"]


def test_environment_variables_are_expanded_in_a_containers_shell_command() -> None:
    line = "kopf run x.py -n \"$NS\" --id=${ID:-one} $UNSET '$NS'"
    assert program_arguments(["sh", "-c"], [line], {"NS": "a"}) == ["-n", "a", "--id=one", "$NS"]


@pytest.mark.parametrize(
    "sidecar",
    [
        {"name": "operator-tools", "image": "docker.io/bash:5"},
        {"name": "first", "command": ["sh", "-c", "sleep infinity"]},
        {"name": "controller-exporter"},
    ],
)
def test_a_sidecar_is_not_taken_for_the_operator(sidecar: dict[str, Any]) -> None:
    notes = read_deployment(manifests(sidecar, {})).notes
    assert notes == [
        "only the operator's container main runs; the pod's other containers do not: "
        f"{sidecar['name']}"
    ]


@pytest.mark.system("helm")
@pytest.mark.usefixtures("helm")
def test_chart_archive_is_rendered_with_its_release_name_and_served_api_versions(
    tmp_path: Path,
) -> None:
    chart = shutil.copytree(CHART, tmp_path / "chart")
    (chart / "templates" / "operator.yaml").write_text(
        """{apiVersion: v1, kind: ConfigMap, metadata: {name: {{ .Release.Name }} }, data: {has: "
        {{- range list "apps/v1/Deployment" "example.com/v1/Widget" "batch/v1beta1/CronJob" }}
        {{- $.Capabilities.APIVersions.Has . }} {{ end }}"}}"""
    )
    packed = shutil.make_archive(str(tmp_path / "release"), "gztar", tmp_path, "chart")
    rendered = read_deployment(packed).objects[-1]
    assert (rendered["metadata"]["name"], rendered["data"]["has"]) == (
        "widgets",
        "true true false ",
    )
