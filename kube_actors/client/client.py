"""The client that actors and the code that embeds a cluster hold.

Besides the API's verbs it has what is made of them: pods' own subresources, ``apply``, and waiting
until an object is as wanted. Failures are those of ``Verbs``.
"""

from collections.abc import Sequence
from pathlib import Path

from kube_actors.actor import Actor, Address, Metrics
from kube_actors.api import BUILTIN, Kind, Kinds, Object
from kube_actors.client.apply import apply_all
from kube_actors.client.conditions import Predicate
from kube_actors.client.door import Door
from kube_actors.client.paths import object_path
from kube_actors.client.talks import PodTalks
from kube_actors.client.verbs import Verbs, delete_options
from kube_actors.client.waiting import wait_for

Objects = list[Object]


class Client(Verbs, PodTalks):
    """One user's way to the API through any of ``apiservers``.

    ``namespace`` is used for an object when neither the call nor the object names one.
    """

    def __init__(
        self,
        actor: Actor,
        apiservers: Sequence[Address | str],
        *,
        user: str = "system:admin",
        groups: Sequence[str] = ("system:masters",),
        kinds: Kinds = BUILTIN,
        door: Door | None = None,
        metrics: Metrics | None = None,
        namespace: str = "default",
    ) -> None:
        addresses = tuple(Address(each) for each in apiservers)
        door = door or Door(actor, addresses, user, tuple(groups), metrics=metrics)
        super().__init__(door, kinds, namespace)

    @property
    def _api(self) -> Verbs:
        return self

    def hurried(self, *, attempt_s: float, patience_s: float = 0.0) -> "Client":
        """The same client with less patience: for those who must know soon that it failed."""
        door = self.door.hurried(attempt_s=attempt_s, patience_s=patience_s)
        return Client(
            self.actor, door.apiservers, kinds=self.kinds, door=door, namespace=self.namespace
        )

    def acting_as(self, user: str, groups: Sequence[str]) -> "Client":
        """The same way to the API for another user."""
        door = self.door.acting_as(user, groups)
        return Client(
            self.actor, door.apiservers, kinds=self.kinds, door=door, namespace=self.namespace
        )

    async def bind(self, namespace: str, pod: str, node: str, *, uid: str = "") -> Object:
        """Give the pod to the node; refused (409) when it has one, or is not ``uid``."""
        meta = {"name": pod, "namespace": namespace, **({"uid": uid} if uid else {})}
        target = {"apiVersion": "v1", "kind": "Node", "name": node}
        binding = {"apiVersion": "v1", "kind": "Binding", "metadata": meta, "target": target}
        path = object_path(BUILTIN.find("pods"), namespace, pod, "binding")
        return await self._send("POST", path, binding)

    async def evict(
        self, namespace: str, pod: str, *, grace_period_s: int | None = None, uid: str | None = None
    ) -> Object:
        """Delete the pod unless a disruption budget forbids it now (429)."""
        eviction: Object = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"name": pod, "namespace": namespace},
        }
        if grace_period_s is not None or uid:
            eviction["deleteOptions"] = delete_options(grace_period_s, None, uid, None)
        path = object_path(BUILTIN.find("pods"), namespace, pod, "eviction")
        return await self._send("POST", path, eviction)

    async def scale(
        self, kind: Kind | str, name: str, replicas: int, namespace: str | None = None
    ) -> Object:
        """Set how many replicas are wanted; gives the ``Scale``."""
        patch = {"spec": {"replicas": replicas}}
        return await self.patch(kind, name, patch, namespace, subresource="scale")

    async def apply(
        self,
        manifest: Object | Sequence[Object] | str | Path,
        *,
        namespace: str | None = None,
        force: bool = True,
    ) -> Objects:
        """Create what is not there and bring the rest to what the manifest says.

        ``manifest`` is an object, several, YAML or JSON text of many documents, or the path of a
        file or directory. Like ``kubectl apply --server-side``: fields that left the manifest since
        the last apply are removed unless others hold them, fields that others set stay. What the
        manifest states is taken from others; without ``force`` that is a 409. Fields that nobody
        knows are refused. Raises ``MalformedManifest``, and TypeError for what is no manifest.
        """
        return await apply_all(self, manifest, namespace, force=force)

    async def wait_for(
        self,
        target: str,
        condition: str | Predicate | Sequence[str | Predicate],
        *,
        timeout_s: float = 30.0,
        namespace: str | None = None,
    ) -> Object | None:
        """Wait until ``target`` is as wanted; see ``waiting.wait_for``."""
        return await wait_for(self, target, condition, timeout_s=timeout_s, namespace=namespace)
