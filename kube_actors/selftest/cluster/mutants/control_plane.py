"""Patches that inject realistic bugs into the control plane.

Examples: a missing precondition, an early acknowledgement, a stale read, a watch that resumes one
revision late.
"""

from collections.abc import Awaitable, Callable
from datetime import datetime
from typing import Any

import anyio
from attrs import evolve

import kube_actors.selftest.cluster.mutants.scenarios as runs
from kube_actors.actor import ActorError
from kube_actors.client import LeaderElector
from kube_actors.selftest.cluster.mutants.scenarios import mutant
from kube_actors.selftest.harness.disk_bugs import (
    drops_synced_writes,
    opens_corrupt_log,
    rebuilds_with_old_member_id,
)
from kube_actors.selftest.mutant import Patch, inside
from kube_actors.store import StoreClient, TxnDone, Watch

apply_ownership = inside("kube_actors.api.apply.ownership")
allocation = inside("kube_actors.apiserver.verbs.allocation")
ipam = inside("kube_actors.controllers.nodes.ipam")
binding = inside("kube_actors.apiserver.subresources.binding")
resource_quota = inside("kube_actors.apiserver.verbs.admission.resource_quota")
cleanup = inside("kube_actors.controllers.definitions.cleanup")
counting = inside("kube_actors.controllers.workloads.job.counting")
feed = inside("kube_actors.apiserver.cache.feed")
inter_pod_affinity = inside("kube_actors.scheduler.plugins.inter_pod.inter_pod_affinity")
inventory = inside("kube_actors.scheduler.devices.inventory")
lease_record = inside("kube_actors.client.election.lease_record")
protection = inside("kube_actors.controllers.storage.protection")
read_index = inside("kube_actors.apiserver.cache.read_index")
registry = inside("kube_actors.controllers.registry")
rollout = inside("kube_actors.controllers.workloads.deployment.rollout")
snapshot = inside("kube_actors.scheduler.cache.snapshot")
incremental = inside("kube_actors.store.state.incremental")
txn = inside("kube_actors.store.state.txn")
view = inside("kube_actors.controllers.loop.informer_view")


@mutant(
    "schedules without being elected, and binds what is bound",
    "binding a pod is refused when it is bound: Kubernetes API, pods/binding",
    runs.SMALL,
    3,
    "pod-bound-once",
)
def bind_twice(patch: Patch) -> None:
    """Every scheduler binds, elected or not, and a pod that is bound is bound again."""

    async def lead_without_election(
        self: LeaderElector, lead: Callable[[], Awaitable[None]]
    ) -> None:
        await lead()

    patch.setattr(LeaderElector, "run", lead_without_election)
    patch.setattr(binding, "check_bindable", lambda *_: None)


@mutant(
    "a resumed watch skips an event",
    "Kubernetes API concepts: a watch resumes after the resourceVersion that it names",
    runs.CRASHES,
    2,
    "watch-complete",
)
def watch_skips_event_on_resume(patch: Patch) -> None:
    """A resumed watch skips one event."""

    def skipping_watch(key: bytes, end: bytes, *, start_revision: int) -> Watch:
        # The initial watches start below this revision, so only resumed ones skip an event.
        if start_revision > 60:
            start_revision += 1
        return Watch(key, end, start_revision=start_revision)

    patch.setattr(feed, "Watch", skipping_watch)


@mutant(
    "patches a status without permission",
    "default policy: controllers update the status of what they look after",
    runs.BRIEF,
    1,
    "components-within-rights",
)
def patches_status_without_permission(patch: Patch) -> None:
    """A controller patches statuses, although its role only allows updates."""
    patch.setattr(view.InformerView, "updated", lambda self, kind: False)


@mutant(
    "ignores maxUnavailable", "Deployment: maxUnavailable", runs.ROLLOUT, 3, "rollout-availability"
)
def ignores_max_unavailable(patch: Patch) -> None:
    """A rollout takes all old pods away at once."""

    def scale_all_to_zero(strategy: Any, new: Any, old: Any) -> dict[str, int]:
        return {size.name: 0 for size in old}

    patch.setattr(rollout, "scale_down_old", scale_all_to_zero)


@mutant("ignores maxSurge", "Deployment: maxSurge", runs.ROLLOUT, 2, "rollout-surge")
def ignores_max_surge(patch: Patch) -> None:
    """A rollout makes all new pods at once."""
    patch.setattr(rollout, "new_size", lambda strategy, new, old: strategy.replicas)


@mutant("a Job ignores its pending pods", "Job: parallelism", runs.BUSY, 2, "job-parallelism")
def job_ignores_pending_pods(patch: Patch) -> None:
    """A Job does not count its pending pods, and creates them again."""
    is_running = property(lambda pod: not pod.deleting and pod.phase == "Running")
    patch.setattr(counting.JobPod, "active", is_running)


@mutant(
    "the scheduler ignores assumed pods",
    "scheduler: a pod is assumed on its node before it is bound",
    runs.CROWDED,
    3,
    "node-not-overcommitted",
)
def skips_assuming_pods(patch: Patch) -> None:
    """A decision is not counted until the API reports it."""
    patch.setattr(snapshot.Snapshot, "assume", lambda self, pod, node_name: None)


@mutant(
    "ignores the anti-affinity of assumed pods",
    "scheduler: required anti-affinity",
    runs.ANTI_AFFINITY,
    1,
    "required-rules-kept",
)
def ignores_anti_affinity(patch: Patch) -> None:
    """Assumed pods count with their requests, but their anti-affinity is forgotten."""
    patch.setattr(inter_pod_affinity, "rules", lambda pod, snapshot: [])


@mutant(
    "ignores apply conflicts",
    "server-side apply: a field that another manager holds is a conflict",
    runs.SERVER_SIDE_APPLY,
    1,
    "applied-field-kept",
)
def ignores_apply_conflicts(patch: Patch) -> None:
    """An apply takes the fields that it changes from their managers without a conflict."""
    patch.setattr(apply_ownership, "paths", lambda *_: ())


@mutant(
    "does not reserve a cluster IP",
    "Service: a cluster IP is given once",
    runs.BUSY,
    2,
    "service-address-unique",
)
def skips_cluster_ip_reservation(patch: Patch) -> None:
    """The first address that looks free is allocated without being reserved."""
    original = allocation._place

    def skip_reservation(call: Any, new: Any, old: Any) -> Any:
        original(call, new, old)
        return allocation.NOTHING

    def first_free(call: Any, bounds: tuple[int, int], is_free: Any) -> int:
        return next(number for number in range(*bounds) if is_free(number))

    patch.setattr(allocation, "_place", skip_reservation)
    patch.setattr(allocation, "_first_free", first_free)


@mutant(
    "charges a quota from a stale cache",
    "ResourceQuota: of two who want the last place one gets it",
    runs.QUOTA_CONTENTION,
    4,
    "quota-kept",
)
def charges_quota_from_stale_cache(patch: Patch) -> None:
    """A quota is charged from the cache, ignoring concurrent charges."""
    patch.setattr(
        resource_quota, "unchanged", lambda key, revision: resource_quota._same_terms("", 1 << 60)
    )


@mutant(
    "ignores cluster-scoped owners",
    "garbage collection: an owner may be cluster-scoped",
    runs.BUSY,
    1,
    "dependents-stay",
)
def ignores_cluster_scoped_owners(patch: Patch) -> None:
    """An owner is looked for in the namespace of its dependent, where a Node never is."""
    original = registry.GARBAGE_COLLECTOR

    def reconcile(state: Any, context: Any) -> Any:
        owners = tuple(
            evolve(owner, node=None, deleted=True) if owner.reference.kind == "Node" else owner
            for owner in state.owners
        )
        return original.reconcile(evolve(state, owners=owners), context)

    patch.setattr(registry, "GARBAGE_COLLECTOR", evolve(original, reconcile=reconcile))


@mutant(
    "never collects dependents",
    "garbage collection: background deletion",
    runs.BRIEF,
    2,
    "dependents-go",
)
def skips_garbage_collection(patch: Patch) -> None:
    """The dependents of an owner that is gone are never collected."""
    idle_collector = evolve(registry.GARBAGE_COLLECTOR, reconcile=lambda state, context: ())
    patch.setattr(registry, "GARBAGE_COLLECTOR", idle_collector)


@mutant(
    "deletes a claim that is in use",
    "storage object in use protection: a claim outlives its pods",
    runs.VOLUME_CLAIMS,
    1,
    "claims-stay",
)
def skips_pvc_protection(patch: Patch) -> None:
    """A claim is deleted without checking for pods that use it."""
    original = registry.PVC_PROTECTION

    def reconcile(state: Any, context: Any) -> Any:
        if not state.record.deleting:
            return original.reconcile(state, context)
        return (protection.finalized(state, ()),)

    patch.setattr(registry, "PVC_PROTECTION", evolve(original, reconcile=reconcile))


@mutant(
    "deletes a range without yielding",
    "the loop belongs to everybody: heartbeats and other requests wait for no deletion",
    runs.RANGE_DELETE,
    1,
    "steps-bounded",
)
def deletes_range_without_yielding(patch: Patch) -> None:
    """A range is deleted without yielding to other tasks."""
    original = txn._delete_range

    def delete_range(*arguments: Any) -> Any:
        yield from ()
        return incremental.run(original(*arguments))

    patch.setattr(txn, "_delete_range", delete_range)


@mutant(
    "deletes a CRD before its objects",
    "custom resources: a definition's finalizer waits for its objects",
    runs.KINDS,
    2,
    "kinds-go-empty",
)
def deletes_crd_before_its_objects(patch: Patch) -> None:
    """A deleted CustomResourceDefinition is treated as if it had never been served."""
    patch.setattr(cleanup, "is_true", lambda status, condition: False)


@mutant(
    "acknowledges early",
    "an outcome that is unknown is no success: etcd's guarantees",
    runs.QUORUM_LOSS,
    2,
    "acknowledged-write-kept",
)
def acknowledge_early(patch: Patch) -> None:
    """A write whose outcome is unknown is acknowledged."""
    original = StoreClient.txn

    async def txn(self: StoreClient, request: Any) -> TxnDone:
        try:
            return await original(self, request)
        except ActorError:
            return TxnDone(1, True, ())

    patch.setattr(StoreClient, "txn", txn)


@mutant(
    "serves consistent reads from a stale cache",
    "etcd: a linearizable read asks a quorum; thesis 6.4",
    runs.LINKS,
    5,
    "registers-linearizable",
)
def skips_read_index(patch: Patch) -> None:
    """A consistent read does not ask the store for its revision."""

    async def wait(self: Any) -> None:
        await anyio.lowlevel.checkpoint()

    patch.setattr(read_index.ReadIndex, "wait", wait)


@mutant(
    "expires a Lease by a remote timestamp",
    "client-go leader election: only durations on the own clock are compared",
    runs.CLOCKS,
    4,
    "lease-exclusive",
)
def expires_lease_by_remote_timestamp(patch: Patch) -> None:
    """A candidate compares its own clock with the stamp of another machine's."""

    def observe(self: LeaderElector, lease: Any) -> None:
        record = lease_record.LeaseRecord.of(lease)
        age_s = 0.0
        if record.renewed:
            age_s = self._clock.now() - datetime.fromisoformat(record.renewed).timestamp()
        self._lease = lease
        self._observed = lease_record.Observation(record, self._clock.steady() - age_s)

    patch.setattr(LeaderElector, "_observe", observe)


@mutant(
    "reuses allocated pod CIDRs",
    "node IPAM: every podCIDR that is there is occupied before another is given",
    runs.NODE_CHURN,
    1,
    "blocks-exclusive",
)
def reuses_allocated_pod_cidrs(patch: Patch) -> None:
    """The allocator ignores the pod CIDRs that existing nodes have."""
    patch.setattr(ipam, "_is_free", lambda *_: True)


@mutant(
    "does not reserve allocated devices",
    "dynamic resource allocation: an allocation counts from the decision on",
    runs.DEVICE_CONTENTION,
    1,
    "devices-exclusive",
)
def skips_device_reservation(patch: Patch) -> None:
    """A device counts as taken only once that has been written."""
    patch.setattr(inventory.Inventory, "assume_allocation", lambda *_: None)


mutant(
    "a master opens a corrupt log",
    "Alagappan et al., Protocol-Aware Recovery, FAST 2018",
    runs.ROT,
    3,
    "acknowledged-write-kept",
    "store-history-whole",
    "store-members-equal",
    "crash",
)(opens_corrupt_log)
mutant(
    "rebuilds a master under its old member ID",
    "thesis 4.2: a member that lost its log is another member",
    runs.DISKS,
    4,
    "acknowledged-write-kept",
    "store-history-whole",
    "store-heals",
    "crash",
)(rebuilds_with_old_member_id)
mutant(
    "forgets what was synced",
    "paper, figure 2: the log is persistent",
    runs.QUORUM_LOSS,
    3,
    "acknowledged-write-kept",
    "store-history-whole",
    "crash",
)(drops_synced_writes)
