"""The default roles and bindings: what they are, that they are there, and that they come back."""

from typing import Any

import pytest

from kube_actors.api import BUILTIN
from kube_actors.api.validation import validate_create
from kube_actors.apiserver.bootstrap import run_bootstrap
from kube_actors.apiserver.bootstrap.policy.objects import policy_objects
from kube_actors.apiserver.bootstrap.policy.table import read_table
from kube_actors.apiserver.bootstrap.policy.template import policy_templates
from kube_actors.apiserver.objects import decode_value
from tests.apiserver.world import MERGE, World, world

GROUP = "rbac.authorization.k8s.io"
RBAC = f"/apis/{GROUP}/v1"
AUTOUPDATE = "rbac.authorization.kubernetes.io/autoupdate"
OBJECTS = {(each["kind"], each["metadata"]["name"]): each for each in policy_objects()}
READ = ["get", "list", "watch"]


def test_a_table_is_read_as_rules_sorted_within() -> None:
    text = """
one
  readupdate | core apps | pods/log pods | b a
  get | /b /a
  events

two
  * | * | *
"""
    assert read_table(text) == {
        "one": [
            {
                "apiGroups": ["", "apps"],
                "resources": ["pods", "pods/log"],
                "verbs": ["get", "list", "patch", "update", "watch"],
                "resourceNames": ["a", "b"],
            },
            {"nonResourceURLs": ["/a", "/b"], "verbs": ["get"]},
            {
                "apiGroups": ["", "events.k8s.io"],
                "resources": ["events"],
                "verbs": ["create", "patch", "update"],
            },
        ],
        "two": [{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}],
    }


def test_every_default_object_is_valid_labelled_and_named_once() -> None:
    keys = [template.key for template in policy_templates()]
    assert len(keys) == len(set(keys)) == len(policy_objects())
    for obj in policy_objects():
        kind = BUILTIN.by_kind(obj["apiVersion"], obj["kind"])
        assert kind is not None
        assert validate_create(kind, obj) == []
        assert obj["metadata"]["labels"]["kubernetes.io/bootstrapping"] == "rbac-defaults"
        assert obj["metadata"]["annotations"] == {AUTOUPDATE: "true"}


def test_no_component_needs_a_role_that_kubernetes_has_not() -> None:
    users = {"cluster-admin", "admin", "edit", "view", "extension-apiserver-authentication-reader"}
    names = {name for _, name in OBJECTS}
    assert {name for name in names if not name.startswith("system:")} == users


def test_every_binding_refers_to_a_role_that_is_there() -> None:
    for (kind, _), obj in OBJECTS.items():
        if kind.endswith("Binding"):
            assert (obj["roleRef"]["kind"], obj["roleRef"]["name"]) in OBJECTS
    controllers = [name for kind, name in OBJECTS if name.startswith("system:controller:")]
    assert ("ClusterRole", "system:controller:job-controller") in OBJECTS
    for name in controllers:
        if ("ClusterRole", name) in OBJECTS:
            account = name.removeprefix("system:controller:")
            subject = {"kind": "ServiceAccount", "name": account, "namespace": "kube-system"}
            assert OBJECTS["ClusterRoleBinding", name]["subjects"] == [subject]


@pytest.mark.parametrize(
    ("name", "rules"),
    [
        (
            "system:kube-controller-manager",
            [
                ([""], ["secrets", "serviceaccounts"], ["update"]),
                (["*"], ["*"], ["list", "watch"]),
            ],
        ),
        ("system:auth-delegator", [(["authentication.k8s.io"], ["tokenreviews"], ["create"])]),
        (
            "system:controller:clusterrole-aggregation-controller",
            [([GROUP], ["clusterroles"], ["escalate", "get", "list", "patch", "update", "watch"])],
        ),
        (
            "system:aggregate-to-edit",
            [([""], ["serviceaccounts"], ["impersonate"]), ([""], ["pods/eviction"], ["create"])],
        ),
        ("system:controller:disruption-controller", [(["*"], ["*/scale"], ["get"])]),
        ("system:node", [([""], ["configmaps", "secrets"], READ)]),
    ],
)
def test_a_role_has_the_rules_it_has_in_kubernetes(name: str, rules: list[Any]) -> None:
    for groups, resources, verbs in rules:
        rule = {"apiGroups": groups, "resources": resources, "verbs": verbs}
        assert rule in OBJECTS["ClusterRole", name]["rules"]


def test_the_roles_of_users_gather_what_lies_below_them() -> None:
    view, edit, admin = (OBJECTS["ClusterRole", name] for name in ("view", "edit", "admin"))
    parts = [OBJECTS["ClusterRole", f"system:aggregate-to-{name}"] for name in ("view", "edit")]
    metrics = OBJECTS["ClusterRole", "system:aggregated-metrics-reader"]
    assert view["rules"] == [*parts[0]["rules"], *metrics["rules"]]
    assert edit["rules"] == [*parts[1]["rules"], *view["rules"]]
    top = OBJECTS["ClusterRole", "system:aggregate-to-admin"]["rules"]
    assert admin["rules"] == [*edit["rules"], *top]
    label = f"{GROUP}/aggregate-to-"
    assert view["metadata"]["labels"][f"{label}edit"] == "true"
    assert edit["metadata"]["labels"][f"{label}admin"] == "true"
    selectors = [{"matchLabels": {f"{label}admin": "true"}}]
    assert admin["aggregationRule"] == {"clusterRoleSelectors": selectors}


def test_a_template_is_the_object_with_its_uid_and_time() -> None:
    for template in policy_templates():
        value = template.value("u-1", "2026-01-01T00:00:00Z")
        stored = decode_value(value, 0)
        assert stored["metadata"]["uid"] == "u-1"
        assert stored["metadata"]["creationTimestamp"] == "2026-01-01T00:00:00Z"
        assert template.is_untouched(value)
        assert not template.is_untouched(value.replace(b"rbac-defaults", b"mine"))
        assert not template.is_untouched(value[:-1] + b',"x":1}')


async def stored(w: World, plural: str, name: str) -> Any:
    return await w.ok("GET", f"{RBAC}/{plural}/{name}")


@pytest.mark.anyio
async def test_a_new_cluster_has_them_all() -> None:
    async with world() as w:
        for kind, path in (
            ("ClusterRole", "clusterroles"),
            ("ClusterRoleBinding", "clusterrolebindings"),
            ("Role", "namespaces/kube-system/roles"),
            ("RoleBinding", "namespaces/kube-system/rolebindings"),
        ):
            listed = await w.ok("GET", f"{RBAC}/{path}")
            found = {item["metadata"]["name"] for item in listed["items"]}
            assert found == {name for each, name in OBJECTS if each == kind}
            assert len({item["metadata"]["uid"] for item in listed["items"]}) == len(found)


@pytest.mark.anyio
async def test_who_sees_the_namespaces_sees_the_roles() -> None:
    async with world() as w:
        listed = [await w.ok("GET", f"{RBAC}/{each}") for each in ("clusterroles", "rolebindings")]
        roles = [item for each in listed for item in each["items"]]
        spaces = (await w.ok("GET", "/api/v1/namespaces"))["items"]
        newest = max(int(item["metadata"]["resourceVersion"]) for item in roles)
        assert newest <= min(int(item["metadata"]["resourceVersion"]) for item in spaces)


@pytest.mark.anyio
async def test_at_the_next_start_what_was_taken_is_put_back_and_what_was_added_stays() -> None:
    async with world() as w:
        extra = {"apiGroups": [""], "resources": ["widgets"], "verbs": ["get"]}
        fewer = {"rules": [extra], "metadata": {"labels": {"mine": "yes"}}}
        path = f"{RBAC}/clusterroles/system:kube-dns"
        await w.ok("PATCH", path, fewer, content_type=MERGE)
        other = {"kind": "Group", "name": "ops", "apiGroup": GROUP}
        bound = f"{RBAC}/clusterrolebindings/cluster-admin"
        await w.ok("PATCH", bound, {"subjects": [other]}, content_type=MERGE)
        await w.ok("DELETE", f"{RBAC}/clusterroles/system:heapster")
        await run_bootstrap(w.server)
        role = await stored(w, "clusterroles", "system:kube-dns")
        atoms = [
            {"apiGroups": [""], "resources": [resource], "verbs": [verb]}
            for resource in ("endpoints", "services")
            for verb in ("list", "watch")
        ]
        assert role["rules"] == [extra, *atoms]
        assert role["metadata"]["labels"]["mine"] == "yes"
        subjects = (await stored(w, "clusterrolebindings", "cluster-admin"))["subjects"]
        assert [subject["name"] for subject in subjects] == ["ops", "system:masters"]
        assert await stored(w, "clusterroles", "system:heapster")
        settled = role["metadata"]["resourceVersion"]
        await run_bootstrap(w.server)
        again = await stored(w, "clusterroles", "system:kube-dns")
        assert again["metadata"]["resourceVersion"] == settled


@pytest.mark.anyio
async def test_one_that_says_no_is_left_as_it_is() -> None:
    async with world() as w:
        no = {"metadata": {"annotations": {AUTOUPDATE: "false"}}}
        path = f"{RBAC}/clusterroles/system:kube-dns"
        left = await w.ok("PATCH", path, {**no, "rules": []}, content_type=MERGE)
        bound = f"{RBAC}/clusterrolebindings/system:discovery"
        alone = await w.ok("PATCH", bound, {**no, "subjects": []}, content_type=MERGE)
        await run_bootstrap(w.server)
        assert await stored(w, "clusterroles", "system:kube-dns") == left
        assert await stored(w, "clusterrolebindings", "system:discovery") == alone


@pytest.mark.anyio
async def test_a_default_binding_to_another_role_is_made_again() -> None:
    async with world() as w:
        path = f"{RBAC}/clusterrolebindings"
        binding = await stored(w, "clusterrolebindings", "system:discovery")
        await w.ok("DELETE", f"{path}/system:discovery")
        role = {"apiGroup": GROUP, "kind": "ClusterRole", "name": "cluster-admin"}
        mine = {"metadata": {"name": "system:discovery"}, "roleRef": role}
        wrong = await w.ok("POST", path, mine)
        await run_bootstrap(w.server)
        again = await stored(w, "clusterrolebindings", "system:discovery")
        assert again["roleRef"] == binding["roleRef"]
        assert again["metadata"]["uid"] != wrong["metadata"]["uid"]


@pytest.mark.anyio
async def test_a_gathering_role_keeps_the_rules_its_controller_gave_it() -> None:
    async with world() as w:
        path = f"{RBAC}/clusterroles/view"
        mine = {"matchLabels": {"mine": "yes"}}
        change = {"rules": [], "aggregationRule": {"clusterRoleSelectors": [mine]}}
        await w.ok("PATCH", path, change, content_type=MERGE)
        await run_bootstrap(w.server)
        role = await stored(w, "clusterroles", "view")
        assert not role.get("rules")
        standard = OBJECTS["ClusterRole", "view"]["aggregationRule"]["clusterRoleSelectors"]
        assert role["aggregationRule"]["clusterRoleSelectors"] == [mine, *standard]


def test_the_controllers_lease_is_also_for_who_coordinates_elections() -> None:
    bound = OBJECTS["RoleBinding", "system::leader-locking-kube-controller-manager"]["subjects"]
    accounts = [each["name"] for each in bound if each["kind"] == "ServiceAccount"]
    assert accounts == ["kube-controller-manager", "leader-election-controller"]
