"""The scheduler's informers and event handlers, which update its cache and queue.

Handlers run sequentially and never wait, so cache, queue and queueing hints are consistent whenever
a pod is scheduled.
"""

from collections.abc import Callable, Collection, Mapping
from functools import partial
from itertools import product
from typing import Any

import anyio
import attrs
from anyio.abc import TaskGroup

from kube_actors.actor import Clock
from kube_actors.api import Object
from kube_actors.client import Client, Informer
from kube_actors.scheduler.cache.budgets import project_budget
from kube_actors.scheduler.cache.node import NodeInfo, project_node
from kube_actors.scheduler.cache.services import project_service
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.devices.records import DeviceClaim, project_claim, project_slice
from kube_actors.scheduler.plugins.dynamic_resources import DEVICE_PLUGIN
from kube_actors.scheduler.plugins.extender import Extender
from kube_actors.scheduler.plugins.profile import Profile
from kube_actors.scheduler.plugins.volumes import VOLUME_PLUGINS
from kube_actors.scheduler.pods.pod import PodInfo, project_pod
from kube_actors.scheduler.queue import SchedulingQueue
from kube_actors.scheduler.queueing_hints import QueueingHints
from kube_actors.scheduler.storage_views import StorageViews

Labels = dict[str, str]

_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
_PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
_MATCHES = ("matchExpressions", "matchFields")


class EventHandlers:
    """Runs the informers that keep the scheduler's cache and queue up to date while it leads.

    ``profiles`` has this scheduler's profiles by name; only pods that name one of them are queued.
    ``forget`` is called with the uid of every pod that no longer needs a node, and
    ``claim_changed`` with the namespace and name of every claim that changes. If there are
    extenders, the full pod and node objects are kept, to be sent to them.
    """

    def __init__(
        self,
        client: Client,
        clock: Clock,
        profiles: Mapping[str, Profile],
        snapshot: Snapshot,
        queue: SchedulingQueue,
        forget: Callable[[str], None],
        claim_changed: Callable[[str, str], None],
        extenders: Collection[Extender] = (),
        has_taint_rules: bool = False,
    ) -> None:
        self._clock = clock
        self._profiles = profiles
        self._snapshot = snapshot
        self._queue = queue
        self._forget = forget
        self._claim_changed = claim_changed
        self._hints = QueueingHints(snapshot)
        self._changed = anyio.Event()
        uncounted = frozenset(name for each in extenders for name in each.ignored_by_scheduler)
        keeps_objects = bool(extenders) or any(each.custom for each in profiles.values())
        self._pods = Informer(
            client,
            "pods",
            project=partial(_project_with_profile, profiles, uncounted),
            keep_stored=keeps_objects,
            field_selector="status.phase!=Succeeded,status.phase!=Failed",
        )
        self._nodes = Informer(client, "nodes", project=project_node, keep_stored=keeps_objects)
        self._namespaces = Informer(client, "namespaces", project=_named_labels)
        self._budgets = Informer(client, "poddisruptionbudgets", project=project_budget)
        self._storage = StorageViews(client, snapshot.storage, self._on_storage, self._on_claim)
        self._pods.subscribe(self._on_pod)
        self._nodes.subscribe(self._on_node)
        self._namespaces.subscribe(self._on_namespace)
        self._budgets.subscribe(snapshot.set_budget)
        self._services = Informer(client, "services", project=project_service)
        self._services.subscribe(snapshot.services.change)
        if any(each.default_spread for each in profiles.values()):
            self._services.subscribe(self._on_service)
        classes: Informer[Object] = Informer(client, "deviceclasses", project=dict)
        slices = Informer(client, "resourceslices", project=project_slice)
        claims = Informer(client, "resourceclaims", project=project_claim)
        classes.subscribe(snapshot.devices.set_class)
        slices.subscribe(snapshot.devices.set_slice)
        classes.subscribe(self._on_devices)
        slices.subscribe(self._on_devices)
        claims.subscribe(self._on_device_claim)
        self._devices: list[Informer[Any]] = [classes, slices, claims]
        if has_taint_rules:
            rules: Informer[Object] = Informer(client, "devicetaintrules", project=dict)
            rules.subscribe(snapshot.devices.set_taint_rule)
            rules.subscribe(self._on_devices)
            self._devices.append(rules)

    async def start(self, tasks: TaskGroup) -> None:
        """Start the informers in ``tasks`` and wait until they have synced."""
        views: list[Informer[Any]] = [
            self._namespaces,
            self._budgets,
            self._services,
            *self._storage.views,
            *self._devices,
            self._nodes,
            self._pods,
        ]
        for view in views:
            tasks.start_soon(view.run)
        for view in views:
            await view.wait_synced()

    @property
    def hints(self) -> QueueingHints:
        """The cluster changes that the queue has not been told about yet; callers may add more."""
        self._changed.set()
        return self._hints

    def flush_hints(self) -> None:
        """Tell the queue about recent cluster changes, so that it retries the pods they may help.

        Afterwards ``changed`` waits for the next change.
        """
        self._changed = anyio.Event()
        if self._hints:
            self._queue.wake(self._hints)
            self._hints = QueueingHints(self._snapshot)

    def wake(self) -> None:
        """Wake the scheduling loop, which waits in ``changed``, after the queue was modified."""
        self._changed.set()

    async def changed(self) -> None:
        """Wait for a cluster event or a new pod."""
        await self._changed.wait()

    def dequeue(self, uid: str) -> None:
        """Remove a pod from the scheduling queue, because it no longer needs a node."""
        self._queue.remove(uid)
        self._forget(uid)

    def full_pod(self, pod: PodInfo) -> Object | None:
        """Return a pod as it is sent to extenders."""
        return self._pods.stored(pod.namespace, pod.name)

    def full_node(self, name: str) -> Object | None:
        """Return a node as it is sent to extenders."""
        return self._nodes.stored("", name)

    def device_claim_changed(self, key: tuple[str, str], freed: bool) -> None:
        """Note that a ResourceClaim changed, so that the pods that wait for it are retried.

        If ``freed`` is true, devices were released, and all pods that wait for devices are retried.
        """
        self._on_claim(*key)
        if freed:
            self._on_devices()

    def _on_device_claim(self, old: DeviceClaim | None, new: DeviceClaim | None) -> None:
        claim = new or old
        assert claim is not None
        known = self._snapshot.devices.claims.get(claim.key)
        self._snapshot.devices.set_claim(claim.key, new)
        had = known.allocation if known else None
        self.device_claim_changed(claim.key, had not in (None, new and new.allocation))

    def _on_devices(self, *_: object) -> None:
        self._snapshot.changed()
        self.hints.plugins(DEVICE_PLUGIN)

    def _on_service(self, old: object, new: object) -> None:
        if old != new:
            self._snapshot.changed()
            self.hints.plugins("PodTopologySpread")

    def _on_node(self, old: NodeInfo | None, new: NodeInfo | None) -> None:
        if new is None:
            assert old is not None
            self._snapshot.remove_node(old.name)
            self.hints.plugins("PodTopologySpread")
            return
        self._snapshot.set_node(new)
        # Images affect only scores, never filters.
        if old is None or attrs.evolve(old, images={}) != attrs.evolve(new, images={}):
            self.hints.node(new.name)
            self.hints.plugins("PodTopologySpread")

    def _on_namespace(self, old: tuple[str, Labels] | None, new: tuple[str, Labels] | None) -> None:
        if new is None:
            assert old is not None
            self._snapshot.set_namespace(old[0], None)
        elif old != new:
            self._snapshot.set_namespace(*new)
            if old is not None:
                self.hints.plugins("InterPodAffinity")

    def _on_claim(self, namespace: str, name: str) -> None:
        self._snapshot.changed()
        self.hints.claim(namespace, name)
        self._claim_changed(namespace, name)

    def _on_storage(self) -> None:
        self._snapshot.changed()
        self.hints.plugins(*VOLUME_PLUGINS)

    def _on_pod(self, old: PodInfo | None, new: PodInfo | None) -> None:
        if old is not None and (new is None or new.uid != old.uid):
            self._on_pod_deleted(old)
        if new is None:
            return
        if new.node_name or new.terminal:
            self._on_bound_or_terminal(old, new)
        elif new.deleting:
            self.dequeue(new.uid)
            self._clear_nomination(new)
        elif self._snapshot.is_assumed(new.uid):
            if new.uid in self._queue:
                # If it is rejected while it waits, the next attempt needs the current pod.
                self._queue.add(new, self._clock.monotonic())
        elif new.scheduler_name in self._profiles:
            self._queue.add(new, self._clock.monotonic())
            if new.nominated_node and not self._snapshot.nomination(new.uid) and old is None:
                # A previous leader preempted for this pod.
                self._snapshot.nominate(new, new.nominated_node)
            self._changed.set()

    def _on_bound_or_terminal(self, old: PodInfo | None, new: PodInfo) -> None:
        self.dequeue(new.uid)
        node_name = self._snapshot.node_of(new.uid)
        self._snapshot.set_pod(new)
        if new.terminal:
            if node_name:
                self.hints.pod_removed(new, node_name)
        elif not node_name or (old is not None and old.constraints != new.constraints):
            self.hints.pod_placed(new)
        if old is not None and old.requirements != new.requirements:
            # It was resized in place, maybe to less.
            self.hints.capacity_freed(new.node_name)

    def _clear_nomination(self, pod: PodInfo) -> None:
        nominated = self._snapshot.nomination(pod.uid)
        if nominated:
            self._snapshot.nominate(pod, "")
            self.hints.capacity_freed(nominated)

    def _on_pod_deleted(self, pod: PodInfo) -> None:
        self.dequeue(pod.uid)
        counted = self._snapshot.node_of(pod.uid) or self._snapshot.nomination(pod.uid)
        self._snapshot.remove_pod(pod.uid)
        if counted:
            self.hints.pod_removed(pod, counted)


def _named_labels(namespace: Object) -> tuple[str, Labels]:
    metadata = namespace["metadata"]
    return metadata["name"], metadata.get("labels") or {}


def _project_with_profile(
    profiles: Mapping[str, Profile], uncounted: frozenset[str], pod: Object
) -> PodInfo:
    """Project a pod with its profile's settings; ``uncounted`` resources are left to extenders."""
    spec = pod["spec"]
    profile = profiles.get(spec.get("schedulerName", ""))
    if profile is None:
        return project_pod(pod)
    if profile.added_affinity:
        affinity = spec.setdefault("affinity", {})
        affinity["nodeAffinity"] = _merge_node_affinities(
            affinity.get("nodeAffinity") or {}, profile.added_affinity
        )
    return project_pod(pod, profile.ignored | uncounted, profile.default_spread or ())


def _merge_node_affinities(own: Mapping[str, Any], added: Mapping[str, Any]) -> Object:
    """Return the conjunction of two NodeAffinities, with one term per pair of required terms."""
    made = {**own, **added, _PREFERRED: [*own.get(_PREFERRED, ()), *added.get(_PREFERRED, ())]}
    if _REQUIRED in own and _REQUIRED in added:
        pairs = product(*(each[_REQUIRED]["nodeSelectorTerms"] for each in (own, added)))
        # An empty term selects nothing.
        terms = [
            {key: [*one.get(key, ()), *other.get(key, ())] for key in _MATCHES}
            for one, other in pairs
            if one and other
        ]
        made[_REQUIRED] = {"nodeSelectorTerms": terms or [{}]}
    return made
