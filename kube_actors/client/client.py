"""The API client used by actors and by code that embeds a cluster.

It adds pod subresources, ``apply`` and ``wait_for`` to the basic verbs. See ``Verbs`` for errors.
"""

from collections.abc import Iterable, Sequence
from typing import Any, Literal, Self, TypeVar, overload

from kube_actors.actor import Actor, Address, Metrics
from kube_actors.api import BUILTIN, Kind, Kinds, Object
from kube_actors.api.resource_classes import from_object
from kube_actors.client.apply import Manifest, apply_all
from kube_actors.client.failure_log import FailureLog
from kube_actors.client.jobs import Jobs
from kube_actors.client.paths import object_path
from kube_actors.client.servers import ServerList
from kube_actors.client.streaming import PodHandle
from kube_actors.client.targets import split_target
from kube_actors.client.transport import FailoverTransport
from kube_actors.client.verbs import Verbs, delete_options
from kube_actors.client.waiting import (
    Conditions,
    Written,
    accepts_condition_after_name,
    wait_for,
    wait_for_instance,
)
from kube_actors.client.warning_log import WarningLog
from kube_actors.serialization import Duration, checked

T = TypeVar("T")
Objects = list[Object]


class Client(Verbs, Jobs):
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

    @property
    def _api(self) -> Verbs:
        return self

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
        own = ""
        if "/" in name:
            kind, own, name, _ = split_target(name)
            if kind.lower() not in ("po", "pod", "pods"):
                raise ValueError(f"name takes NAME, pod/NAME or pod/NAMESPACE/NAME, not a {kind}")
        return PodHandle(self, name, own or namespace or self.namespace)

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
    async def bind(self, namespace: str, pod: str, node: str, *, uid: str = "") -> Object:
        """Bind a pod to a node.

        Raises:
            StatusError: 409 if the pod is already bound, or its UID is not ``uid``.
        """
        meta = {"name": pod, "namespace": namespace, **({"uid": uid} if uid else {})}
        target = {"apiVersion": "v1", "kind": "Node", "name": node}
        binding = {"apiVersion": "v1", "kind": "Binding", "metadata": meta, "target": target}
        path = object_path(BUILTIN.find("pods"), namespace, pod, "binding")
        return await self._send("POST", path, binding)

    @checked
    async def evict(
        self, namespace: str, pod: str, *, grace_period_s: int | None = None, uid: str | None = None
    ) -> Object:
        """Evict a pod through the Eviction API.

        Args:
            namespace: The pod's namespace.
            pod: The pod's name.
            grace_period_s: Overrides the pod's termination grace period.
            uid: Evict only if the pod has this UID.

        Raises:
            StatusError: 429 if a PodDisruptionBudget forbids it now.
        """
        eviction: Object = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"name": pod, "namespace": namespace},
        }
        if grace_period_s is not None or uid:
            eviction["deleteOptions"] = delete_options(grace_period_s, None, uid, None)
        path = object_path(BUILTIN.find("pods"), namespace, pod, "eviction")
        return await self._send("POST", path, eviction)

    @checked
    async def scale(
        self, kind: Kind | str, name: str, replicas: int, namespace: str | None = None
    ) -> Object:
        """Set the desired number of replicas and return the ``Scale`` object."""
        patch = {"spec": {"replicas": replicas}}
        return await self.patch(kind, name, patch, namespace, subresource="scale")

    @checked
    async def apply(
        self,
        manifest: Manifest | Iterable[Manifest | Iterable[Any]],
        *,
        namespace: str | None = None,
        force: bool = True,
    ) -> Objects:
        """Apply a manifest, like ``kubectl apply --server-side``.

        Fields dropped from the manifest since the last apply are removed unless another manager
        owns them. Fields set by others are kept. Unknown fields are rejected. A status is ignored,
        with a logged warning if it differs from the stored status.

        Args:
            manifest: An object, a list of objects, a multi-document YAML or JSON string, or the
                path of a file or directory. An object may be a ``custom_resource`` instance.
            namespace: For the objects that name none; defaults to the client's. As with
                ``kubectl apply -n``, no object may name another.
            force: Take over fields that other managers own. If False, a conflict is a 409.

        Returns:
            The applied objects.

        Raises:
            MalformedManifest: The manifest cannot be parsed.
            TypeError: ``manifest`` has an unsupported type.
            ValueError: An object names another namespace than ``namespace``; nothing is applied.
        """
        return await apply_all(self, manifest, namespace, force=force, rejects_others=True)

    @overload
    async def wait_for(
        self,
        target: str,
        condition: Written | Sequence[Written] = "",
        *,
        timeout_s: Duration | None = 30.0,
        namespace: str | None = None,
    ) -> Object | None: ...
    @overload
    async def wait_for(
        self,
        kind: type[T],
        name: str,
        /,
        condition: Literal["delete"],
        *,
        timeout_s: Duration | None = 30.0,
        namespace: str | None = None,
    ) -> None: ...
    @overload
    async def wait_for(
        self,
        kind: type[T],
        name: str,
        /,
        condition: Conditions[T] = "",
        *,
        timeout_s: Duration | None = 30.0,
        namespace: str | None = None,
    ) -> T: ...
    @accepts_condition_after_name  # type: ignore[misc]
    @checked
    async def wait_for(
        self,
        target: str | type,
        condition: Written | Sequence[Written] = "",
        instance_condition: Conditions[Any] = "",
        *,
        timeout_s: Duration | None = 30.0,
        namespace: str | None = None,
    ) -> Any:
        """Wait until an object meets a condition, like ``kubectl wait``.

        ``wait_for(Backup, "nightly", condition)`` takes a ``custom_resource`` class and a name. It
        returns an instance, and a function as the condition is called with instances.

        Args:
            target: One object (``deployment/web``, ``pod/shop/web``), or several, which must all
                meet it: ``pods``, ``pod/web-*``, ``pod[app=web]``. At least one must exist.
            condition: A condition type or phase (``Available``, ``Running``), ``Type=Status``,
                "create", "delete", ``jsonpath={.path}=value``, a CEL expression over ``object``,
                or a plain function of the object. Several are awaited in order.
            instance_condition: The condition after a class and a name, also called ``condition``.
            timeout_s: How long to wait; 0 checks once, and None waits for ever.
            namespace: For a target that names none; defaults to the client's.

        Returns:
            The object, or one of them; None if it is deleted.

        Raises:
            ValueError: The target or a condition is malformed.
            TimeoutError: Time ran out; the message describes the object's state.
            StatusError: The object may not be watched.
        """
        if isinstance(target, str) and not instance_condition:
            return await wait_for(self, target, condition, timeout_s=timeout_s, namespace=namespace)
        return await wait_for_instance(
            self, target, condition, instance_condition, timeout_s=timeout_s, namespace=namespace
        )
