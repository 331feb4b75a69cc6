"""A pod that lacks its Secret fails the start, unless software that did not run may provide it."""

import json

import pytest

from tests.chaos.test_hazards import nightly
from tests.chaos.test_verdict import app, chaos_run


def named(api_version, kind, name, **fields):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **fields}


def role(resource, verb):
    rules = [{"apiGroups": [""], "resources": [resource], "verbs": [verb]}]
    return named("rbac.authorization.k8s.io/v1", "Role", "maker", rules=rules)


def certificate(secret):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {"group": "a.io", "scope": "Namespaced", "names": {"kind": "Cert", "plural": "certs"}}
    spec["versions"] = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    definition = named("apiextensions.k8s.io/v1", "CustomResourceDefinition", "certs.a.io")
    return [definition | {"spec": spec}, named("a.io/v1", "Cert", "c", spec={"secretName": secret})]


KEY = {"env": [{"name": "A", "valueFrom": {"configMapKeyRef": {"name": "c", "key": "mdoe"}}}]}
SETTINGS = named("v1", "ConfigMap", "c", data={"mode": "on"})
MOUNT = {"volumeMounts": [{"name": "v", "mountPath": "/v"}]}
VOLUME = {"volumes": [{"name": "v", "secret": {"secretName": "tls"}}]}
SITE = app("web", container=MOUNT, pod=VOLUME)
MIGRATION = {"restartPolicy": "Never", "containers": [{"name": "m", "image": "m", **MOUNT}]}
JOB = named("batch/v1", "Job", "migrate", spec={"template": {"spec": MIGRATION | VOLUME}})
NO_SECRET = 'secret "tls" not found'


@pytest.mark.parametrize(
    ("objects", "code", "cause"),
    [
        ([*app("web", container=KEY), SETTINGS, role("configmaps", "create")], 1, "key mdoe"),
        ([*SITE, role("secrets", "get"), *certificate("other")], 1, NO_SECRET),
        ([*app("web"), JOB], 1, NO_SECRET),
        ([*app("web"), nightly("backup", KEY)], 1, '"c" not found'),
        ([*SITE, role("secrets", "create")], 2, NO_SECRET),
        ([*SITE, *certificate("tls")], 2, NO_SECRET),
        ([*SITE, *app("api", container=KEY), role("secrets", "create")], 1, '"c" not found'),
    ],
)
def test_a_missing_object_is_named_and_never_passes(tmp_path, objects, code, cause):
    (path := tmp_path / "app.yaml").write_text("\n---\n".join(map(json.dumps, objects)))
    done = chaos_run(f"-f {path} --fault pod-kill --sweep-only --recover 20s --jobs 1")
    output = " ".join(done.output.split())
    assert (done.exit_code, cause in output) == (code, True), done.output
    assert ("FAILED start" if code == 1 else "give that object in another -f") in output
