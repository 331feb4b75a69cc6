"""A user's controller over HTTP, with only its own manifests: on kube-apiserver and in a search."""

import json
import subprocess
import sys

import anyio
import attrs
import pytest

from kube_actors import Cluster, connect
from kube_actors.actor import Blob
from kube_actors.client import ApiRequest
from kube_actors.operators import OperatorBroken
from kube_actors.plugins import Result
from tests.client.real_apiserver import real_apiserver
from tests.examples.manual import read_blocks
from tests.plugins.test_controller_roles import count_secrets
from tests.plugins.test_controllers import SHELVES, Shelf, config_map, shelf

pytestmark = pytest.mark.system
OPENSHIFT = "--enable-admission-plugins=OwnerReferencesPermissionEnforcement"


# One server per test: OwnerReferencesPermissionEnforcement takes 30 s to learn of a later CRD.
@pytest.fixture
def administrator(tmp_path_factory):
    with real_apiserver(tmp_path_factory.mktemp("apiserver"), OPENSHIFT) as kubeconfig:
        yield kubeconfig


def namespace_named(name):
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}


async def kubeconfig_of_account(client, administrator, namespace, name):
    """Write a kubeconfig with a service account's token and namespace, as its pod would have."""
    path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{name}/token"
    response = await client.raw(ApiRequest("POST", path, body=Blob(b"{}")))
    config = json.loads(administrator.read_text())
    config["users"][0]["user"] = {"token": json.loads(response.body)["status"]["token"]}
    config["contexts"][0]["context"]["namespace"] = namespace
    written = administrator.with_name(name)
    written.write_text(json.dumps(config))
    return written


def test_the_tutorials_controller_runs_on_kube_apiserver(administrator, tmp_path, monkeypatch):
    for block in read_blocks():
        if block.page == "write-a-controller.md" and block.file:
            (tmp_path / block.file).write_text(block.text)
    subprocess.run([sys.executable, "write_manifests.py"], cwd=tmp_path, check=True)
    site = {"apiVersion": "example.com/v1", "kind": "Website", "metadata": {"name": "shop"}}

    async def main():
        async with connect(administrator) as client:
            await client.apply([namespace_named("web"), tmp_path / "websites.yaml"])
            await client.apply({**site, "spec": {"image": "nginx"}})
            account = await kubeconfig_of_account(client, administrator, "web", "websites")
            monkeypatch.setenv("KUBECONFIG", str(account))
            command = [sys.executable, "main.py"]
            async with await anyio.open_process(command, cwd=tmp_path) as controller:
                try:
                    await client.wait_for("deployment/shop", "create", timeout_s=120)
                    ready = {"status": {"replicas": 2, "readyReplicas": 2}}
                    await client.patch("deployments", "shop", ready, subresource="status")
                    await client.wait_for("website/shop", "jsonpath={.status.readyReplicas}=2")
                    await client.wait_for("lease/web/websites", "jsonpath={.spec.holderIdentity}")
                    controller.terminate()
                    with anyio.fail_after(30):
                        assert await controller.wait() == 0
                    lease = await client.get("leases", "websites", "web")
                    assert not lease["spec"].get("holderIdentity")
                finally:
                    if controller.returncode is None:
                        controller.kill()
                log = b"".join([chunk async for chunk in controller.stderr])
                assert b"lacks the rule" not in log

    anyio.run(main)


def test_a_namespaced_role_suffices_for_every_write_on_kube_apiserver(administrator, caplog):
    async def finalize(obj, context):
        context.event("Finalized", "the shelf is gone")
        await context.client.items("secrets", "default")

    controller = attrs.evolve(SHELVES, namespace="stock", finalize=finalize)

    async def main():
        async with connect(administrator) as client:
            await client.apply([namespace_named("stock"), controller.manifests("stock")])
            account = await kubeconfig_of_account(client, administrator, "stock", "shelves")
            client.namespace = "stock"
            async with connect(account) as own, anyio.create_task_group() as tasks:
                tasks.start_soon(controller.run, own)
                await client.apply(shelf("a", "b"))
                await client.wait_for(
                    Shelf, "s", lambda found: found.status.items == 2, timeout_s=120
                )
                await client.apply(shelf("b"))
                await client.wait_for("configmap/a", "delete")
                assert controller.health().ok
                assert "lacks the rule" not in caplog.text

                # Only the request of `finalize` is outside the role.
                await client.delete(Shelf, "s")
                with anyio.fail_after(60):
                    while controller.health().ok:  # noqa: ASYNC110 - health has no event
                        await anyio.sleep(0.05)
                (problem,) = controller.health().problems
                rule = json.loads(problem.partition("lacks the rule ")[2])
                mended = attrs.evolve(controller, namespace=None, rules=[rule])
                await client.apply(mended.manifests("stock"))
                await client.wait_for(Shelf, "s", "delete")
                await client.wait_for("events", "create")
                tasks.cancel_scope.cancel()

    anyio.run(main)


def test_the_search_finds_a_controller_that_repeats_a_side_effect(kube_actors_test):
    def controller_with_receipt(metadata):
        async def write_receipt(obj, context):
            if obj.status is None:
                receipt = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}
                await context.client.apply(receipt)
            return Result(status={"items": 1})

        return attrs.evolve(SHELVES, reconcile=write_receipt, namespace="default")

    options = {"steps": shelf(), "faults": "api-lose-answer", "without": "no-leak"}
    options |= {"seeds": 0, "explore": True, "schedules": 1}
    with pytest.raises(OperatorBroken) as broken:
        kube_actors_test(controller_with_receipt({"generateName": "receipt-"}), **options)
    assert {finding.invariant for finding in broken.value.verdict.findings} == {"final-state"}
    assert kube_actors_test(controller_with_receipt({"name": "receipt"}), **options).passed


def test_the_search_runs_a_controller_under_its_role(kube_actors_test):
    with pytest.raises(OperatorBroken, match=r"`list secrets.*` is forbidden to the operator"):
        kube_actors_test(attrs.evolve(SHELVES, reconcile=count_secrets), steps=shelf())


def test_the_search_fails_if_a_watches_function_fails(kube_actors_test):
    def shelves_of(obj):
        return [("default", "s")] if obj["metadata"]["name"] == "settings" else []

    controller = attrs.evolve(SHELVES, watches={"configmaps": shelves_of})
    with pytest.raises(OperatorBroken, match="watches function for configmaps"):
        kube_actors_test(controller, steps=[config_map("settings"), shelf()], seeds=1)


@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_a_cancel_scope_around_connect_lets_the_controller_release_its_lease(backend):
    async def main():
        async with Cluster(masters=1, nodes=0) as cluster, anyio.create_task_group() as tasks:

            async def cancel_the_leader():
                await cluster.wait_for("configmap/a", "create")
                scope.cancel()

            await cluster.apply([SHELVES.manifests(), shelf("a")])
            with anyio.CancelScope() as scope:
                tasks.start_soon(cancel_the_leader)
                async with connect(cluster.kubeconfig) as client:
                    await SHELVES.run(client)
            assert not (await cluster.get("leases", "shelves"))["spec"].get("holderIdentity")

    anyio.run(main, backend=backend)


@pytest.mark.parametrize(
    "result",
    [Result(status={"items": 1, "tpyo": 1}), Result(children=config_map("a") | {"tpyo": 1})],
)
def test_the_search_names_a_field_that_the_server_does_not_know(kube_actors_test, result):
    controller = attrs.evolve(SHELVES, reconcile=lambda obj, context: result)
    with pytest.raises(OperatorBroken, match="tpyo"):
        kube_actors_test(controller, steps=shelf(), seeds=1)
