"""Fetches the ConfigMaps, Secrets and Services that pods refer to.

Each container start rereads them and falls back to the last values if no API server responds, so
containers restart during a control plane outage. Mounted objects are watched: a change calls
``changed`` with each affected pod's UID, and volumes are refilled from the watch cache.
"""

from collections.abc import Callable, Iterable

import anyio
from attrs import field

from kube_actors._base.frozen import define
from kube_actors.actor import ActorError, Tasks
from kube_actors.api import Object, StatusError
from kube_actors.client import Client, Informer
from kube_actors.node.env import Reference
from kube_actors.node.pods.certificates import PodCertificates
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.pods.tokens import PodTokens

SYNC_S = 5.0
ATTEMPT_S = 5.0
_NOT_FOUND = 404


class ReferencesUnavailable(Exception):
    """A referenced object could not be read from the API server and is not cached."""


@define(eq=False)
class _WatchedObject:
    """A watched object and the pods that mount it."""

    informer: Informer[str]
    scope: anyio.CancelScope = field(factory=anyio.CancelScope)
    pods: dict[str, None] = field(factory=dict)


class ReferencedObjects:
    """Fetches and watches the ConfigMaps, Secrets and other objects that a node's pods refer to.

    Only real containers need their contents. The callback ``changed`` gets the UID of each pod
    whose volumes have to be refreshed.
    """

    def __init__(self, client: Client, tasks: Tasks, changed: Callable[[str], None]) -> None:
        self._client = client.with_timeouts(attempt_s=ATTEMPT_S)
        self._tasks = tasks
        self._changed = changed
        self.tokens = PodTokens(self._client, tasks, changed)
        self.certificates = PodCertificates(self._client, tasks, changed)
        self._services: Informer[object] | None = None
        self._mounted: dict[tuple[str, Reference], _WatchedObject] = {}
        self._bundles: Informer[Object] | None = None
        self._trust_bundle_pods: dict[str, None] = {}

    async def objects(
        self, entry: PodEntry, references: Iterable[Reference]
    ) -> dict[Reference, Object]:
        """Fetch the referenced objects, omitting missing ones. Raises ReferencesUnavailable."""
        known = entry.resolved = entry.resolved or {}
        found: dict[Reference, Object] = {}
        for reference in references:
            try:
                obj = await self._client.get(reference.kind, reference.name, entry.namespace)
            except StatusError as error:
                if error.code == _NOT_FOUND:
                    known.pop(reference, None)
                    continue
                obj = self._cached_or_raise(entry, reference, error)
            except ActorError as error:
                obj = self._cached_or_raise(entry, reference, error)
            found[reference] = known[reference] = obj
        return found

    async def mounted(
        self, entry: PodEntry, references: Iterable[Reference], *, is_refresh: bool
    ) -> dict[Reference, Object]:
        """Return the objects that a pod's volumes refer to, from the watch cache if possible.

        A new pod asks the API server for what the cache lacks, because it may just have been
        created. A refresh believes the cache, whose next change causes another refresh.
        """
        found: dict[Reference, Object] = {}
        for reference in references:
            mounted = self._mounted.get((entry.namespace, reference))
            if mounted and (shown := mounted.informer.stored(entry.namespace, reference.name)):
                found[reference] = shown
            elif not (is_refresh and mounted and mounted.informer.synced):
                found |= await self.objects(entry, (reference,))
        return found

    async def services(self) -> tuple[Object, ...]:
        """Return all Services; the list may be partial if the informer does not sync in time."""
        if self._services is None:
            self._services = Informer(self._client, "services", project=lambda obj: obj)
            self._tasks.start_soon(self._services.run)
        with anyio.move_on_after(SYNC_S):
            await self._services.wait_synced()
        return tuple(obj for obj in self._services.values() if isinstance(obj, dict))

    async def bundles(self, entry: PodEntry) -> tuple[Object, ...]:
        """Return all ClusterTrustBundles, for a pod. Raises ReferencesUnavailable."""
        informer = self.watch_trust_bundles(entry)
        with anyio.move_on_after(SYNC_S):
            await informer.wait_synced()
            return tuple(informer.values())
        raise ReferencesUnavailable("cannot read the ClusterTrustBundles")

    def watch_trust_bundles(self, entry: PodEntry) -> Informer[Object]:
        """Start watching ClusterTrustBundles for a pod that mounts them, and return the
        informer.
        """

        def notify(old: object, new: object) -> None:
            for uid in list(self._trust_bundle_pods):
                self._changed(uid)

        self._trust_bundle_pods[entry.uid] = None
        if self._bundles is None:
            self._bundles = Informer(self._client, "clustertrustbundles", project=dict)
            self._bundles.subscribe(notify)
            self._tasks.start_soon(self._bundles.run)
        return self._bundles

    def mount(self, entry: PodEntry, references: Iterable[Reference]) -> None:
        """Start watching the referenced objects on behalf of the pod."""
        for reference in references:
            key = (entry.namespace, reference)
            mounted = self._mounted.get(key)
            if mounted is None:
                mounted = self._mounted[key] = self._watch(*key)
            mounted.pods[entry.uid] = None

    def unmount(self, entry: PodEntry) -> None:
        """Forget the pod's mounts and credentials, and stop watching objects that no pod mounts."""
        self.tokens.forget(entry.uid)
        self.certificates.forget(entry.uid)
        self._trust_bundle_pods.pop(entry.uid, None)
        for key, mounted in list(self._mounted.items()):
            mounted.pods.pop(entry.uid, None)
            if not mounted.pods:
                del self._mounted[key]
                mounted.scope.cancel()

    def _watch(self, namespace: str, reference: Reference) -> _WatchedObject:
        informer = Informer(
            self._client,
            reference.kind,
            namespace=namespace,
            field_selector=f"metadata.name={reference.name}",
            project=lambda obj: str(obj["metadata"]["resourceVersion"]),
            keep_stored=True,
        )
        mounted = _WatchedObject(informer)

        def notify(old: object = None, new: object = None) -> None:
            for uid in list(mounted.pods):
                self._changed(uid)

        def notify_if_absent() -> None:
            # A pod may have read the object before the watch began, and no event reports that.
            if not informer.values():
                notify()

        async def follow() -> None:
            with mounted.scope:
                await informer.run(notify_if_absent)

        informer.subscribe(notify)
        self._tasks.start_soon(follow)
        return mounted

    def _cached_or_raise(self, entry: PodEntry, reference: Reference, error: Exception) -> Object:
        known = (entry.resolved or {}).get(reference)
        if known is None:
            name = f"{reference.kind.lower()} {entry.namespace}/{reference.name}"
            raise ReferencesUnavailable(f"cannot read {name}: {error}") from error
        return known
