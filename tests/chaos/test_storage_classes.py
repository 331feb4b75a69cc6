"""A claim binds, whichever StorageClass of a cloud it asks for."""

import anyio
import pytest

from kube_actors import Cluster, chaos, faults
from kube_actors.api.storage import DISK_PROVISIONER, SIMULATED_VOLUMES
from kube_actors.chaos.run.storage import Storage, undefined_classes
from tests.chaos.test_verdict import CLAIM, app

MOUNT = {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
DEFAULT = {"storageclass.kubernetes.io/is-default-class": "true"}


def storage_class(name, provisioner="ebs.csi.aws.com", annotations=None):
    metadata = {"name": name, "annotations": annotations or {}}
    head = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": metadata}
    return head | {"provisioner": provisioner, "parameters": {"type": "fast"}}


def database(**spec):
    claim = CLAIM | {"spec": CLAIM["spec"] | spec}
    return app("db", 1, "StatefulSet", MOUNT, volumeClaimTemplates=[claim])


def test_a_storage_class_that_the_manifests_use_but_do_not_define_is_created():
    objects = [
        *(
            obj
            for name in ("gp3", "fast", "own", "manual", "")
            for obj in database(storageClassName=name)
        ),
        *database(storageClassName="files", accessModes=["ReadWriteMany"]),
        storage_class("own"),
        {"kind": "PersistentVolume", "spec": {"storageClassName": "manual"}},
    ]
    made = (each["metadata"] for each in undefined_classes(objects))
    kinds = {each["name"]: each["annotations"][SIMULATED_VOLUMES] for each in made}
    assert kinds == {"gp3": "zonal", "fast": "network", "files": "shared"}


@pytest.mark.parametrize(
    ("manifests", "warning"),
    [
        (database(storageClassName="gp2"), "do not define the StorageClass gp2"),
        ([*database(), storage_class("standard")], "StorageClass standard gets simulated zonal"),
    ],
)
def test_simulated_pods_start_on_a_substitute_storage_class_with_a_warning(manifests, warning):
    plan = chaos.Plan(manifests, masters=1, nodes=1, schedule=faults.Schedule(), recover_s=60)
    result = chaos.run_once(plan, 0)
    assert result.violation is None
    assert any(warning in text for text in result.warnings)


@pytest.mark.anyio
async def test_a_cloud_storage_class_is_given_disk_backed_volumes_and_remains_the_default_class():
    classes = [
        storage_class("zonal", annotations=DEFAULT),
        storage_class("annotated", "example.com/a", {SIMULATED_VOLUMES: "local"}),
        storage_class("maybe-a-pod", "example.com/b"),
    ]
    storage = Storage(classes, "real")
    storage.provisioner = "kube-actors.io/disk"
    async with Cluster(1, 0, admission=storage.admission()) as cluster:
        client = cluster.client

        async def with_disks():
            found = await client.items("storageclasses")
            return [c["metadata"]["name"] for c in found if c["provisioner"] == DISK_PROVISIONER]

        async with anyio.create_task_group() as tasks:
            await storage.prepare(client)
            storage.provision(client, tasks)
            claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", **CLAIM}
            claim, *_ = await client.apply([claim, *classes])
            assert await with_disks() == ["annotated", "zonal"]
        assert await with_disks() == ["annotated", "maybe-a-pod", "zonal"]
    assert claim["spec"]["storageClassName"] == "zonal"
    assert [note.kind for note in storage.notes] == ["disk"] * 3
