"""The verbs of the API on objects of any kind: get, list, watch, create, update, patch, delete.

A ``kind`` is a ``Kind`` or any text that kubectl would take for one. Failures that the server
tells are ``StatusError``; that no server answered, or that a write's outcome is not known, is an
``ActorError``.
"""

from collections.abc import Mapping
from typing import Any, Literal

import orjson

from kube_actors.actor import Actor, Blob
from kube_actors.api import Kind, Kinds, Object, UnknownKind
from kube_actors.api.manifest import dump_json
from kube_actors.client.discovery import discover
from kube_actors.client.door import Door, status_of
from kube_actors.client.messages import ApiRequest, ApiResponse
from kube_actors.client.pager import PAGE_SIZE, list_pages, with_item_types
from kube_actors.client.paths import object_path, path_of
from kube_actors.client.watch import Watch

PatchType = Literal["merge", "json", "strategic", "apply"]
_PATCH_TYPES = {
    "apply": "application/apply-patch+yaml",
    "merge": "application/merge-patch+json",
    "json": "application/json-patch+json",
    "strategic": "application/strategic-merge-patch+json",
}
FieldValidation = Literal["Strict", "Warn", "Ignore"]
Query = tuple[tuple[str, str], ...]


def query_of(**options: str | int | bool | None) -> Query:
    """Make a query; options that are empty, zero, False or None are left out."""
    for name, value in options.items():
        if value and not isinstance(value, str | int):
            raise TypeError(f"{name} takes a text as kubectl does, not {value!r}")
    return tuple(
        (name, "true" if value is True else str(value)) for name, value in options.items() if value
    )


class Verbs:
    """What one user may ask of any kind, through one door; ``kinds`` grows by what is found."""

    def __init__(self, door: Door, kinds: Kinds, namespace: str = "default") -> None:
        self.namespace = namespace
        self.door = door
        self.kinds = kinds

    @property
    def actor(self) -> Actor:
        """Who asks: requests are its calls, and delays are drawn from its random source."""
        return self.door.actor

    async def kind(self, kind: Kind | str) -> Kind:
        """Find a kind, asking the server for custom ones; raises ``UnknownKind``."""
        try:
            return self._known(kind)
        except UnknownKind:
            return (await self.discover()).find(str(kind))

    def _known(self, kind: Kind | str) -> Kind:
        if isinstance(kind, Kind):
            return kind
        if not isinstance(kind, str):
            raise TypeError(f"a kind is a text such as 'pods', or a Kind, not {kind!r}")
        return self.kinds.find(kind)

    def _place(
        self, kind: Kind, namespace: str | None, obj: Mapping[str, Any] | None = None
    ) -> str | None:
        """Choose the namespace: the one given, the object's own, else the client's."""
        if not kind.namespaced:
            return None
        own = (obj or {}).get("metadata", {}).get("namespace")
        return namespace or own or self.namespace

    async def kind_of(self, obj: Mapping[str, Any]) -> Kind:
        """Find the kind that ``obj`` says it is; raises ``UnknownKind``, and TypeError or
        ValueError for what is no object.
        """
        if not isinstance(obj, Mapping):
            raise TypeError(f"an object is a dict with apiVersion and kind, not {obj!r}")
        for field in ("apiVersion", "kind"):
            if not isinstance(obj.get(field), str):
                raise ValueError(f"Object {field!r} is missing")
        if not isinstance(obj.get("metadata", {}), Mapping):
            raise TypeError(f"an object's metadata is a dict, not {obj['metadata']!r}")
        try:
            return self.kinds.of(obj)
        except UnknownKind:
            return (await self.discover()).of(obj)

    async def discover(self) -> Kinds:
        """Ask the server for all kinds that it serves now, and know them from now on."""
        self.kinds = await discover(self._get_path, self.kinds)
        return self.kinds

    async def raw(self, request: ApiRequest) -> ApiResponse:
        """Send any request; the response may be a failure. Raises ``ActorError``."""
        if not isinstance(request, ApiRequest):
            raise TypeError(f"raw takes an ApiRequest('GET', '/api/v1/…'), not {request!r}")
        return await self.door.request(request)

    async def _call(self, request: ApiRequest) -> Any:
        response = await self.door.request(request)
        if response.status >= 300:
            raise status_of(response)
        return orjson.loads(response.body)

    async def _send(
        self,
        method: str,
        path: str,
        body: Any,
        query: Query = (),
        content_type: str = "application/json",
    ) -> Object:
        try:
            payload = Blob(dump_json(body))
        except TypeError as error:
            raise TypeError(f"the API takes what JSON can say: {error}") from None
        answer: Object = await self._call(ApiRequest(method, path, query, content_type, payload))
        return answer

    async def _get_path(self, path: str, accept: str = "application/json") -> Object:
        answer: Object = await self._call(ApiRequest("GET", path, accept=accept))
        return answer

    async def get(
        self,
        kind: Kind | str,
        name: str,
        namespace: str | None = None,
        *,
        subresource: str = "",
        resource_version: str = "",
    ) -> Object:
        """Give the latest; with ``resource_version`` "0" whatever the server has at hand."""
        found = await self.kind(kind)
        path = object_path(found, self._place(found, namespace), name, subresource)
        query = query_of(resourceVersion=resource_version)
        answer: Object = await self._call(ApiRequest("GET", path, query))
        return answer

    async def list(
        self,
        kind: Kind | str,
        namespace: str | None = None,
        *,
        label_selector: str = "",
        field_selector: str = "",
        resource_version: str = "",
        limit: int = 0,
        continue_: str = "",
    ) -> Object:
        """Give the List, or one page of it with ``limit``; no namespace means all of them."""
        found = await self.kind(kind)
        query = query_of(
            labelSelector=label_selector,
            fieldSelector=field_selector,
            resourceVersion=resource_version,
            limit=limit,
        ) + query_of(**{"continue": continue_})
        return with_item_types(
            await self._call(ApiRequest("GET", path_of(found, namespace), query))
        )

    async def list_all(
        self,
        kind: Kind | str,
        namespace: str | None = None,
        *,
        label_selector: str = "",
        field_selector: str = "",
        page_size: int = PAGE_SIZE,
    ) -> Object:
        """Return the whole List, read in pages to spare the server.

        If a continue token expires (410), the list is read again in one piece.
        """

        async def page(limit: int, token: str) -> Object:
            return await self.list(
                kind,
                namespace,
                label_selector=label_selector,
                field_selector=field_selector,
                limit=limit,
                continue_=token,
            )

        return await list_pages(page, page_size)

    async def create(
        self,
        obj: Object,
        *,
        namespace: str | None = None,
        dry_run: bool = False,
        validation: FieldValidation = "Warn",
    ) -> Object:
        """Give the object as it was made; one without a namespace goes to the client's.

        Fields that nobody knows are left out; with ``validation`` "Strict" they are refused (400).
        """
        kind = await self.kind_of(obj)
        path = path_of(kind, self._place(kind, namespace, obj))
        return await self._send("POST", path, obj, _writing(dry_run, validation))

    async def update(
        self,
        obj: Object,
        *,
        subresource: str = "",
        dry_run: bool = False,
        validation: FieldValidation = "Warn",
    ) -> Object:
        """Replace; with a resourceVersion in ``obj`` it is refused when that is not the latest.

        ``validation`` is as in ``create``.
        """
        kind = await self.kind_of(obj)
        name = obj.get("metadata", {}).get("name", "")
        path = object_path(kind, self._place(kind, None, obj), name, subresource)
        return await self._send("PUT", path, obj, _writing(dry_run, validation))

    async def update_status(self, obj: Object) -> Object:
        """Replace through the status subresource: the server keeps the spec it has."""
        return await self.update(obj, subresource="status")

    async def patch(
        self,
        kind: Kind | str,
        name: str,
        patch: Any,
        namespace: str | None = None,
        *,
        type: PatchType = "merge",
        subresource: str = "",
        dry_run: bool = False,
        manager: str = "",
        force: bool = False,
        validation: FieldValidation = "Warn",
    ) -> Object:
        """Patch what is there; in a merge patch a uid guards it (422), and a resourceVersion (409).

        ``apply`` also creates. It needs the ``manager`` who holds what the patch states, and takes
        fields from others only by ``force`` (409 without). It refuses fields that nobody knows;
        for the others ``validation`` is as in ``create``.
        """
        if type not in _PATCH_TYPES:
            raise ValueError(f"a patch is one of {', '.join(_PATCH_TYPES)}, not {type!r}")
        found = await self.kind(kind)
        path = object_path(found, self._place(found, namespace), name, subresource)
        query = query_of(fieldManager=manager, force=force)
        query += _writing(dry_run, "Strict" if type == "apply" else validation)
        return await self._send("PATCH", path, patch, query, _PATCH_TYPES[type])

    async def delete(
        self,
        kind: Kind | str,
        name: str,
        namespace: str | None = None,
        *,
        grace_period_s: int | None = None,
        propagation: str | None = None,
        uid: str | None = None,
        resource_version: str | None = None,
    ) -> Object:
        """Give the Status, or the object if it goes only later."""
        found = await self.kind(kind)
        options = delete_options(grace_period_s, propagation, uid, resource_version)
        path = object_path(found, self._place(found, namespace), name)
        return await self._send("DELETE", path, options)

    async def delete_collection(
        self,
        kind: Kind | str,
        namespace: str | None = None,
        *,
        label_selector: str = "",
        field_selector: str = "",
        grace_period_s: int | None = None,
        propagation: str | None = None,
    ) -> Object:
        """Delete all that match both selectors, in one namespace."""
        found = await self.kind(kind)
        query = query_of(labelSelector=label_selector, fieldSelector=field_selector)
        options = delete_options(grace_period_s, propagation, None, None)
        path = path_of(found, self._place(found, namespace))
        answer = await self._send("DELETE", path, options, query)
        return with_item_types(answer) if "items" in answer else answer

    def watch(
        self,
        kind: Kind | str,
        namespace: str | None = None,
        *,
        resource_version: str = "",
        label_selector: str = "",
        field_selector: str = "",
        bookmarks: bool = False,
        initial_events: bool = False,
        timeout_s: int = 0,
        credit: int = 64,
        accept: str = "application/json",
    ) -> Watch:
        """Watch at one server until it ends the watch; see ``Watch``.

        With ``initial_events`` what is there comes first, ended by a bookmark that carries
        ``k8s.io/initial-events-end``; ``timeout_s`` 0 is the server's own. Raises ``UnknownKind``:
        find custom kinds with ``kind``.
        """
        found = self._known(kind)
        query = query_of(
            watch="true",
            resourceVersion=resource_version,
            labelSelector=label_selector,
            fieldSelector=field_selector,
            allowWatchBookmarks=bookmarks or initial_events,
            sendInitialEvents=initial_events,
            resourceVersionMatch="NotOlderThan" if initial_events else "",
            timeoutSeconds=timeout_s,
        )
        request = ApiRequest("GET", path_of(found, namespace), query, accept=accept)
        return Watch(self.door, request, credit=credit)


def _writing(dry_run: bool, validation: FieldValidation) -> Query:
    """What every write may ask for; the server's own choice of validation is left out."""
    chosen = "" if validation == "Warn" else validation
    return query_of(dryRun="All" if dry_run else "", fieldValidation=chosen)


def delete_options(
    grace_period_s: int | None,
    propagation: str | None,
    uid: str | None,
    resource_version: str | None,
) -> Object:
    """Make a ``DeleteOptions`` that says only what was asked for."""
    options: Object = {"apiVersion": "v1", "kind": "DeleteOptions"}
    if grace_period_s is not None:
        options["gracePeriodSeconds"] = grace_period_s
    if propagation:
        options["propagationPolicy"] = propagation
    conditions = {"uid": uid, "resourceVersion": resource_version}
    preconditions = {name: value for name, value in conditions.items() if value}
    if preconditions:
        options["preconditions"] = preconditions
    return options
