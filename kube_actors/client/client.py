"""The API client used by actors and by code that embeds a cluster.

It adds pod subresources, ``apply`` and ``wait_for`` to the basic verbs. See ``Verbs`` for errors.
"""

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any, Literal, Self, TypeVar, overload

import attrs

from kube_actors.actor import Actor, Address, Metrics
from kube_actors.api import BUILTIN, Kind, Kinds, Object, StatusError
from kube_actors.api.resource_classes import Model, from_object
from kube_actors.client.apply import apply_all
from kube_actors.client.failure_log import FailureLog
from kube_actors.client.jobs import Jobs
from kube_actors.client.manifests import Manifests
from kube_actors.client.servers import ServerList
from kube_actors.client.streaming import PodHandle
from kube_actors.client.targets import namespace_of, split_target
from kube_actors.client.transport import FailoverTransport
from kube_actors.client.verbs import delete_options
from kube_actors.client.waiting import Conditions, read_wait, wait_for
from kube_actors.client.warning_log import WarningLog
from kube_actors.serialization import Duration, checked

T = TypeVar("T")
M = TypeVar("M", bound=Model)
Objects = list[Object]


class Client(Jobs):
    """A Kubernetes API client for one user, with failover between API servers.

    A failed request raises ``StatusError``. If no server responded, it is a ``NoResponse``, which
    is also an ``ActorError``: 503 if the request was not processed, 504 if its outcome is unknown.

    Args:
        actor: The actor that sends the requests.
        apiservers: Actor addresses of the API servers.
        user: The user to act as.
        groups: The user's groups.
        kinds: The kinds known without discovery.
        transport: A transport to use instead of one built from the other arguments.
        metrics: Where requests are counted.
        namespace: Used when neither the call nor the object specifies a namespace.
    """

    def __init__(
        self,
        actor: Actor,
        apiservers: Sequence[Address | str],
        *,
        user: str = "system:admin",
        groups: Sequence[str] = ("system:masters",),
        kinds: Kinds = BUILTIN,
        transport: FailoverTransport | None = None,
        metrics: Metrics | None = None,
        namespace: str = "default",
    ) -> None:
        addresses = (
            apiservers if isinstance(apiservers, ServerList) else tuple(map(Address, apiservers))
        )
        transport = transport or FailoverTransport(
            actor, addresses, user, tuple(groups), metrics=metrics
        )
        super().__init__(transport, kinds, namespace)

    @checked
    def with_timeouts(self, *, attempt_s: float, retry_s: float = 0.0) -> "Client":
        """Return a copy of this client with shorter timeouts, for callers that must fail fast.

        Args:
            attempt_s: Timeout of each attempt.
            retry_s: How long to keep retrying when no server accepts the request.
        """
        return self._over(self.transport.with_timeouts(attempt_s=attempt_s, retry_s=retry_s))

    @checked
    def acting_as(self, user: str, groups: Sequence[str]) -> "Client":
        """Return a copy of this client that acts as ``user`` in ``groups``."""
        return self._over(self.transport.acting_as(user, groups))

    def logging_warnings(self) -> Self:
        """Log the server's warnings and the lasting failures of loops, and return this client.

        The clients that a cluster hands to its user do so already.
        """
        self.transport.warnings = WarningLog()
        self.transport.failures = FailureLog()
        return self

    def _over(self, transport: FailoverTransport) -> "Client":
        return Client(
            self.actor,
            transport.apiservers,
            kinds=self.kinds,
            transport=transport,
            namespace=self.namespace,
        )

    @checked
    def pod(self, name: str, namespace: str | None = None) -> PodHandle:
        """Return a handle for a pod's logs, commands and files: ``await pod("web").logs()``.

        The name may be a target, such as ``pod/shop/web``. The namespace defaults to the client's.
        """
        if "/" in (target := name):
            kind, own, name, _ = split_target(target)
            if kind.lower() not in ("po", "pod", "pods"):
                raise ValueError(f"name takes NAME, pod/NAME or pod/NAMESPACE/NAME, not a {kind}")
            namespace = namespace_of(target, own, namespace)
        return PodHandle(self, name, namespace or self.namespace)

    @overload
    async def items(
        self,
        kind: Kind | str,
        namespace: str | None = None,
        *,
        label_selector: str = "",
        field_selector: str = "",
    ) -> Objects: ...
    @overload
    async def items(
        self,
        kind: type[T],
        namespace: str | None = None,
        *,
        label_selector: str = "",
        field_selector: str = "",
    ) -> list[T]: ...
    @checked
    async def items(
        self,
        kind: Kind | str | type,
        namespace: str | None = None,
        *,
        label_selector: str = "",
        field_selector: str = "",
    ) -> list[Any]:
        """Return the matching objects as a Python list. The arguments are those of ``list``."""
        found = await self.list_all(
            kind, namespace, label_selector=label_selector, field_selector=field_selector
        )
        return [from_object(kind, obj) for obj in found["items"]]

    @checked
    async def bind(
        self, name: str, node: str, *, namespace: str | None = None, uid: str = ""
    ) -> Object:
        """Bind a pod to a node. ``name`` and ``namespace`` are as in ``pod``.

        Raises:
            StatusError: 409 if the pod is already bound, or its UID is not ``uid``.
        """
        pod = self.pod(name, namespace)
        meta = {"name": pod.name, "namespace": pod.namespace, **({"uid": uid} if uid else {})}
        target = {"apiVersion": "v1", "kind": "Node", "name": node}
        binding = {"apiVersion": "v1", "kind": "Binding", "metadata": meta, "target": target}
        return await self._send("POST", pod._path("binding"), binding)

    @checked
    async def evict(
        self,
        name: str,
        *,
        namespace: str | None = None,
        grace_period_s: int | None = None,
        uid: str | None = None,
    ) -> Object:
        """Evict a pod through the Eviction API.

        Args:
            name: The pod's name, or a target such as ``pod/shop/web``.
            namespace: Defaults to the client's.
            grace_period_s: Overrides the pod's termination grace period.
            uid: Evict only if the pod has this UID.

        Raises:
            StatusError: 429 if a PodDisruptionBudget forbids it now.
        """
        pod = self.pod(name, namespace)
        meta = {"name": pod.name, "namespace": pod.namespace}
        eviction: Object = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": meta}
        if grace_period_s is not None or uid:
            eviction["deleteOptions"] = delete_options(grace_period_s, None, uid, None)
        return await self._send("POST", pod._path("eviction"), eviction)

    @overload
    async def scale(
        self, kind: Kind | str, name: str, replicas: int, namespace: str | None = None
    ) -> Object: ...
    @overload
    async def scale(
        self, kind: type[T], name: str, replicas: int, namespace: str | None = None
    ) -> T: ...
    @checked
    async def scale(
        self, kind: Kind | str | type, name: str, replicas: int, namespace: str | None = None
    ) -> Any:
        """Set the desired number of replicas. Return the ``Scale``, or for a class the instance.

        Raises:
            StatusError: 404 if the object does not exist, or its kind cannot be scaled.
        """
        found, patch = await self._kind(kind), {"spec": {"replicas": replicas}}
        try:
            scale = await self.patch(found, name, patch, namespace, subresource="scale")
        except StatusError as error:
            if error.code != 404 or "scale" in found.subresources:
                raise
            problem = f"{found.plural} have no scale subresource: use patch"
            raise attrs.evolve(error, message=problem) from None
        return await self.get(kind, name, namespace) if isinstance(kind, type) else scale

    @overload
    async def apply(
        self,
        manifest: Object | str | Path | Iterable[Object | Path],
        *,
        namespace: str | None = None,
        force: bool = True,
    ) -> Objects: ...
    @overload
    async def apply(
        self, manifest: M, *, namespace: str | None = None, force: bool = True
    ) -> list[M]: ...
    @overload
    async def apply(
        self, manifest: Manifests, *, namespace: str | None = None, force: bool = True
    ) -> list[Any]: ...
    @checked
    async def apply(
        self, manifest: Manifests, *, namespace: str | None = None, force: bool = True
    ) -> list[Any]:
        """Apply a manifest, like ``kubectl apply --server-side``.

        Fields dropped from the manifest since the last apply are removed unless another manager
        owns them. Fields set by others are kept. Unknown fields are rejected. A status is ignored,
        with a logged warning if it differs from the stored status.

        Args:
            manifest: An object, a list of objects, a multi-document YAML or JSON string, or the
                path of a file or directory. An object may be an instance of a resource class.
            namespace: For the objects that name none; defaults to the client's. As with
                ``kubectl apply -n``, no object may name another.
            force: Take over fields that other managers own. If False, a conflict is a 409.

        Returns:
            The applied objects: an instance for each instance, and else a dict.

        Raises:
            MalformedManifest: The manifest cannot be parsed.
            TypeError: ``manifest`` has an unsupported type.
            ValueError: An object names another namespace than ``namespace``; nothing is applied.
        """
        return await apply_all(self, manifest, namespace, force=force, rejects_others=True)

    @overload
    async def wait_for(
        self,
        target: Kind | str,
        name: Conditions[Object] = "",
        condition: Conditions[Object] | None = None,
        namespace: str | None = None,
        *,
        timeout_s: Duration | None = 30.0,
    ) -> Object | None: ...
    @overload
    async def wait_for(
        self,
        target: type[T],
        name: str,
        condition: Literal["delete"],
        namespace: str | None = None,
        *,
        timeout_s: Duration | None = 30.0,
    ) -> None: ...
    @overload
    async def wait_for(
        self,
        target: type[T],
        name: Conditions[T] = "",
        condition: Conditions[T] | None = None,
        namespace: str | None = None,
        *,
        timeout_s: Duration | None = 30.0,
    ) -> T: ...
    @checked
    async def wait_for(
        self,
        target: Kind | str | type,
        name: Conditions[Any] = "",
        condition: Conditions[Any] | None = None,
        namespace: str | None = None,
        *,
        timeout_s: Duration | None = 30.0,
    ) -> Any:
        """Wait until an object meets a condition, like ``kubectl wait``.

        Write ``wait_for("pods", "web", "Ready")``, or with a target ``wait_for("pod/web",
        "Ready")``. For a resource class, it returns an instance and calls functions with instances.

        Args:
            target: A kind, as in ``get``. If no name follows: one object (``deployment/web``,
                ``pod/shop/web``), or several, which must all meet the condition: a kind,
                ``pod/web-*``, ``pod[app=web]``. At least one must exist.
            name: The object's name. After a target, the condition takes this place.
            condition: A condition type or phase (``Available``, ``Running``), ``Type=Status``,
                "create", "delete", ``jsonpath={.path}=value``, a CEL expression over ``object``,
                or a plain function of the object. Several are awaited in order.
            namespace: For a target that names none; defaults to the client's.
            timeout_s: How long to wait; 0 checks once, and None waits for ever.

        Returns:
            The object, or one of them; None if it is deleted.

        Raises:
            ValueError: The target or a condition is malformed.
            TimeoutError: Time ran out; the message describes the object's state, and quotes the
                latest Warning Events of the object and of what it owns.
            StatusError: The object may not be watched.
        """
        text, conditions = read_wait(target, name, condition)
        found = await wait_for(self, text, conditions, timeout_s=timeout_s, namespace=namespace)
        return found and from_object(target, found)
