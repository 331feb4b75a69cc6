"""What the cluster gives every pod, and what it refuses: accounts, tokens, classes, priorities."""

from typing import Any

import pytest

from kube_actors.apiserver.admission.placement.runtime_class import merged_tolerations
from kube_actors.apiserver.auth import create_key, encode_key
from tests.apiserver.world import MERGE, World, world

pytestmark = pytest.mark.anyio
SPACE = "/api/v1/namespaces/default"
KEY = encode_key(create_key(lambda count: bytes(range(1, count + 1))))
PLACE = "/var/run/secrets/kubernetes.io/serviceaccount"


def pod(name: str = "p", **spec: Any) -> dict[str, Any]:
    return {
        "metadata": {"name": name},
        "spec": {"containers": [{"name": "c", "image": "i"}], **spec},
    }


async def account(plane: World, name: str, **fields: Any) -> None:
    metadata = {"name": name, **fields.pop("metadata", {})}
    made = await plane.ok("POST", f"{SPACE}/serviceaccounts", {"metadata": metadata, **fields})
    await plane.server.cache.wait_revision(int(made["metadata"]["resourceVersion"]))


async def refused(plane: World, given: dict[str, Any]) -> str:
    answered = await plane.ask("POST", f"{SPACE}/pods", given)
    assert answered.status == 403, answered.body
    text: str = answered.body["message"]
    return text.removeprefix(f'pods "{given["metadata"]["name"]}" is forbidden: ')


async def test_every_container_finds_its_token_where_clients_look() -> None:
    async with world(service_account_key_pem=KEY) as plane:
        own = {"name": "o", "image": "i", "volumeMounts": [{"name": "v", "mountPath": PLACE}]}
        containers = [{"name": "c", "image": "i"}, own]
        given = pod(containers=containers, volumes=[{"name": "v", "emptyDir": {}}])
        made = (await plane.ok("POST", f"{SPACE}/pods", given))["spec"]
        _, volume = made["volumes"]
        mount = {"name": volume["name"], "readOnly": True, "mountPath": PLACE}
        assert volume["name"].startswith("kube-api-access-")
        assert [each["volumeMounts"] for each in made["containers"]] == [
            [mount],
            own["volumeMounts"],
        ]
        namespace = {"apiVersion": "v1", "fieldPath": "metadata.namespace"}
        assert volume["projected"] == {
            "defaultMode": 420,
            "sources": [
                {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
                {
                    "configMap": {
                        "name": "kube-root-ca.crt",
                        "items": [{"key": "ca.crt", "path": "ca.crt"}],
                    }
                },
                {"downwardAPI": {"items": [{"path": "namespace", "fieldRef": namespace}]}},
            ],
        }


async def test_pods_and_accounts_say_whether_they_want_a_token() -> None:
    async with world(service_account_key_pem=KEY) as plane:
        await account(plane, "shy", automountServiceAccountToken=False)
        wanted = {"automountServiceAccountToken": True}
        for name, spec, mounts in (
            ("a", {"automountServiceAccountToken": False}, False),
            ("b", {"serviceAccountName": "shy"}, False),
            ("c", {"serviceAccountName": "shy", **wanted}, True),
        ):
            made = await plane.ok("POST", f"{SPACE}/pods", pod(name, **spec))
            assert ("volumes" in made["spec"]) is mounts, name


async def test_a_pod_has_its_accounts_pull_secrets_and_no_foreign_ones() -> None:
    async with world() as plane:
        enforced = {"annotations": {"kubernetes.io/enforce-mountable-secrets": "true"}}
        pull = [{"name": "pull"}]
        await account(plane, "a", metadata=enforced, imagePullSecrets=pull)
        made = await plane.ok("POST", f"{SPACE}/pods", pod("fine", serviceAccountName="a"))
        assert made["spec"]["imagePullSecrets"] == pull
        volumes = [{"name": "v", "secret": {"secretName": "s"}}]
        assert await refused(plane, pod(serviceAccountName="a", volumes=volumes)) == (
            'volume with secret.secretName="s" is not allowed because service account a does not '
            "reference that secret"
        )
        assert await refused(plane, pod(serviceAccountName="none")) == (
            'error looking up service account default/none: serviceaccount "none" not found'
        )


async def test_a_runtime_class_adds_its_overhead_and_its_place() -> None:
    async with world() as plane:
        gpu = {"key": "gpu", "operator": "Exists"}
        body = {
            "metadata": {"name": "vm"},
            "handler": "vm",
            "overhead": {"podFixed": {"cpu": "250m"}},
            "scheduling": {"nodeSelector": {"vm": "yes"}, "tolerations": [gpu]},
        }
        made = await plane.ok("POST", "/apis/node.k8s.io/v1/runtimeclasses", body)
        await plane.server.cache.wait_revision(int(made["metadata"]["resourceVersion"]))
        found = (await plane.ok("POST", f"{SPACE}/pods", pod("a", runtimeClassName="vm")))["spec"]
        assert (found["overhead"], found["nodeSelector"]) == ({"cpu": "250m"}, {"vm": "yes"})
        assert gpu in found["tolerations"]
        same = pod("b", runtimeClassName="vm", overhead={"cpu": "0.25"})
        assert (await plane.ask("POST", f"{SPACE}/pods", same)).status == 201
        for spec, why in (
            ({"runtimeClassName": "no"}, 'pod rejected: RuntimeClass "no" not found'),
            (
                {"overhead": {"cpu": "1"}},
                "pod rejected: Pod Overhead set without corresponding RuntimeClass defined "
                "Overhead",
            ),
            (
                {"runtimeClassName": "vm", "overhead": {"cpu": "1"}},
                "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead",
            ),
            (
                {"runtimeClassName": "vm", "nodeSelector": {"vm": "no"}},
                "conflict: runtimeClass.scheduling.nodeSelector[vm] = yes; "
                "pod.spec.nodeSelector[vm] = no",
            ),
        ):
            assert await refused(plane, pod(**spec)) == why


def test_a_toleration_that_another_covers_is_left_out() -> None:
    a_while = {"key": "a", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 5}
    longer = {**a_while, "tolerationSeconds": 9}
    anything = {"operator": "Exists"}
    assert merged_tolerations([a_while, longer, longer]) == [longer]
    assert merged_tolerations([a_while, {"key": "b", "value": "c"}, anything]) == [anything]
    other = {"key": "a", "value": "v", "effect": "NoSchedule"}
    assert merged_tolerations([a_while, other]) == [a_while, other]


async def test_a_pods_priority_and_preemption_are_those_of_its_class() -> None:
    async with world() as plane:
        classes = "/apis/scheduling.k8s.io/v1/priorityclasses"
        for name, more in (("calm", {"preemptionPolicy": "Never"}), ("usual", {"value": 7})):
            body = {"metadata": {"name": name}, "value": 5, "globalDefault": name == "usual"}
            made = await plane.ok("POST", classes, {**body, **more})
            await plane.server.cache.wait_revision(int(made["metadata"]["resourceVersion"]))
        found = (await plane.ok("POST", f"{SPACE}/pods", pod("a")))["spec"]
        assert (found["priorityClassName"], found["priority"]) == ("usual", 7)
        spec = {"priorityClassName": "calm", "preemptionPolicy": "PreemptLowerPriority"}
        assert await refused(plane, pod(**spec)) == (
            "the string value of PreemptionPolicy (PreemptLowerPriority) must not be provided in "
            "pod spec; priority admission controller computed Never from the given PriorityClass "
            "name"
        )
        # Who sends back an older manifest changes nothing of it.
        made = await plane.ok("POST", f"{SPACE}/pods", pod("b", priorityClassName="calm"))
        del made["spec"]["priority"], made["spec"]["preemptionPolicy"]
        kept = (await plane.ok("PUT", f"{SPACE}/pods/b", made))["spec"]
        assert (kept["priority"], kept["preemptionPolicy"]) == (5, "Never")
        body = {"globalDefault": True}
        second = await plane.ask("PATCH", f"{classes}/calm", body, content_type=MERGE)
        assert second.status == 403


async def test_a_node_is_tainted_until_it_says_that_it_is_ready() -> None:
    async with world() as plane:
        made = await plane.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n"}})
        taint = {"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}
        assert made["spec"]["taints"] == [taint]
        status = {"conditions": [{"type": "Ready", "status": "True"}]}
        body = {"metadata": {"name": "m"}, "status": status}
        made = await plane.ok("POST", "/api/v1/nodes", body)
        assert "taints" not in made.get("spec", {})
