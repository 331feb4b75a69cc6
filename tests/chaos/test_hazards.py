"""The verdict warns of what a real cluster would do, and its load follows the traffic policy."""

import anyio
import pytest

from kube_actors import chaos, faults
from kube_actors.api.storage import DISK_PROVISIONER, LOCAL_PROVISIONER, PROVISIONED_BY
from kube_actors.chaos.record.traffic import NO_LOCAL_POD, NOT_LISTENING
from kube_actors.chaos.report.hazards import _attachment
from kube_actors.chaos.run.dialer import Backend
from kube_actors.chaos.run.node_balancer import NodeBalancer
from kube_actors.chaos.run.storage import volume_kind
from tests.chaos.test_verdict import PROBE, SLEEP, SLOW, app, plan_of

CLASS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "gp3"},
    "provisioner": "ebs.csi.aws.com",
}
LOCAL = {"type": "LoadBalancer", "externalTrafficPolicy": "Local"}
APART = {"topologyKey": "kubernetes.io/hostname"}


def exposed(manifests, **spec):
    manifests[1]["spec"] |= spec
    return manifests


def moving(name, **pod):
    """Return a pod's fields with which a rollout takes it to another node."""
    term = APART | {"labelSelector": {"matchLabels": {"app": name}}}
    rule = {"requiredDuringSchedulingIgnoredDuringExecution": [term]}
    return {"affinity": {"podAntiAffinity": rule}, **pod}


def with_disk(name, **spec):
    claim = {"storageClassName": "gp3", "accessModes": ["ReadWriteOnce"]}
    claim["resources"] = {"requests": {"storage": "1Gi"}}
    pod = moving(name, volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": name}}])
    container = {"volumeMounts": [{"name": "v", "mountPath": "/data"}]}
    header = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}}
    return [*app(name, container=container, pod=pod, **spec), header | {"spec": claim}]


def nightly(name, container):
    pod = {"restartPolicy": "Never", "containers": [{"name": "main", "image": name, **container}]}
    spec = {"schedule": "0 3 * * *", "jobTemplate": {"spec": {"template": {"spec": pod}}}}
    return {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": spec}


def warnings_of(result):
    rows = (row.weakness for row in chaos.worst_rows([result]))
    return {row.subject.split("/")[2]: row.cause for row in rows if row.kind == "warning"}


@pytest.mark.parametrize("provisioner", [LOCAL_PROVISIONER, DISK_PROVISIONER])
def test_a_claim_of_the_default_storage_class_is_treated_as_a_network_disk(provisioner):
    spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": "standard"}
    spec["claimRef"] = {"namespace": "default", "name": "data"}
    volume = {"metadata": {"annotations": {PROVISIONED_BY: provisioner}}, "spec": spec}
    assert "network disk" in _attachment("data", "default", {"persistentvolumes": [volume]})


@pytest.mark.system
def test_a_rollout_warns_about_each_misconfigured_workload_and_about_no_correct_workload():
    live = {"livenessProbe": {"httpGet": {"port": 80, "path": "/"}, "periodSeconds": 1}}
    ready = {"readinessProbe": {"httpGet": {"port": 80, "path": "/ready"}, "periodSeconds": 1}}
    lingers = {"lifecycle": {"preStop": {"sleep": {"seconds": 15}}}}
    manifests = [
        CLASS,
        *with_disk("rolling"),
        *with_disk("recreated", strategy={"type": "Recreate"}),
        nightly("secret", {"envFrom": [{"secretRef": {"name": "key"}}]}),
        *app("live", container=live | ready, annotations=SLOW),
        *exposed(app("local", container=SLEEP, pod=moving("local")), **LOCAL),
        *exposed(app("lingering", container=lingers, pod=moving("lingering")), **LOCAL),
        *exposed(app("port"), **LOCAL | {"type": "NodePort"}),
        *exposed(
            app("unready", container=PROBE | SLEEP, annotations=SLOW), publishNotReadyAddresses=True
        ),
    ]
    targets = ",".join(
        f"deployment/default/{name}" for name in ("r*", "local", "lingering", "unready")
    )
    result = chaos.run_once(plan_of(manifests, faults.RolloutRestart(targets)), 0)
    failures = [(each.invariant, each.object) for each in result.violations]
    assert failures == [
        ("recovery", "deployment/default/rolling"),
        ("start", "cronjob/default/secret"),
    ]
    expected = {
        "rolling": "claim rolling attaches to one node at a time",
        "secret": 'secret "key" not found',
        "live": "the liveness probe of main can restart the container after 2 s",
        "local": "externalTrafficPolicy: Local, the load balancer",
        "port": "nodes without a pod of this Service drop requests",
        "unready": "publishNotReadyAddresses",
    }
    found = warnings_of(result)
    assert {name: expected.get(name, "?") in found[name] for name in found} == dict.fromkeys(
        expected, True
    )
    assert list(result.record.unfinished) == ["deployment/default/rolling"]
    traffic = {name.split("/")[2]: each for name, each in result.traffic.items()}
    assert traffic["local"].reasons[NO_LOCAL_POD] > 50
    assert 9 <= traffic["local"].outage_s + 3 <= 11
    assert traffic["lingering"].failed == 0
    assert traffic["unready"].reasons[NOT_LISTENING] > 30


def test_a_connection_refused_by_a_simulated_container_gets_a_warning():
    async def web(container):
        while True:
            for url in ("http://cache", "http://localhost:9000", "http://localhost:1"):
                with anyio.move_on_after(1), pytest.raises(OSError):
                    await container.http.get(url)
            await anyio.sleep(5)

    manifests = [app("web")[0], *app("cache")]
    proxy = {"name": "proxy", "image": "proxy", "ports": [{"containerPort": 9000}]}
    manifests[0]["spec"]["template"]["spec"]["containers"].append(proxy)
    plan = plan_of(manifests, faults.PodKill("pod[app=cache]"), cluster={"images": {"web": web}})
    hazards = chaos.run_once(plan, 0).hazards
    assert sorted((subject, cause.split(" were")[0]) for subject, cause, _ in hazards) == [
        ("deployment/default/web", "its connections to port 80 of cache"),
        ("deployment/default/web", "its connections to port 9000 of proxy"),
    ]


def test_the_load_balancer_drops_a_dead_node_once_its_health_checks_have_failed():
    pods = [Backend(name, name, f"node/{name}", "", 80, "", "", "") for name in "ab"]
    balancer = NodeBalancer(pods, lambda node: node == "node/a")
    assert [len(balancer.backends(now_s)) for now_s in (100, 109, 110)] == [2, 2, 1]


@pytest.mark.parametrize(
    ("provisioner", "parameters", "kind"),
    [
        ("pd.csi.storage.gke.io", {}, "zonal"),
        ("pd.csi.storage.gke.io", {"replication-type": "regional-pd"}, "network"),
        ("driver.longhorn.io", {}, "network"),
        ("efs.csi.aws.com", {}, "shared"),
        ("rancher.io/local-path", {}, "local"),
    ],
)
def test_the_provisioner_of_a_storage_class_determines_the_kind_of_simulated_volume(
    provisioner, parameters, kind
):
    assert volume_kind({"provisioner": provisioner, "parameters": parameters}) == kind


def test_a_service_whose_target_port_matches_no_container_port_is_not_tested():
    other = [{"port": 80, "targetPort": 8000}]
    probe = {"livenessProbe": {"tcpSocket": {"port": 8000}}}
    manifests = [
        *exposed(app("wrong"), ports=other),
        *exposed(app("probed", container=probe), ports=other),
        *exposed(app("silent", container={"ports": []}), ports=other),
        *exposed(app("undeclared", container={"ports": [], **probe})),
        *exposed(app("headless"), ports=other, clusterIP="None"),
        *app("right"),
    ]
    result = chaos.run_once(plan_of(manifests, faults.PodKill("pod[app=right]")), 0)
    assert sorted(each.subject for each in result.verdict.untested) == [
        "service/default/undeclared",
        "service/default/wrong",
    ]
