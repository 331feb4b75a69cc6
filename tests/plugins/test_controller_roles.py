"""The role and manifests of a user's controller, and its rights in an embedded cluster."""

from contextlib import asynccontextmanager, suppress

import anyio
import attrs
import pytest
from kubernetes.client import V1ConfigMap

from kube_actors import Cluster, FaultRule, StatusError
from kube_actors.apiserver.endpoints.channel import _is_of_node
from kube_actors.client import ApiRequest
from kube_actors.plugins import CustomController, Result, crd_of, custom_resource
from tests.cluster.few_controllers import only
from tests.plugins.test_controllers import SHELVES, Shelf, config_map, shelf

pytestmark = pytest.mark.anyio
LIST_SECRETS = {"apiGroups": [""], "resources": ["secrets"], "verbs": ["list"]}
MISSING_RULE = 'lacks the rule {"apiGroups": [""], "resources": ["secrets"], "verbs": ["list"]}'
PLACES = ["controller manager", "spawned actor", "task"]


@custom_resource("cert-manager.io/v1")
@attrs.frozen
class Certificate:
    spec: dict[str, str]


@custom_resource("example.com/v1", namespaced=False)
@attrs.frozen
class Warehouse:
    spec: dict[str, str]


@asynccontextmanager
async def running_in(place, controller, **options):
    """Yield a cluster with the CRD of Shelf, in which the controller runs at one of PLACES."""
    managed = [controller] if place == "controller manager" else []
    async with (
        Cluster(
            1, 0, listen=None, dns=False, controllers=[*only(), *managed], **options
        ) as cluster,
        anyio.create_task_group() as tasks,
    ):
        await cluster.apply(crd_of(Shelf))
        if place == "spawned actor":
            cluster.spawn("mine", lambda actor, client: controller.run(client))
        if place == "task":
            tasks.start_soon(controller.run, cluster.client)
        yield cluster
        tasks.cancel_scope.cancel()


async def count_secrets(obj, context):
    return Result(status={"items": len(await context.client.items("secrets", context.namespace))})


def verbs_by_resource(manifests, scope):
    """Return the verbs of the role in a namespace, or of the ClusterRole for None."""
    (role,) = (
        each for each in manifests if "rules" in each and each["metadata"].get("namespace") == scope
    )
    verbs = {}
    for rule in role["rules"]:
        name = ".".join(filter(None, (*rule["resources"], *rule["apiGroups"])))
        verbs.setdefault(name, set()).update(rule["verbs"])
    return verbs


@pytest.mark.parametrize("place", PLACES)
async def test_a_request_outside_the_role_fails_and_names_the_missing_rule(caplog, place):
    controller = attrs.evolve(SHELVES, reconcile=count_secrets)
    async with running_in(place, controller) as cluster:
        await cluster.apply(shelf())
        with pytest.raises(TimeoutError) as timeout:
            await cluster.wait_for(Shelf, "s", lambda found: found.status, timeout_s=5)
        assert MISSING_RULE in str(timeout.value)
        (problem,) = controller.health().problems
        assert problem.startswith("controller shelves cannot reconcile default/s")
        assert problem.endswith(MISSING_RULE)
        assert caplog.messages.count(problem) == 1
        await cluster.delete(Shelf, "s")
        await anyio.sleep(1)
        assert controller.health().ok


@pytest.mark.parametrize("place", PLACES)
async def test_added_rules_hold_and_api_faults_reach_the_controller(place):
    controller = attrs.evolve(SHELVES, reconcile=count_secrets, rules=[LIST_SECRETS])
    async with running_in(place, controller) as cluster:
        cluster.faults.inject(
            FaultRule("status", user_agents=["shelves"], verbs=["patch"], times=2)
        )
        await cluster.apply(shelf())
        await cluster.wait_for(Shelf, "s", lambda found: found.status.items == 0)
        assert len(cluster.faults.hits) == 2
        assert not await cluster.items("rolebindings", "default")


async def test_a_denial_that_the_reconcile_function_catches_is_still_logged(caplog):
    async def ignore_errors(obj, context):
        with suppress(StatusError):
            await count_secrets(obj, context)
        return Result(status={"items": 0})

    async with running_in("task", attrs.evolve(SHELVES, reconcile=ignore_errors)) as cluster:
        await cluster.apply(shelf())
        await cluster.wait_for(Shelf, "s", lambda found: found.status)
    assert caplog.text.count(MISSING_RULE) == 1


async def test_a_controller_cannot_grant_its_children_more_than_its_own_role():
    role = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": {"name": "a"}}
    result = Result(children=[{**role, "rules": [LIST_SECRETS]}])
    controller = CustomController("shelves", Shelf, lambda *_: result, owns=["roles"])
    async with running_in("task", controller) as cluster:
        await cluster.apply(shelf())
        await anyio.sleep(3)
        (problem,) = controller.health().problems
        assert "attempting to grant RBAC permissions" in problem
    async with running_in("task", attrs.evolve(controller, rules=[LIST_SECRETS])) as cluster:
        await cluster.apply(shelf())
        await cluster.wait_for("role/a", "create")


async def test_the_role_of_a_namespaced_controller_holds_only_in_its_namespace():
    codes = {}

    async def list_secrets(obj, context):
        for namespace in ("shop", "default"):
            path = f"/api/v1/namespaces/{namespace}/secrets"
            codes[namespace] = (await context.client.raw(ApiRequest("GET", path))).status
        return Result(children=[config_map("a")])

    controller = attrs.evolve(
        SHELVES, reconcile=list_secrets, namespace="shop", rules=[LIST_SECRETS]
    )
    plugins = ["OwnerReferencesPermissionEnforcement"]
    async with running_in("controller manager", controller, admission_plugins=plugins) as cluster:
        await anyio.sleep(3)  # The namespace need not exist when the controller starts.
        await cluster.apply("{apiVersion: v1, kind: Namespace, metadata: {name: shop}}")
        await cluster.apply(shelf(), namespace="shop")
        await cluster.wait_for("configmap/shop/a", "create")
    assert codes == {"shop": 200, "default": 403}


async def test_a_custom_kind_without_its_group_runs_but_has_no_manifests():
    controller = CustomController("shelves", "shelves", lambda *_: Result(status={"items": 1}))
    async with running_in("task", controller) as cluster:
        await cluster.apply(shelf())
        await cluster.wait_for(Shelf, "s", lambda found: found.status)
    with pytest.raises(ValueError, match=r"'shelves': write PLURAL\.GROUP"):
        controller.manifests()


def test_a_node_cannot_send_rules_of_its_own():
    request = ApiRequest("GET", "/api/v1/secrets", user="system:node:a")
    assert _is_of_node(request, "a")
    assert not _is_of_node(attrs.evolve(request, grants=(("", "{}"),)), "a")


def test_the_role_covers_the_reconciled_owned_and_watched_kinds_in_any_spelling():
    watches = {"deploy": None, "issuers.v1.cert-manager.io": None, "Shelf": None}
    controller = attrs.evolve(SHELVES, owns=[V1ConfigMap], watches=watches)
    read = {"get", "list", "watch"}
    assert verbs_by_resource(controller.manifests("web"), None) == {
        "shelves.example.com": read | {"update", "patch"},
        "shelves/status.example.com": {"get", "update", "patch"},
        "shelves/finalizers.example.com": {"update"},
        "configmaps": read | {"create", "update", "patch", "delete"},
        "deployments.apps": read,
        "issuers.cert-manager.io": read,
        "events": {"create", "patch"},
    }
    assert set(verbs_by_resource(controller.manifests("web"), "web")) == {
        "leases.coordination.k8s.io"
    }


def test_a_built_in_kind_may_be_changed_only_for_a_finalizer():
    follower = CustomController("audit", "secrets", lambda *_: None)
    assert "patch" not in verbs_by_resource(follower.manifests(), None)["secrets"]
    finalizer = attrs.evolve(follower, finalize=lambda *_: None)
    assert "patch" in verbs_by_resource(finalizer.manifests(), None)["secrets"]


def test_a_namespaced_controller_gets_a_cluster_role_only_for_cluster_scoped_kinds():
    get_namespaces = {"apiGroups": [""], "resources": ["namespaces"], "verbs": ["get"]}
    rules = [LIST_SECRETS, get_namespaces]
    controller = attrs.evolve(SHELVES, namespace="shop", watches={"nodes": None}, rules=rules)
    assert set(verbs_by_resource(controller.manifests(), None)) == {"nodes", "namespaces"}
    assert {"secrets", "configmaps"} < set(verbs_by_resource(controller.manifests(), "shop"))
    # The children of a cluster-scoped owner may be in any namespace.
    of_cluster = attrs.evolve(controller, kind=Warehouse)
    assert "configmaps" in verbs_by_resource(of_cluster.manifests(), None)


def test_the_manifests_never_overwrite_the_crd_of_another_api_group():
    controller = attrs.evolve(SHELVES, owns=[Certificate], watches={Warehouse: None})
    definitions = [each for each in controller.manifests() if each["kind"].endswith("Definition")]
    assert definitions == [crd_of(Shelf), crd_of(Warehouse)]


@pytest.mark.parametrize(
    ("rule", "message"),
    [
        ({**LIST_SECRETS, "verbs": "get"}, r"verbs takes a list: write \['get'\]"),
        ({**LIST_SECRETS, "resourceName": ["a"]}, "did you mean 'resourceNames'"),
        ({"resources": ["secrets"], "verbs": ["get"]}, r"rules\[0\] needs apiGroups"),
        ({**LIST_SECRETS, "nonResourceURLs": ["/metrics"]}, "or only nonResourceURLs"),
    ],
)
def test_a_custom_controller_rejects_a_malformed_rbac_rule(rule, message):
    with pytest.raises((TypeError, ValueError), match=message):
        attrs.evolve(SHELVES, rules=[rule])
