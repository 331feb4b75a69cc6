"""``Cluster(kubernetes_version=…)``: what each version serves, and one data directory under all."""

import orjson
import pytest

from kube_actors import Cluster, InvalidConfig
from kube_actors.api import BUILTIN
from kube_actors.client import ApiRequest
from tests.apiserver.admission.test_trust_bundles import ROOT
from tests.cluster.few_controllers import DEPLOYMENTS, only
from tests.support.pod_certificates import request_spec

pytestmark = pytest.mark.anyio
OF_1_37 = {
    "ClusterTrustBundle",
    "DeviceTaintRule",
    "PodCertificateRequest",
    "StorageVersionMigration",
}
OF_1_36 = {"MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding"}
MISSING = {"1.34": OF_1_36 | OF_1_37, "1.35": OF_1_36 | OF_1_37, "1.36": OF_1_37, "1.37": set()}
TEMPLATE = """
  selector: {matchLabels: {a: b}}
  template:
    metadata: {labels: {a: b}}
    spec: {hostnameOverride: web, containers: [{name: c, image: a}]}
"""
DEPLOYMENT = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\nspec:" + TEMPLATE
SCALER = """{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web},
 spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, minReplicas: 0,
  maxReplicas: 2,
  metrics: [{type: External, external: {metric: {name: a}, target: {type: Value, value: 1}}}]}}"""


def cluster_of(version, **more):
    return Cluster(1, 1, runtime="simulated", listen=None, kubernetes_version=version, **more)


def certificate(kind, spec):
    head = {"apiVersion": "certificates.k8s.io/v1", "kind": kind}
    return head | {"metadata": {"name": "web"}, "spec": spec}


@pytest.mark.parametrize("version", MISSING)
async def test_a_cluster_serves_the_kinds_of_its_version_and_its_controllers_work(version):
    async with cluster_of(f"{version}.3") as cluster:
        client = cluster.client
        info = orjson.loads((await client.raw(ApiRequest("GET", "/version"))).body)
        (node,) = await client.items("nodes")
        assert info["gitVersion"] == f"v{version}.3"
        assert node["status"]["nodeInfo"]["kubeletVersion"] == f"v{version}.3-kube-actors"
        served = {kind.kind for kind in (await client.discover()).all()}
        assert {kind.kind for kind in BUILTIN.all()} - served == MISSING[version]
        await client.apply(DEPLOYMENT)
        await cluster.wait_for("deployment/web", "Available")
        await client.delete("deployments", "web", propagation="Foreground")
        await cluster.wait_for("deployment/web", "delete")
        assert await client.items("pods") == []
        await client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}})
        await client.delete("namespaces", "a")
        await cluster.wait_for("namespace/a", "delete")


def test_another_version_is_refused_by_name():
    with pytest.raises(
        InvalidConfig, match=r"kubernetes_version: Kubernetes 1\.33 is not supported"
    ):
        cluster_of("1.33")


@pytest.mark.real_time
async def test_a_data_directory_opens_under_each_version_and_loses_nothing(tmp_path):
    options = {"data_dir": tmp_path, "controllers": only(*DEPLOYMENTS)}
    only_new = [
        certificate("ClusterTrustBundle", {"trustBundle": ROOT}),
        certificate("PodCertificateRequest", request_spec()),
    ]
    async with cluster_of("1.37", **options) as cluster:
        stored = await cluster.client.apply([DEPLOYMENT, SCALER, *only_new])
        await cluster.wait_for("deployment/web", "Available")
    for version in MISSING:
        async with cluster_of(version, **options) as cluster:
            client = cluster.client
            for before in (obj for obj in stored if obj["kind"] not in MISSING[version]):
                labels = {"metadata": {"labels": {"version": version}}}
                after = await client.patch(before["kind"], "web", labels)
                assert (after["apiVersion"], after["spec"]) == (
                    before["apiVersion"],
                    before["spec"],
                )
            await cluster.wait_for("deployment/web", "Available")
            assert len(await client.items("replicasets")) == 1
            if version == "1.34":
                await cluster.wait_for("apiservice/v1.storagemigration.k8s.io", "delete")
