"""Dynamic informers for custom resources, started and stopped as CRDs come and go."""

from collections.abc import Callable
from typing import Any

import anyio

from kube_actors._base.frozen import frozen
from kube_actors.api import Kind, Object
from kube_actors.api.definitions import kinds_without_schemas
from kube_actors.client import Client, Informer
from kube_actors.controllers.loop.informer_view import InformerView

Make = Callable[[Kind], Informer[Any]]
"""A function that creates a kind's informer and subscribes the controller to its events."""


@frozen
class _Definition:
    name: str
    kinds: tuple[Kind, ...]


def _definition(obj: Object) -> _Definition:
    return _Definition(obj["metadata"]["name"], kinds_without_schemas(obj))


class CustomKinds:
    """Runs one informer per served custom resource, for a controller that watches them all.

    It also keeps the controller's list of served kinds, ``view.kinds``, up to date.
    """

    def __init__(self, client: Client, view: InformerView, make: Make) -> None:
        self._client = client
        self._view, self._builtin = view, view.kinds
        self._make = make
        self._served: dict[str, tuple[Kind, ...]] = {}
        self._running: dict[str, tuple[Kind, anyio.CancelScope]] = {}
        self._changed = anyio.Event()

    async def run(self) -> None:
        """Watch CRDs forever, starting and stopping informers as they change."""
        informer = Informer(self._client, "customresourcedefinitions", project=_definition)
        informer.subscribe(self._handle)
        async with anyio.create_task_group() as group:
            group.start_soon(informer.run)
            while True:
                await self._changed.wait()
                self._changed = anyio.Event()
                kinds = [kind for served in self._served.values() for kind in served]
                self._view.kinds = self._builtin.with_kinds(kinds)
                preferred = {
                    served[0].group_resource: served[0] for served in self._served.values()
                }
                for resource, (kind, scope) in list(self._running.items()):
                    if preferred.get(resource) != kind:
                        scope.cancel()
                        del self._running[resource]
                for resource, kind in preferred.items():
                    if resource not in self._running:
                        scope = anyio.CancelScope()
                        self._running[resource] = (kind, scope)
                        group.start_soon(self._watch, kind, scope)

    def _handle(self, old: _Definition | None, new: _Definition | None) -> None:
        if old is not None:
            self._served.pop(old.name, None)
        if new is not None and new.kinds:
            self._served[new.name] = new.kinds
        if (old.kinds if old else ()) != (new.kinds if new else ()):
            self._changed.set()

    async def _watch(self, kind: Kind, scope: anyio.CancelScope) -> None:
        informer = self._make(kind)
        self._view.add(kind.group_resource, informer)
        try:
            with scope:
                await informer.run()
        finally:
            self._view.drop(kind.group_resource, informer)
