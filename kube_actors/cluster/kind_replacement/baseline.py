"""Snapshot of a cluster's objects, and a fast reset to it between tests.

Objects are restored directly in the store, so nothing waits for finalizers or grace periods, and
components see ordinary deletions. Owners are deleted before their dependents, in separate
transactions, so that no controller recreates an object.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import anyio
import orjson
from attrs import define, field

from kube_actors.actor import Blob, Child
from kube_actors.actor.loop import run_in_thread
from kube_actors.api import BUILTIN, Object, has_condition
from kube_actors.apiserver.objects import decode_value, encode_value
from kube_actors.cluster.cluster import Cluster
from kube_actors.cluster.kind_replacement.start import wait_for_defaults
from kube_actors.cluster.restart import wait_for_current_status
from kube_actors.serialization import remove_tree
from kube_actors.store import Store
from kube_actors.store.messages import DeleteRange, KeyValue, Put, Range, Txn

EVERYTHING = (b"/r", b"/s")
"""Objects and what is reserved for them; the store's own keys are elsewhere."""

_LEASES = b"/registry/coordination.k8s.io/leases/"
_DEFINITIONS = b"/registry/apiextensions.k8s.io/customresourcedefinitions/"
_PODS = b"/registry/core/pods/"
_KUBELET_CONDITIONS = ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady")

REVERTS_MAX = 2
"""How often one key is reverted. If it changes again, the controllers of kept objects insist."""
TIMEOUT_S = 60.0
STATUS_PATIENCE_S = 5.0
PASSES_MAX = 50
OPERATIONS_MAX = 100
SETTLE_TURNS = 200
"""Event loop turns after each pass, in which writes that were already under way reach the store."""


class NotRestored(TimeoutError):
    """The cluster could not be reset between tests, because something keeps changing objects."""


@define
class Baseline:
    """A saved copy of a cluster's objects, to which the cluster can be reset between tests.

    ``revisions`` has the revision at which each key was last saved or restored, to detect changes.
    ``snapshot`` has the same objects for a new cluster; it is None with an external store.
    ``node_files`` has the nodes' directories of host paths that were in use already.
    """

    values: Mapping[bytes, KeyValue] = field(repr=False)
    revisions: dict[bytes, int] = field(repr=False)
    actors: Mapping[str, Child]
    namespace: str
    runs_dns: bool
    snapshot: bytes | None = field(repr=False)
    node_files: frozenset[Path]

    @classmethod
    async def take(cls, cluster: Cluster) -> "Baseline":
        """Save the current objects, once the controllers have reacted to them."""
        await wait_for_defaults(cluster)
        values, _ = await _read(cluster)
        for _ in range(PASSES_MAX):
            await _settle()
            before, (values, _) = values, await _read(cluster)
            if before == values:
                break
        revisions = {key: kv.mod_revision for key, kv in values.items()}
        snapshot = await cluster.snapshot() if cluster._plan.engine is None else None
        actors = cluster._current_run("reset").spawned.running()
        namespace, runs_dns = cluster.client.namespace, cluster.wiring.runs_dns
        return cls(values, revisions, actors, namespace, runs_dns, snapshot, _node_files(cluster))

    async def respawn(self, cluster: Cluster) -> None:
        """Start the kept actors that are not running."""
        running = cluster._current_run("reset").spawned.running()
        for address, child in self.actors.items():
            if address not in running:
                cluster._current_run("reset").spawned.start(child)

    async def restore(self, cluster: Cluster) -> None:
        """Revert all changes; raises NotRestored, and any error of a store transaction."""
        with anyio.move_on_after(TIMEOUT_S) as deadline:
            await cluster._current_run("reset").spawned.stop_all_but(self.actors)
            if cluster.wiring.runs_dns and not self.runs_dns:
                await cluster.wiring.stop_dns(cluster._current_run("reset").resources.root)
            if await self._restore_objects(cluster):
                # The restored Deployments and EndpointSlices still count those pods.
                machines, is_on = cluster.faults.machines, cluster.config.runs_controller
                await wait_for_current_status(
                    cluster.client, machines, STATUS_PATIENCE_S, is_on, owns_store=False
                )
        if deadline.cancelled_caught:
            raise NotRestored(f"the cluster was not reset within {TIMEOUT_S:g} s")
        new_files = _node_files(cluster) - self.node_files
        if new_files and not any(map(_has_host_path, self.values.values())):
            for directory in new_files:
                await run_in_thread(remove_tree, directory)
        cluster.client.namespace = self.namespace
        if cluster.client.kinds is not BUILTIN:
            await cluster.client.discover()
        await self.respawn(cluster)

    async def _restore_objects(self, cluster: Cluster) -> bool:
        """Revert the store, and return whether a pod that was kept as ready is not ready now."""
        reverts: Counter[bytes] = Counter()
        restored: set[bytes] = set()
        for number in range(PASSES_MAX):
            there, heartbeats = await _read(cluster)
            new = [kv for key, kv in there.items() if not _is_same(kv, self.values.get(key))]
            new = [kv for kv in new if kv.key not in heartbeats]
            if number >= REVERTS_MAX:
                kept = {_metadata(kv).get("uid") for kv in there.values() if kv.key in self.values}
                new = [
                    kv
                    for kv in _without_dependents(new, kept)
                    # No kept object's controller insists on what another object owns.
                    if reverts[kv.key] < REVERTS_MAX or _metadata(kv).get("ownerReferences")
                ]
            changed = [
                key
                for key, revision in self.revisions.items()
                if (key not in there or there[key].mod_revision != revision)
                and key not in heartbeats
                and reverts[key] < REVERTS_MAX
            ]
            reverts.update({*changed, *(kv.key for kv in new)})
            # A kubelet would give up a pod that returns while it still ends the pod's containers.
            pods = [key for key in changed if key.startswith(_PODS)]
            await self._put(cluster.store, [key for key in changed if key not in pods])
            doomed = [kv for kv in new if kv.key not in self.values or kv.key in pods]
            await self._delete(cluster.store, doomed)
            await _end_orphans(cluster)
            await self._put_pods(cluster, pods)
            restored.update(pods)
            if not new and not changed:
                return any(
                    _is_ready(self.values[key]) > _is_ready(there.get(key)) for key in restored
                )
            await _settle()
        raise NotRestored(f"{len(new) + len(changed)} objects change again and again")

    async def _delete(self, store: Store, doomed: list[KeyValue]) -> None:
        """Delete definitions last: their watches end with them, and would miss the deletions."""
        definitions = [kv for kv in doomed if kv.key.startswith(_DEFINITIONS)]
        for generation in generations([kv for kv in doomed if kv not in definitions]):
            await self._write(store, [DeleteRange(kv.key) for kv in generation])
        if definitions:
            await _settle()
            await self._write(store, [DeleteRange(kv.key) for kv in definitions])

    async def _put(self, store: Store, keys: Iterable[bytes]) -> None:
        await self._write(store, [Put(key, self.values[key].value) for key in keys])

    async def _put_pods(self, cluster: Cluster, keys: Iterable[bytes]) -> None:
        """Restore pods, but not the status of running ones: only their kubelets know it."""
        puts = []
        for key in keys:
            pod = decode_value(value := self.values[key].value, 0)
            machine = cluster.faults.machines.get(f"node/{pod['spec'].get('nodeName')}")
            if machine and pod["status"].get("phase") == "Running":
                found = (await cluster.store.range(Range(key))).kvs
                status = _true_status(pod, orjson.loads(found[0].value) if found else None)
                value = Blob(encode_value(pod | {"status": status}))
            puts.append(Put(key, value))
        await self._write(cluster.store, puts)

    async def _write(self, store: Store, operations: Sequence[Put | DeleteRange]) -> None:
        for first in range(0, len(operations), OPERATIONS_MAX):
            some = operations[first : first + OPERATIONS_MAX]
            done = await store.txn(Txn((), tuple(some)))
            for each in some:
                if isinstance(each, Put):
                    self.revisions[each.key] = done.revision


def _true_status(kept: Object, current: Object | None) -> Object:
    """Return a pod's current status, or a new pod's if it has ended, with the kept conditions
    that no kubelet writes.
    """
    status = current["status"] if current else {}
    if status.get("phase") not in ("Pending", "Running"):
        status = {"phase": "Pending", "qosClass": kept["status"].get("qosClass", "BestEffort")}
    own = [c for c in status.get("conditions", ()) if c["type"] in _KUBELET_CONDITIONS]
    others = [
        c for c in kept["status"].get("conditions", ()) if c["type"] not in _KUBELET_CONDITIONS
    ]
    return status | {"conditions": own + others}


def _is_ready(pod: KeyValue | None) -> bool:
    return pod is not None and has_condition(orjson.loads(pod.value), "Ready")


def _node_files(cluster: Cluster) -> frozenset[Path]:
    """Return the directories of the nodes' host paths. A node makes its own at the first use."""
    if all(node.runtime == "simulated" for node in cluster.config.nodes):
        return frozenset()
    return frozenset(cluster._current_run("reset").resources.files.glob("nodes/*/host"))


def _has_host_path(kv: KeyValue) -> bool:
    is_volume = kv.key.startswith(b"/registry/core/persistentvolumes/")
    return is_volume or (kv.key.startswith(_PODS) and b'"hostPath"' in bytes(kv.value))


async def _settle() -> None:
    for _ in range(SETTLE_TURNS):
        await anyio.lowlevel.checkpoint()


async def _read(cluster: Cluster) -> tuple[dict[bytes, KeyValue], set[bytes]]:
    """Return all objects, and the keys of the Leases that the cluster's own components renew."""
    config = cluster.config
    holders = {f"master-{number}" for number in range(1, config.masters + 1)}
    nodes = {_LEASES + f"kube-node-lease/{node.name}".encode() for node in config.nodes}

    def is_heartbeat(kv: KeyValue) -> bool:
        if kv.key.startswith(_LEASES + b"kube-system/"):
            return (orjson.loads(kv.value).get("spec") or {}).get("holderIdentity") in holders
        return kv.key in nodes

    found = await cluster.store.range(Range(*EVERYTHING))
    return {kv.key: kv for kv in found.kvs}, {kv.key for kv in found.kvs if is_heartbeat(kv)}


async def _end_orphans(cluster: Cluster) -> None:
    """Kill the containers of deleted pods, and wait until their kubelets have removed them."""
    while True:
        machines = cluster.faults.machines.values()
        runtimes = [machine.runtime for machine in machines if machine.runtime is not None]
        sandboxes = [(runtime, box.pod_uid) for runtime in runtimes for box in runtime.sandboxes()]
        if not sandboxes:
            return
        pods = await cluster.store.range(Range(_PODS, _PODS[:-1] + b"0"))
        uids = {_metadata(kv)["uid"] for kv in pods.kvs}
        orphans = [(runtime, uid) for runtime, uid in sandboxes if uid not in uids]
        if not orphans:
            return
        for runtime, uid in orphans:
            await runtime.stop_sandbox(uid, cluster.system.clock.now())
        await anyio.sleep(0.002)


def _metadata(kv: KeyValue) -> dict[str, Any]:
    return orjson.loads(kv.value)["metadata"] if kv.key.startswith(b"/registry/") else {}


def _is_same(current: KeyValue, kept: KeyValue | None) -> bool:
    """Check that an object is the kept one, and that nobody has begun to delete it since."""
    if kept is None or current.value == kept.value:
        return kept is not None
    now, then = _metadata(current), _metadata(kept)
    return all(now.get(key) == then.get(key) for key in ("uid", "deletionTimestamp"))


def _without_dependents(kvs: list[KeyValue], owners: set[str | None]) -> Iterator[KeyValue]:
    """Leave out the objects that descend from those with the UIDs ``owners``."""
    for generation in generations(kvs):
        for kv in generation:
            metadata = _metadata(kv)
            if any(owner["uid"] in owners for owner in metadata.get("ownerReferences") or ()):
                owners.add(metadata["uid"])
            else:
                yield kv


def generations(kvs: Sequence[KeyValue]) -> list[list[KeyValue]]:
    """Group stored objects by their depth in the ownerReferences tree, owners first."""
    owners: dict[str, list[str]] = {}
    uids: dict[bytes, str] = {}
    for kv in kvs:
        metadata = _metadata(kv)
        uid = uids[kv.key] = metadata.get("uid", "")
        owners[uid] = [owner["uid"] for owner in metadata.get("ownerReferences") or ()]

    def depth(uid: str, seen: tuple[str, ...] = ()) -> int:
        above = [owner for owner in owners.get(uid, ()) if owner in owners and owner not in seen]
        return 1 + max((depth(owner, (*seen, uid)) for owner in above), default=0)

    found: defaultdict[int, list[KeyValue]] = defaultdict(list)
    for kv in kvs:
        found[depth(uids[kv.key])].append(kv)
    return [found[level] for level in sorted(found)]
