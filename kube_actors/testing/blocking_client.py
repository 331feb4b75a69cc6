"""``BlockingClient``: every method of ``Client``, as a blocking call."""

from collections.abc import Iterable
from contextlib import AbstractContextManager
from typing import Any, Literal, Protocol, TypeVar, cast, overload

from kube_actors.api import Kind, Object
from kube_actors.api.resource_classes import Model
from kube_actors.client import Client, Conditions, Event, PodHandle
from kube_actors.serialization import Duration
from kube_actors.testing.proxies import Blocking, awaited, entered

T = TypeVar("T")
M = TypeVar("M", bound=Model)


# ``awaited`` keeps only the first overload of a method, so these protocols repeat them.
class _Get(Protocol):
    @overload
    def __call__(
        self,
        kind: Kind | str,
        name: str,
        namespace: str | None = None,
        *,
        subresource: str = "",
        resource_version: str = "",
    ) -> Object: ...
    @overload
    def __call__(
        self, kind: type[T], name: str, namespace: str | None = None, *, resource_version: str = ""
    ) -> T: ...


class _Items(Protocol):
    @overload
    def __call__(
        self,
        kind: Kind | str,
        namespace: str | None = None,
        *,
        label_selector: str = "",
        field_selector: str = "",
    ) -> list[Object]: ...
    @overload
    def __call__(
        self,
        kind: type[T],
        namespace: str | None = None,
        *,
        label_selector: str = "",
        field_selector: str = "",
    ) -> list[T]: ...


class _List(Protocol):
    @overload
    def __call__(
        self,
        kind: Kind | str,
        namespace: str | None = None,
        *,
        label_selector: str = "",
        field_selector: str = "",
        resource_version: str = "",
        limit: int = 0,
        continue_: str = "",
    ) -> Object: ...
    @overload
    def __call__(
        self,
        kind: type[T],
        namespace: str | None = None,
        *,
        label_selector: str = "",
        field_selector: str = "",
        resource_version: str = "",
    ) -> list[T]: ...


class _Watch(Protocol):
    @overload
    def __call__(
        self, kind: Kind | str, namespace: str | None = None, **options: Any
    ) -> AbstractContextManager[Iterable[Event[Object]]]: ...
    @overload
    def __call__(
        self, kind: type[T], namespace: str | None = None, **options: Any
    ) -> AbstractContextManager[Iterable[Event[T]]]: ...


class _WaitFor(Protocol):
    @overload
    def __call__(
        self,
        target: str,
        condition: Conditions[Object] = "",
        *,
        timeout_s: Duration | None = 30.0,
        namespace: str | None = None,
    ) -> Object | None: ...
    @overload
    def __call__(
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
    def __call__(
        self,
        kind: type[T],
        name: str,
        /,
        condition: Conditions[T] = "",
        *,
        timeout_s: Duration | None = 30.0,
        namespace: str | None = None,
    ) -> T: ...


class _Write(Protocol):
    @overload
    def __call__(self, obj: Object, **options: Any) -> Object: ...
    @overload
    def __call__(self, obj: M, **options: Any) -> M: ...


class BlockingPod(Blocking):
    """A ``PodHandle`` for synchronous code."""

    logs = awaited(PodHandle.logs)
    exec = awaited(PodHandle.exec)
    copy_to = awaited(PodHandle.copy_to)
    copy_from = awaited(PodHandle.copy_from)
    follow_logs = entered(PodHandle.follow_logs)
    exec_stream = entered(PodHandle.exec_stream)
    attach = entered(PodHandle.attach)
    port_forward = entered(PodHandle.port_forward)
    debug = entered(PodHandle.debug)


class BlockingVerbs(Blocking):
    """The blocking ``Client`` methods that ``BlockingClient`` and ``BlockingCluster`` share.

    They are declared here so that type checkers and editors see them. A method that is not declared
    still works: it is looked up on the wrapped async object and made blocking at run time.
    """

    get = cast("_Get", awaited(Client.get))
    items = cast("_Items", awaited(Client.items))
    list = cast("_List", awaited(Client.list))
    list_all = awaited(Client.list_all)
    create = cast("_Write", awaited(Client.create))
    update = cast("_Write", awaited(Client.update))
    update_status = cast("_Write", awaited(Client.update_status))
    patch = awaited(Client.patch)
    apply = awaited(Client.apply)
    scale = awaited(Client.scale)
    delete = awaited(Client.delete)
    delete_collection = awaited(Client.delete_collection)
    wait_for = cast("_WaitFor", awaited(Client.wait_for))
    watch = cast("_Watch", entered(Client.watch))
    bind = awaited(Client.bind)
    evict = awaited(Client.evict)
    run_job = awaited(Client.run_job)
    wait_for_job = awaited(Client.wait_for_job)
    proxy = entered(Client.proxy)
    run_pod = entered(Client.run_pod)

    def pod(self, name: str, namespace: str | None = None) -> BlockingPod:
        """Return a handle for a pod's logs, commands and files; see ``Client.pod``."""
        return BlockingPod(self._portal, self._owner("pod").pod(name, namespace))


class BlockingClient(BlockingVerbs):
    """A ``Client`` for synchronous code: ``await`` is left out, and ``async with`` is ``with``."""
