"""OwnerReferencesPermissionEnforcement, compared with the real kube-apiserver."""

import json
from contextlib import asynccontextmanager
from functools import partial

import pytest
import yaml

from kube_actors import Cluster
from kube_actors.api import StatusError
from kube_actors.client.remote import connect
from tests.client.real_apiserver import real_apiserver
from tests.cluster.few_controllers import only
from tests.support.polling import NotYet, eventually

pytestmark = pytest.mark.anyio

PLUGIN = "OwnerReferencesPermissionEnforcement"
RBAC = "rbac.authorization.k8s.io"
NO_DELETE = "cannot set an ownerRef on a resource you can't delete: , <nil>"
NO_FINALIZERS = (
    "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't set "
    "finalizers on: , <nil>"
)
NO_KIND = (
    "cannot set blockOwnerDeletion in this case because cannot find RESTMapping for APIVersion "
    'a.example/v1 Kind Absent: no matches for kind "Absent" in version "a.example/v1"'
)


def rule(verb, resource, group="", names=()):
    return {
        "verbs": [verb],
        "resources": [resource],
        "apiGroups": [group],
        "resourceNames": [*names],
    }


def owner(kind="Deployment", version="apps/v1", *, blocks=True):
    return {
        "apiVersion": version,
        "kind": kind,
        "name": "o",
        "uid": kind,
        "blockOwnerDeletion": blocks,
    }


DELETE, FINALIZE = rule("delete", "services"), rule("update", "deployments/finalizers", "apps")
LOOSE, BLOCKING, ABSENT = owner(blocks=False), owner(), owner("Absent", "a.example/v1")
# The user's further rules in the namespace; the owners before (None: a creation) and after; the
# subresource; and the refusal.
CASES = [
    ([], None, [LOOSE], "", None),
    ([], None, [BLOCKING], "", NO_FINALIZERS),
    ([FINALIZE], None, [BLOCKING], "", None),
    ([FINALIZE | {"resourceNames": ["o"]}], None, [BLOCKING], "", None),
    ([FINALIZE | {"resourceNames": ["other"]}], None, [BLOCKING], "", NO_FINALIZERS),
    ([rule("update", "deployments", "apps")], None, [BLOCKING], "", NO_FINALIZERS),
    ([FINALIZE], None, [BLOCKING, owner("Secret", "v1")], "", NO_FINALIZERS),
    ([rule("update", "nodes/finalizers")], None, [owner("Node", "v1")], "", NO_FINALIZERS),
    ([rule("update", "*/finalizers", "*")], None, [ABSENT], "", NO_KIND),
    ([], None, [ABSENT | {"blockOwnerDeletion": False}], "", None),
    ([], [BLOCKING], [BLOCKING], "", None),
    ([], [ABSENT], [ABSENT], "", None),
    ([], [], [LOOSE], "", NO_DELETE),
    ([], [LOOSE], [], "", NO_DELETE),
    ([FINALIZE], [], [BLOCKING], "", NO_DELETE),
    ([DELETE], [], [LOOSE], "", None),
    ([DELETE], [LOOSE], [BLOCKING], "", NO_FINALIZERS),
    ([DELETE], [BLOCKING], [LOOSE], "", None),
    ([DELETE], [BLOCKING], [BLOCKING, owner("Secret", "v1", blocks=False)], "", None),
    ([DELETE, FINALIZE], [LOOSE], [BLOCKING], "", None),
    ([DELETE], [], [LOOSE], "status", NO_DELETE),
    ([rule("delete", "services/status")], [], [LOOSE], "status", None),
]


async def refusal(admin, user, name, case):
    """Make the write of a case as ``user``, who is called ``name``, and return any error."""
    rules, before, after, subresource, _ = case
    writes = {"verbs": ["get", "create", "patch"], "resources": ["services", "services/status"]}
    head = {"apiVersion": f"{RBAC}/v1", "metadata": {"name": name}}
    await admin.create(head | {"kind": "Role", "rules": [writes | {"apiGroups": [""]}, *rules]})
    bound = {
        "roleRef": {"kind": "Role", "name": name},
        "subjects": [{"kind": "User", "name": name}],
    }
    await admin.create(head | {"kind": "RoleBinding"} | bound)

    async def may_read():
        try:
            await user.get("services", name, "default")
        except StatusError as error:
            if error.code == 403:
                raise NotYet(str(error)) from None

    await eventually(may_read)
    metadata = {"name": name, "ownerReferences": after if before is None else before}
    spec = {"type": "ExternalName", "externalName": "a.example"}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}
    try:
        await (user if before is None else admin).create(service)
        if before is not None:
            patch = {"metadata": {"ownerReferences": after, "labels": {"a": "b"}}}
            await user.patch("services", name, patch, "default", subresource=subresource)
    except StatusError as error:
        return error.code, error.message
    return None


async def check_cases(admin, client_of, *, enforced=True):
    found, expected = [], []
    for number, case in enumerate(CASES):
        async with client_of(name := f"case-{number}") as user:
            found.append(await refusal(admin, user, name, case))
        text = f'services "{name}" is forbidden: {case[-1]}'
        expected.append((403, text) if enforced and case[-1] else None)
    assert found == expected


@pytest.mark.parametrize("plugins", [[], [PLUGIN]])
async def test_owner_references_need_permissions_only_with_the_plugin(plugins):
    async with Cluster(1, 0, listen=None, admission_plugins=plugins, controllers=only()) as cluster:

        @asynccontextmanager
        async def client_of(name):
            yield cluster.client.acting_as(name, ["system:authenticated"])

        await check_cases(cluster.client, client_of, enforced=bool(plugins))


@pytest.mark.real_time
@pytest.mark.system("kube-apiserver", "etcd", "etcdctl")
async def test_the_real_server_gives_the_same_answers(tmp_path):
    with real_apiserver(tmp_path, f"--enable-admission-plugins={PLUGIN}") as path:

        def client_of(name):
            config = yaml.safe_load(path.read_text())
            config["users"][0]["user"]["as"] = name
            (tmp_path / name).write_text(json.dumps(config))
            return connect(tmp_path / name)

        async with connect(path) as admin:
            await check_cases(admin, client_of)


TEMPLATE = """
    metadata: {labels: {app: NAME}}
    spec:
      containers: [{name: main, image: app}]
      volumes: [{name: data, ephemeral: {volumeClaimTemplate: {spec: CLAIM}}}]
"""
CLAIM = "{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}"
SELECTED = "selector: {matchLabels: {app: NAME}}\n  template:" + TEMPLATE
WORKLOADS = {
    ("apps/v1", "Deployment"): SELECTED,
    ("apps/v1", "DaemonSet"): SELECTED,
    ("apps/v1", "StatefulSet"): SELECTED
    + "  volumeClaimTemplates: [{metadata: {name: own}, spec: CLAIM}]\n"
    + "  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}",
    ("v1", "ReplicationController"): "template:" + TEMPLATE,
    ("batch/v1", "Job"): "template:" + TEMPLATE + "      restartPolicy: Never",
    ("v1", "Service"): "selector: {app: deployment}\n  ports: [{port: 80}]",
}


async def test_the_built_in_controllers_have_the_permissions_that_the_plugin_needs():
    options = {"runtime": "simulated", "listen": None, "admission_plugins": [PLUGIN]}
    async with Cluster(1, 1, **options) as cluster:
        client = cluster.client
        for (version, kind), spec in WORKLOADS.items():
            text = f"apiVersion: {version}\nkind: {kind}\nmetadata: {{name: NAME}}\nspec:\n  {spec}"
            text = text.replace("NAME", kind.lower()).replace("CLAIM", CLAIM)
            await client.create(yaml.safe_load(text))

        async def owners_are(resource, expected):
            items = await client.items(resource, "default")
            found = {o["kind"] for i in items for o in i["metadata"].get("ownerReferences", ())}
            if found != expected:
                raise NotYet(f"{resource}: {found}")

        of_pods = {"ReplicaSet", "DaemonSet", "StatefulSet", "ReplicationController", "Job"}
        await eventually(partial(owners_are, "pods", of_pods))
        await eventually(partial(owners_are, "persistentvolumeclaims", {"Pod", "StatefulSet"}))
        await eventually(partial(owners_are, "endpointslices", {"Service"}))
        await client.delete("daemonsets", "daemonset", propagation="Orphan")
        await eventually(partial(owners_are, "pods", of_pods - {"DaemonSet"}))
