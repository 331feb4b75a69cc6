"""Every method takes every form of a kind and of a manifest, and answers a class with instances."""

from datetime import UTC, datetime
from types import MappingProxyType

import attrs
import pydantic
import pytest
import yaml
from kubernetes import client as official
from kubernetes_asyncio import client as official_asyncio

from kube_actors import Cluster, StatusError, connect
from kube_actors.api import BUILTIN
from kube_actors.api.resource_classes import resource_name, to_object
from kube_actors.client.kubeconfig import BadKubeconfig
from kube_actors.plugins import CustomController, ObjectMeta, Result, crd_of, custom_resource
from tests.support.core_api import Widget

pytestmark = pytest.mark.anyio
PACKAGES = pytest.mark.parametrize("models", [official, official_asyncio], ids=["sync", "asyncio"])


@attrs.frozen
class TenantSpec:
    replicas: int = 1


@custom_resource("example.com/v1")
@attrs.frozen
class Tenant:
    metadata: ObjectMeta
    spec: TenantSpec = TenantSpec()


def pod(name, namespace="default"):
    spec = {"containers": [{"name": "c", "image": "nginx"}]}
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def namespace(name):
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}


@pytest.fixture
async def cluster():
    async with Cluster(1, 1, runtime="simulated", listen=None) as running:
        await running.apply([namespace("shop"), crd_of(Tenant), crd_of(Widget)])
        yield running


def forms(value, directory):
    """Return one ConfigMap in every form of a manifest."""
    data = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}}
    data["data"] = {"snake_key": value}
    (path := directory / f"{value}.yaml").write_text(yaml.dump(data))
    models = [
        each.V1ConfigMap(metadata=each.V1ObjectMeta(name="a"), data=data["data"])
        for each in (official, official_asyncio)
    ]
    mixed = data | {"metadata": official.V1ObjectMeta(name="a")}
    return [data, MappingProxyType(data), mixed, yaml.dump(data), path, str(path), *models]


@pytest.mark.parametrize("form", range(8))
async def test_every_write_takes_every_form_of_a_manifest(cluster, form, tmp_path):
    async def apply(manifest, **options):
        return (await cluster.apply(manifest, **options))[0]

    for write in (cluster.create, cluster.update, apply):
        manifest = forms(write.__name__, tmp_path)[form]
        written = await write(manifest, namespace="shop")
        assert type(written) is (type(manifest) if hasattr(manifest, "openapi_types") else dict)
        stored = await cluster.get("configmaps", "a", "shop")
        assert to_object(written)["data"] == stored["data"] == {"snake_key": write.__name__}
        assert (await cluster.kind_of(manifest)).plural == "configmaps"
    for how in ("merge", "strategic", "apply"):
        options = {"type": how, "manager": "m", "force": how == "apply"}
        patched = await cluster.patch("cm", "a", forms(how, tmp_path)[form], "shop", **options)
        assert patched["data"] == {"snake_key": how}


@pytest.mark.parametrize("form", [0, 1, 2, 3, 6, 7])
async def test_a_child_takes_every_form_of_a_manifest_but_a_path(form, tmp_path):
    child = forms("child", tmp_path)[form]
    children = child if isinstance(child, str) else [child]
    tenants = CustomController(
        "tenants", Tenant, lambda *_: Result(children=children), owns=[official.V1ConfigMap]
    )
    async with Cluster(1, 0, listen=None, controllers=[tenants]) as cluster:
        await cluster.apply([crd_of(Tenant), Tenant(ObjectMeta(name="t"))])
        found = await cluster.wait_for(official.V1ConfigMap, "a", "create")
    assert (found.data, found.metadata.owner_references[0].name) == ({"snake_key": "child"}, "t")


async def test_a_manifest_that_is_not_one_object_is_rejected(cluster):
    class Other(pydantic.BaseModel):
        kind: str = "ConfigMap"

    with pytest.raises(ValueError, match="has 2 objects: pass one, or use apply"):
        await cluster.create(yaml.dump_all([pod("a"), pod("b")]))
    with pytest.raises(TypeError, match=r"a manifest must be .*, not Other\("):
        await cluster.apply(Other())
    with pytest.raises(TypeError, match="V1PodSpec is not a served kind"):
        await cluster.items(official.V1PodSpec)
    assert await cluster.items("pods") == []


@PACKAGES
def test_the_name_of_a_model_class_gives_its_group_and_version(models):
    class Mine(models.V1Deployment):
        pass

    classes = (models.CoreV1Event, models.EventsV1Event, models.V2HorizontalPodAutoscaler, Mine)
    assert [resource_name(each) for each in classes] == [
        *("events", "events.v1.events.k8s.io"),
        *("horizontalpodautoscalers.v2.autoscaling", "deployments.v1.apps"),
    ]
    claim = resource_name(models.ResourceV1ResourceClaim)
    assert claim == "resourceclaims.v1.resource.k8s.io"


@PACKAGES
async def test_a_model_that_was_read_is_written_back_unchanged(cluster, models):
    probe = {"exec": {"command": ["true"]}}  # The models rename `exec`, and `from`.
    web = pod("web")
    web["spec"]["containers"][0] |= {"livenessProbe": probe, "resources": {"limits": {"cpu": "1"}}}
    await cluster.apply(web)
    stored = await cluster.wait_for("pods", "web", "Ready")
    read = await cluster.get(models.V1Pod, "web")
    assert to_object(read) == to_object(stored)
    assert await cluster.update(read) == await cluster.update_status(read) == read

    now = datetime(2030, 1, 1, tzinfo=UTC)
    metadata = models.V1ObjectMeta(name="a")
    lease = models.V1Lease(metadata=metadata, spec=models.V1LeaseSpec(renew_time=now))
    assert (await cluster.create(lease)).spec.renew_time == now
    secret = await cluster.create(models.V1Secret(metadata=metadata, data={"a": b"aGk="}))
    assert secret.data == {"a": "aGk="}


async def test_every_method_takes_a_class_and_returns_its_instances(cluster):
    [tenant] = await cluster.apply(Tenant(ObjectMeta(name="a")), namespace="shop")
    assert tenant == await cluster.get(Tenant, "a", "shop")
    assert await cluster.items(Tenant, "shop") == await cluster.list(Tenant) == [tenant]
    patched = await cluster.patch(Tenant, "a", {"spec": {"replicas": 2}}, "shop")
    scaled = await cluster.scale(Tenant, "a", 3, "shop")
    assert (patched.spec, scaled.spec) == (TenantSpec(2), TenantSpec(3))
    assert (await cluster.get(Tenant, "a", "shop", subresource="scale"))["spec"] == {"replicas": 3}
    await cluster.delete(Tenant, "a", "shop")
    assert await cluster.wait_for(Tenant, "a", "delete", "shop") is None
    with pytest.raises(StatusError, match="widgets have no scale subresource: use patch"):
        await cluster.scale(Widget, "a", 3)


async def test_every_check_takes_a_kind_a_name_and_a_namespace(cluster):
    async def always(*args, **options):
        async with cluster.always(*args, **options):
            pass

    await cluster.apply(pod("web", "shop"))
    await cluster.create(Tenant(ObjectMeta(name="a")), namespace="shop")
    for check in (cluster.wait_for, cluster.eventually, always):
        for kind in ("pods", "v1/Pod", BUILTIN.find("pods"), official.V1Pod):
            await check(kind, "web", "Ready", "shop")
            await check(kind, "web", condition="Ready", namespace="shop")
            await check(kind, "Ready", namespace="shop")
        await check("pod/web", condition="Ready", namespace="shop")
        await check(Tenant, "a", lambda tenant: tenant.spec.replicas == 1, "shop")
        await check(Tenant, lambda tenant: tenant.spec.replicas == 1, namespace="shop")
        with pytest.raises(ValueError, match="say what to wait for after the name 'a'"):
            await check(Tenant, "a")
        with pytest.raises(TypeError, match="write a kind, a name and a condition"):
            await check("pod/web", "ready", "delete")


async def test_a_call_with_the_namespace_first_changes_no_pod(cluster):
    await cluster.apply([namespace("web"), pod("web", "shop"), pod("shop", "web")])
    with pytest.raises(TypeError, match=r"write evict\(name, namespace=…"):
        await cluster.evict("shop", "web")
    with pytest.raises(TypeError, match=r"write bind\(name, node, namespace=…"):
        await cluster.bind("shop", "web", "node-1")
    with pytest.raises(ValueError, match=r"write proxy\(target, path, namespace=…"):
        await cluster.proxy("shop", "pod/web").__aenter__()
    for arguments in (("shop", "web", "nginx"), ("shop", "web", "nginx", ["sh"])):
        with pytest.raises(TypeError, match=r"run_pod\(name, image, command, namespace=…"):
            cluster.run_pod(*arguments)
    with pytest.raises(TypeError, match=r"order of the arguments is scale\(kind, name, replicas, "):
        await cluster.scale("deploy", "web", "shop", 3)
    with pytest.raises(ValueError, match="give only one"):
        await cluster.evict("pod/shop/web", namespace="web")
    await cluster.evict("web", namespace="shop")
    await cluster.wait_for("pods", "web", "delete", "shop", timeout_s=60)
    assert [each["metadata"]["name"] for each in await cluster.items("pods")] == ["shop"]


@pytest.mark.real_time
async def test_connect_takes_a_dict_and_then_reads_no_file(tmp_path, monkeypatch):
    async with Cluster(1, 0) as cluster:
        async with connect(cluster.kubeconfig) as client:
            assert await client.get("ns", "default") == await cluster.get("ns", "default")
        monkeypatch.setenv("KUBECONFIG", str(cluster.write_kubeconfig(tmp_path / "config")))
        for config, problem in (({}, "is empty"), ({"clusters": 1}, "clusters must be a list")):
            with pytest.raises(BadKubeconfig, match=f"the kubeconfig.*{problem}"):
                await connect(config).__aenter__()
