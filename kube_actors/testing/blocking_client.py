"""``BlockingClient``: every method of ``Client``, as a blocking call."""

from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager
from functools import update_wrapper
from pathlib import Path
from typing import Any, Concatenate, Literal, Protocol, TypeVar, cast, overload

from kube_actors.actor import Actor
from kube_actors.api import Kind, Kinds, Object
from kube_actors.api.resource_classes import Model
from kube_actors.client import Client, Conditions, Event, FailoverTransport, PodHandle
from kube_actors.serialization import Duration
from kube_actors.testing.proxies import Blocking, awaited, called, entered

T = TypeVar("T")
M = TypeVar("M", bound=Model)
Events = AbstractContextManager[Iterable[Event[T]]]


# ``awaited`` keeps only one overload of a method. These protocols say how the result depends on the
# first argument, and take the other parameters, ``P``, from the async method.
class _One[**P](Protocol):
    @overload
    def __call__(self, kind: Kind | str, *args: P.args, **options: P.kwargs) -> Object: ...
    @overload
    def __call__(self, kind: type[T], *args: P.args, **options: P.kwargs) -> T: ...


class _Items[**P](Protocol):
    @overload
    def __call__(self, kind: Kind | str, *args: P.args, **options: P.kwargs) -> list[Object]: ...
    @overload
    def __call__(self, kind: type[T], *args: P.args, **options: P.kwargs) -> list[T]: ...


class _List[**P](Protocol):
    @overload
    def __call__(self, kind: Kind | str, *args: P.args, **options: P.kwargs) -> Object: ...
    @overload
    def __call__(self, kind: type[T], *args: P.args, **options: P.kwargs) -> list[T]: ...


class _Watch[**P](Protocol):
    @overload
    def __call__(self, kind: Kind | str, *args: P.args, **options: P.kwargs) -> Events[Object]: ...
    @overload
    def __call__(self, kind: type[T], *args: P.args, **options: P.kwargs) -> Events[T]: ...


class _Write[**P](Protocol):
    @overload
    def __call__(self, obj: Object | str | Path, *args: P.args, **options: P.kwargs) -> Object: ...
    @overload
    def __call__(self, obj: M, *args: P.args, **options: P.kwargs) -> M: ...


class _Apply[**P](Protocol):
    @overload
    def __call__(
        self, manifest: Object | str | Path, *args: P.args, **options: P.kwargs
    ) -> list[Object]: ...
    @overload
    def __call__(self, manifest: M, *args: P.args, **options: P.kwargs) -> list[M]: ...
    @overload
    def __call__(
        self, manifest: Iterable[Any], *args: P.args, **options: P.kwargs
    ) -> list[Any]: ...


class _WaitFor(Protocol):
    @overload
    def __call__(
        self,
        target: Kind | str,
        name: Conditions[Object] = "",
        condition: Conditions[Object] | None = None,
        namespace: str | None = None,
        *,
        timeout_s: Duration | None = 30.0,
    ) -> Object | None: ...
    @overload
    def __call__(
        self,
        target: type[T],
        name: str,
        condition: Literal["delete"],
        namespace: str | None = None,
        *,
        timeout_s: Duration | None = 30.0,
    ) -> None: ...
    @overload
    def __call__(
        self,
        target: type[T],
        name: Conditions[T] = "",
        condition: Conditions[T] | None = None,
        namespace: str | None = None,
        *,
        timeout_s: Duration | None = 30.0,
    ) -> T: ...


class _Overloaded[**P]:
    """The blocking form of an overloaded method, as each of the protocols above."""

    one: _One[P]
    items: _Items[P]
    list: _List[P]
    watch: _Watch[P]
    write: _Write[P]
    apply: _Apply[P]

    def __init__(self, method: Callable[Concatenate[Any, Any, P], Any]) -> None:
        blocking: Any = called(method)
        self.one = self.items = self.list = self.watch = self.write = self.apply = blocking


def _derived[**P](
    method: Callable[Concatenate[Any, P], Client],
) -> Callable[Concatenate[Blocking, P], "BlockingClient"]:
    """Wrap a method that returns a ``Client``."""

    def derive(self: Blocking, /, *args: P.args, **options: P.kwargs) -> BlockingClient:
        return BlockingClient(self._portal, called(method)(self, *args, **options)._target)

    return update_wrapper(derive, method)


class BlockingPod(Blocking):
    """A ``PodHandle`` for synchronous code."""

    name: str
    namespace: str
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
    """The blocking ``Client`` methods that ``BlockingClient`` and ``BlockingCluster`` share."""

    namespace: str
    get = _Overloaded(Client.get).one
    items = _Overloaded(Client.items).items
    list = _Overloaded(Client.list).list
    list_all = awaited(Client.list_all)
    watch = _Overloaded(Client.watch).watch
    create = _Overloaded(Client.create).write
    update = _Overloaded(Client.update).write
    update_status = _Overloaded(Client.update_status).write
    patch = _Overloaded(Client.patch).one
    apply = _Overloaded(Client.apply).apply
    scale = _Overloaded(Client.scale).one
    delete = awaited(Client.delete)
    delete_collection = awaited(Client.delete_collection)
    wait_for = cast("_WaitFor", awaited(Client.wait_for))
    bind = awaited(Client.bind)
    evict = awaited(Client.evict)
    proxy = entered(Client.proxy)
    run_pod = entered(Client.run_pod)
    run_job = awaited(Client.run_job)
    wait_for_job = awaited(Client.wait_for_job)
    kind = awaited(Client.kind)
    kind_of = awaited(Client.kind_of)
    discover = awaited(Client.discover)
    raw = awaited(Client.raw)

    def pod(self, name: str, namespace: str | None = None) -> BlockingPod:
        """Return a handle for a pod's logs, commands and files; see ``Client.pod``."""
        return BlockingPod(self._portal, self._target.pod(name, namespace))

    acting_as = _derived(Client.acting_as)
    with_timeouts = _derived(Client.with_timeouts)
    logging_warnings = _derived(Client.logging_warnings)


class BlockingClient(BlockingVerbs):
    """A ``Client`` for synchronous code: ``await`` is left out, and ``async with`` is ``with``."""

    actor: Actor
    kinds: Kinds
    transport: FailoverTransport
