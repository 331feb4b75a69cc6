"""An upgrade or a rollback must not leave the data of a claim behind."""

import json

import pytest
from attrs import evolve

from kube_actors import faults
from kube_actors.chaos.judge.upgrades import judge_old_pods
from kube_actors.chaos.plan import READY, TERMINATING, Application, PodState, Version, Workload
from kube_actors.chaos.record import NO_ENDPOINT, Failure, Hit, Injection, Traffic
from tests.chaos.judge.records import PLAN, WEB, outcome, record
from tests.chaos.test_verdict import PROBE, SLEEP, app, chaos_run

CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
MOUNT = {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
UPGRADE = (Injection(Hit(1, 9, faults.Upgrade(), ())),)


def store(template="data", replicas=1):
    mount = {"volumeMounts": [{"name": template, "mountPath": "/data"}]}
    claims = [{"metadata": {"name": template}, "spec": CLAIM}]
    container = mount | PROBE | SLEEP
    return app("db", replicas, "StatefulSet", container, volumeClaimTemplates=claims)


def site(claim, mount=MOUNT):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
    objects = app("web", container=mount, pod={"volumes": volumes}, strategy={"type": "Recreate"})
    header = {"apiVersion": "v1", "kind": "PersistentVolumeClaim"}
    return [*objects, header | {"metadata": {"name": claim}, "spec": CLAIM}]


@pytest.mark.parametrize(
    ("old", "new", "lost"),
    [
        (site("precious"), site("other"), ["persistentvolumeclaim/default/precious"]),
        (site("precious"), site("precious", {}), ["persistentvolumeclaim/default/precious"]),
        (site("precious"), site("precious"), []),
        (store(replicas=1), store(replicas=2), []),
    ],
    ids=["renamed", "unmounted", "kept", "scaled"],
)
def test_a_claim_that_an_upgrade_leaves_without_a_pod_is_named(old, new, lost, tmp_path):
    for name, objects in (("old.yaml", old), ("new.yaml", new)):
        (tmp_path / name).write_text("\n---\n".join(map(json.dumps, objects)))
    words = f"-f {tmp_path}/new.yaml --upgrade-from {tmp_path}/old.yaml --fault upgrade"
    done = chaos_run(f"{words} --jobs 1 --no-remedies --json")
    findings = json.loads(done.stdout)["findings"]
    assert [(each["property"], each["object"]) for each in findings] == [
        ("lost-claim", name) for name in lost
    ]
    assert done.exit_code == len(lost)


def pod(is_read_only=False):
    mount = {"name": "data", "mountPath": "/data", "readOnly": is_read_only}
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
    spec = {"containers": [{"name": "main", "volumeMounts": [mount]}], "volumes": [volume]}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "a", "namespace": "default", "uid": "1"},
        "spec": spec,
        "status": {},
    }


def claim(**metadata):
    metadata = {
        "name": "data",
        "namespace": "default",
        "creationTimestamp": "1970-01-01T00:00:00Z",
    } | metadata
    return [{"kind": "PersistentVolumeClaim", "metadata": metadata, "spec": {}}]


@pytest.mark.parametrize(
    ("before", "claims", "expected"),
    [
        (pod(), claim(), []),
        (pod(), [], ["lost-claim"]),
        (pod(), claim(deletionTimestamp="1970-01-01T00:00:30Z"), ["lost-claim"]),
        (pod(), claim(creationTimestamp="1970-01-01T00:00:30Z"), ["lost-claim"]),
        (pod(is_read_only=True), [], []),
    ],
    ids=["kept", "deleted", "being deleted", "created anew", "read-only"],
)
def test_a_claim_that_an_upgrade_deletes_is_a_finding(before, claims, expected):
    application = Application(workloads={"pod/default/a": Workload(before, [before])})
    objects = {"persistentvolumeclaims": claims, "pods": [before]}
    run = record(application=application, objects=objects, epoch_s=20, injections=UPGRADE)
    assert outcome(PLAN, run) == expected


@pytest.mark.parametrize(("lag_s", "expected"), [(3, []), (0, ["upgrade"])])
def test_a_deletion_that_is_seen_late_still_explains_the_outage_that_it_caused(lag_s, expected):
    """On a busy machine, the requests of a ``Recreate`` fail before the pod's deletion is seen."""
    old, name = PodState("pod/default/old", "node/a", READY), "deployment/default/web"
    failed = dict.fromkeys(range(10, 20), Failure(NO_ENDPOINT, 1))
    run = record(
        injections=UPGRADE,
        traffic={WEB: evolve(Traffic.of((name,), 60, 1, failed), lag_s=lag_s)},
        pods={name: [(0, (old,)), (12.5, (old._replace(state=TERMINATING),))]},
    )
    findings = judge_old_pods(evolve(PLAN, upgrade_from=Version([])), run)
    assert [each.invariant for each in findings] == expected
