"""What the API server does with one request under each version of Kubernetes.

The first version of each case was checked against kube-apiserver 1.37.2 with --emulated-version.
"""

import orjson
import pytest
import yaml

from kube_actors.api import BUILTIN, Release
from tests.apiserver.memory_store import MemoryStore
from tests.apiserver.world import MERGE, world

VERSIONS = ("1.34", "1.35", "1.36", "1.37")
CONTAINER = "name: c, image: a"
TEMPLATE = (
    "selector: {matchLabels: {a: b}}, "
    f"template: {{metadata: {{labels: {{a: b}}}}, spec: {{containers: [{{{CONTAINER}}}]}}}}"
)
JOB = f"suspend: true, template: {{spec: {{restartPolicy: Never, containers: [{{{CONTAINER}}}]}}}}"
SCALER = "scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}, maxReplicas: 2"
QUEUE = "{type: External, external: {metric: {name: a}, target: {type: Value, value: '1'}}}"
CPU = "resources: {requests: {cpu: %dm, memory: 1Mi}}"


def pod(container="", more=""):
    return f"spec: {{containers: [{{{CONTAINER}, {container}}}], {more}}}"


def restart_rule(action):
    rule = f"{{action: {action}, exitCodes: {{operator: In, values: [1]}}}}"
    return pod(f"restartPolicy: Never, restartPolicyRules: [{rule}]")


def projected(source):
    return pod(more=f"volumes: [{{name: v, projected: {{sources: [{{{source}}}]}}}}]")


# name: (first version in which the last response has the word, resource, object, patches, word)
CASES = {
    "restart rules": ("1.35", "pods", restart_rule("Restart"), {}, "restartPolicyRules"),
    "restart all": ("1.36", "pods", restart_rule("RestartAllContainers"), {}, "RestartAll"),
    "hostname": ("1.35", "pods", pod(more="hostnameOverride: b"), {}, "hostnameOverride"),
    "image volume": (
        "1.35",
        "pods",
        pod(
            "volumeMounts: [{name: v, mountPath: /v}]",
            "volumes: [{name: v, image: {reference: a}}]",
        ),
        {},
        '"/v"',
    ),
    "trust bundle": (
        "1.37",
        "pods",
        projected("clusterTrustBundle: {name: a, path: ca}"),
        {},
        '"ca"',
    ),
    "pod certificate": (
        "1.37",
        "pods",
        projected("podCertificate: {signerName: a.io/b, keyType: ED25519, keyPath: key}"),
        {},
        "keyPath",
    ),
    "alpha field": (
        "",
        "pods",
        pod(more="volumes: [{name: v, emptyDir: {mode: 448}}]"),
        {},
        '"mode"',
    ),
    "init container resize": (
        "1.36",
        "pods",
        pod(more=f"initContainers: [{{name: i, image: a, {CPU % 10}}}]"),
        {"/resize": f"spec: {{initContainers: [{{name: i, {CPU % 20}}}]}}"},
        "20m",
    ),
    "pod resize": ("1.36", "pods", pod(more=CPU % 10), {"/resize": f"spec: {{{CPU % 20}}}"}, "20m"),
    "service name": (
        "1.36",
        "services",
        "{metadata: {name: 3scale}, spec: {ports: [{port: 1}]}}",
        {},
        "3scale",
    ),
    "max unavailable": ("1.37", "statefulsets", f"spec: {{{TEMPLATE}}}", {}, "maxUnavailable"),
    "terminating replicas": (
        "1.35",
        "replicasets",
        f"spec: {{{TEMPLATE}}}",
        {"/status": "status: {terminatingReplicas: 1}"},
        "terminatingReplicas",
    ),
    "job resources": (
        "1.36",
        "jobs",
        f"spec: {{{JOB}}}",
        {"": f"spec: {{template: {{spec: {{containers: [{{name: c, {CPU % 20}}}]}}}}}}"},
        "20m",
    ),
    "started job": (
        "1.36",
        "jobs",
        f"spec: {{{JOB}}}",
        {
            "/status": "status: {startTime: '2026-01-01T00:00:00Z', conditions: [{type: Suspended, "
            "status: 'True'}]}",
            "": "spec: {template: {spec: {nodeSelector: {a: b}}}}",
        },
        "nodeSelector",
    ),
    "scale to zero": (
        "1.37",
        "hpa",
        f"spec: {{{SCALER}, minReplicas: 0, metrics: [{QUEUE}]}}",
        {},
        "External",
    ),
    "scale to zero by cpu": ("", "hpa", f"spec: {{{SCALER}, minReplicas: 0}}", {}, "cpu"),
    "generation": (
        "1.37",
        "hpa",
        f"spec: {{{SCALER}}}",
        {"": "spec: {maxReplicas: 3}"},
        '"generation":2',
    ),
    "tolerance": (
        "1.35",
        "hpa",
        f"spec: {{{SCALER}, behavior: {{scaleUp: {{tolerance: 1}}}}}}",
        {},
        '"tolerance":',
    ),
    "volume limit": ("1.37", "csidrivers", "spec: {}", {}, "preventPodSchedulingIfMissing"),
    "taint rule": (
        "1.37",
        "devicetaintrules",
        "spec: {taint: {key: a, effect: None}}",
        {},
        "timeAdded",
    ),
}


async def has_word(ask, case):
    """Make a case's requests with ``ask``, which returns a response's status and body."""
    _, resource, text, patches, word = CASES[case]
    kind, obj = BUILTIN.find(resource), yaml.safe_load(text)
    name = obj.setdefault("metadata", {"name": case.replace(" ", "-")})["name"]
    path = f"{kind.root_path}{'/namespaces/default' * kind.namespaced}/{kind.plural}"
    status, body = await ask("POST", path, obj, "application/json")
    for subresource, patch in patches.items():
        assert status < 300, body
        strategic = MERGE.replace("merge", "strategic-merge")
        status, body = await ask(
            "PATCH", f"{path}/{name}{subresource}", yaml.safe_load(patch), strategic
        )
    body["metadata"].pop("managedFields", None)
    return status < 300 and word in orjson.dumps(body).decode()


def is_expected(case, version):
    since = CASES[case][0]
    return bool(since) and version >= since


@pytest.mark.anyio
@pytest.mark.parametrize("version", VERSIONS)
async def test_a_gated_feature_exists_from_its_version_on(version):
    async with world(store=MemoryStore(), release=Release(version)) as w:

        async def ask(method, path, body, content_type):
            response = await w.ask(method, path, body, content_type=content_type)
            return response.status, response.body

        found = {case: await has_word(ask, case) for case in CASES}
    assert found == {case: is_expected(case, version) for case in CASES}


@pytest.mark.anyio
async def test_the_time_of_a_device_taint_changes_with_its_effect():
    rules = "/apis/resource.k8s.io/v1/devicetaintrules"
    taint = {"key": "a", "effect": "None", "timeAdded": "2001-01-01T00:00:00Z"}
    async with world(store=MemoryStore()) as w:
        await w.ok("POST", rules, {"metadata": {"name": "a"}, "spec": {"taint": taint}})
        for change, is_kept in (({"value": "b"}, True), ({"effect": "NoSchedule"}, False)):
            rule = await w.ok(
                "PATCH", f"{rules}/a", {"spec": {"taint": change}}, content_type=MERGE
            )
            assert (rule["spec"]["taint"]["timeAdded"] == taint["timeAdded"]) == is_kept
        assert rule["metadata"]["generation"] == 3
        bad = {"spec": {"taint": {"effect": "PreferNoSchedule"}, "deviceSelector": {"device": "A"}}}
        refusal = (await w.ask("PATCH", f"{rules}/a", bad, content_type=MERGE)).body
    fields = [cause["field"] for cause in refusal["details"]["causes"]]
    assert fields == ["spec.deviceSelector.device", "spec.taint.effect"]
