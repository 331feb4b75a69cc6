"""What users do to a cluster of two simulated nodes, whoever's controllers look after it.

A story is a file of steps in ``stories/``: objects to create, or a verb with what it is done to.
``containers`` need not be said, ``simulate`` are the annotations that script a pod, and a workload
selects its pods by the label ``a`` with its own name.
"""

from pathlib import Path
from typing import Any

import anyio
import yaml

from kube_actors import Cluster
from kube_actors.api import BUILTIN, Object

FOLDER = Path(__file__).parent
STORIES = sorted(path.stem for path in (FOLDER / "stories").glob("*.yaml"))
NAMESPACE = "t"
_SELECTING = ("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "PodDisruptionBudget")
_ACCESS = {"accessModes": ["ReadWriteOnce"]}
_USUAL: dict[str, Object] = {
    "PersistentVolume": {**_ACCESS, "capacity": {"storage": "2Gi"}, "hostPath": {"path": "/x"}},
    "PersistentVolumeClaim": {**_ACCESS, "resources": {"requests": {"storage": "1Gi"}}},
}


def _template(name: str, spec: Object) -> Object:
    spec = dict(spec)
    script = spec.pop("simulate", {}).items()
    notes = {f"simulate.kube-actors.dev/{key}": str(value) for key, value in script}
    containers = [{"name": "c", "image": "i:1", **spec.pop("container", {})}]
    metadata = {"labels": {"a": name}, "annotations": notes}
    return {"metadata": metadata, "spec": {"containers": containers, **spec}}


def _job(name: str, spec: Object) -> Object:
    template = _template(name, {"restartPolicy": "Never", **spec.pop("pod", {})})
    return {**spec, "template": template}


def whole(what: str, said: Object) -> Object:
    """Spell out an object: ``said`` is its spec, with its other members below ``top``."""
    word, name = what.split("/")
    kind, spec = BUILTIN.find(word), dict(said)
    obj: Object = {"apiVersion": kind.api_version, "kind": kind.kind, **spec.pop("top", {})}
    if kind.kind in _SELECTING:
        spec.setdefault("selector", {"matchLabels": {"a": name}})
    if kind.kind == "Pod":
        obj, spec = {**obj, **_template(name, spec)}, {}
    elif kind.kind == "Job":
        spec = _job(name, spec)
    elif kind.kind == "CronJob":
        spec["jobTemplate"] = {"spec": _job(name, {"pod": spec.pop("pod", {})})}
    elif kind.kind == "HorizontalPodAutoscaler":
        spec["scaleTargetRef"] = {"apiVersion": "apps/v1", "kind": "Deployment", "name": name}
    elif kind.group == "apps" or kind.kind == "ReplicationController":
        spec["template"] = _template(name, spec.pop("pod", {}))
    if spec := {**_USUAL.get(kind.kind, {}), **spec}:
        obj["spec"] = spec
    where = {"namespace": NAMESPACE} if kind.namespaced else {}
    return {**obj, "metadata": {**obj.get("metadata", {}), "name": name, **where}}


def _reference(owner: Object, blocks: bool) -> Object:
    named = {key: owner["metadata"][key] for key in ("name", "uid")}
    return {"apiVersion": "v1", "kind": owner["kind"], **named, "blockOwnerDeletion": blocks}


async def do(cluster: Cluster, step: str, said: Any) -> None:
    client, (verb, *what) = cluster.client, step.split()
    if verb == "wait":
        await anyio.sleep(said)
    elif verb == "kill":
        cluster.faults.kill(said)
    elif not what:
        await client.create(whole(verb, said))
    else:
        kind, name = what[0].split("/")
        if name.endswith("*"):
            found = await client.list(kind, NAMESPACE, label_selector=f"a={name[:-1]}")
            name = found["items"][0]["metadata"]["name"]
        if verb == "delete":
            await client.delete(kind, name, NAMESPACE, propagation=said)
        elif verb == "clear":
            await client.delete_collection(kind, NAMESPACE, label_selector=f"a={name}")
        elif verb == "own":
            owners = [_reference(await client.get(kind, one, NAMESPACE), said[one]) for one in said]
            await client.patch(kind, name, {"metadata": {"ownerReferences": owners}}, NAMESPACE)
        elif verb == "evict":
            await client.evict(name, namespace=NAMESPACE)
        elif verb == "image":
            template = {"spec": {"containers": [{"name": "c", "image": said}]}}
            patch = {"spec": {"template": template}}
            await client.patch(kind, name, patch, NAMESPACE, type="strategic")
        else:
            await client.patch(kind, name, said, NAMESPACE)


async def tell(cluster: Cluster, story: str) -> None:
    """Take the steps of a story; it begins ten seconds into a minute, for the CronJobs' sake."""
    await cluster.client.create(whole(f"namespace/{NAMESPACE}", {}))
    await anyio.sleep(2)
    await anyio.sleep((10 - cluster.system.clock.now()) % 60)
    for steps in yaml.safe_load_all((FOLDER / f"stories/{story}.yaml").read_text()):
        for step, said in steps.items():
            await do(cluster, step, said)
