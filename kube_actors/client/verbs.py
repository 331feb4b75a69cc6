"""The API verbs for objects of any kind: get, list, watch, create, update, patch, delete.

A ``kind`` is a ``Kind`` or any name that kubectl accepts, or a resource class: one that is
declared with ``custom_resource``, or a model of the official client. With a class or one of its
instances, a verb returns instances. Server errors raise ``StatusError``.
``ActorError`` means that no server responded, or that the outcome of a write is unknown.
"""

import builtins
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Literal, TypedDict, TypeVar, Unpack, overload

import anyio
import orjson

from kube_actors._base.near_miss import did_you_mean
from kube_actors.actor import Actor, Blob
from kube_actors.api import Kind, Kinds, Object, Propagation, StatusError, UnknownKind
from kube_actors.api.resource_classes import (
    Model,
    from_object,
    has_other_status,
    is_official,
    is_resource,
    resource_name,
    with_generated_fields,
)
from kube_actors.client.discovery import discover
from kube_actors.client.manifests import json_of, one_object, patch_data
from kube_actors.client.messages import ApiRequest, ApiResponse
from kube_actors.client.pager import PAGE_SIZE, list_pages, with_item_types
from kube_actors.client.paths import object_path, path_of
from kube_actors.client.transport import FailoverTransport, status_of
from kube_actors.client.watch import Watch
from kube_actors.serialization import checked

T = TypeVar("T")
M = TypeVar("M", bound=Model)
INSTANCE_MANAGER = "kube-actors-instance"
"""The field manager that creates and updates instances; ``apply`` may clear its fields."""
PatchType = Literal["merge", "json", "strategic", "apply"]
_PATCH_TYPES = {
    "apply": "application/apply-patch+yaml",
    "merge": "application/merge-patch+json",
    "json": "application/json-patch+json",
    "strategic": "application/strategic-merge-patch+json",
}
FieldValidation = Literal["Strict", "Warn", "Ignore"]
_NAMESPACE = re.compile("[a-z0-9-]*")
_NOT_YAML = re.compile(r"[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]")
"""The server parses an apply as YAML, which rejects or changes these unless they are escaped."""
_NONE: frozenset[str] = frozenset()
_SERVED_ATTEMPTS, _SERVED_POLL_S = 50, 0.1
Query = tuple[tuple[str, str], ...]


class _Patching(TypedDict, total=False):
    type: PatchType
    subresource: str
    dry_run: bool
    manager: str
    force: bool
    validation: FieldValidation


class _Watching(TypedDict, total=False):
    resource_version: str
    label_selector: str
    field_selector: str
    bookmarks: bool
    initial_events: bool
    timeout_s: int
    credit: int
    accept: str
    with_fields: Sequence[str]


def query_of(**options: str | int | bool | None) -> Query:
    """Build URL query parameters from keywords, leaving out empty, zero, False and None values."""
    return tuple(
        (name, "true" if value is True else str(value)) for name, value in options.items() if value
    )


class Verbs:
    """The basic Kubernetes API client: get, list, watch, create, update, patch and delete.

    ``kinds`` holds the resource types that it knows; API discovery adds custom ones on demand.
    """

    def __init__(
        self, transport: FailoverTransport, kinds: Kinds, namespace: str = "default"
    ) -> None:
        self.namespace = namespace
        self.transport = transport
        self.kinds = kinds
        self._defined = _NONE

    @property
    def actor(self) -> Actor:
        """The actor on whose behalf this client sends requests; it also seeds the retry jitter."""
        return self.transport.actor

    @checked
    async def kind(self, kind: Kind | str | type) -> Kind:
        """Resolve a name such as ``deploy`` to its ``Kind``, running API discovery if necessary.

        Raises ``UnknownKind``.
        """
        return await self._kind(kind)

    async def _kind(self, kind: Kind | str | type) -> Kind:
        if isinstance(kind, type):
            kind = resource_name(kind)
        with suppress(UnknownKind):
            return self._known(kind)
        # A definition that this client has just written is served a moment later.
        is_new = str(kind).lower().partition(".")[0] in self._defined
        for left in reversed(range(_SERVED_ATTEMPTS if is_new else 1)):
            kinds = await self.discover()
            with suppress(UnknownKind):
                return kinds.find(str(kind))
            if left:
                await anyio.sleep(_SERVED_POLL_S)
        error = UnknownKind(str(kind))
        names = (name for each in kinds.all() for name in (each.plural, each.singular))
        error.args = (f"{error}{did_you_mean(str(kind), names)}",)
        raise error

    def _note_definition(self, definition: Object) -> None:
        names = definition["spec"]["names"]
        words = {names["plural"], names["kind"].lower(), *(names.get("shortNames") or ())}
        is_gone = "deletionTimestamp" in definition["metadata"]
        self._defined = self._defined - words if is_gone else self._defined | words

    def _known(self, kind: Kind | str | type) -> Kind:
        if isinstance(kind, Kind):
            return kind
        return self.kinds.find(resource_name(kind))

    def _place(
        self, kind: Kind, namespace: str | None, obj: Mapping[str, Any] | None = None
    ) -> str | None:
        """Choose the namespace: the one given, the object's own, else the client's."""
        if not kind.namespaced:
            return None
        own = (obj or {}).get("metadata", {}).get("namespace")
        return namespace or own or self.namespace

    @checked
    async def kind_of(self, obj: Mapping[str, Any] | Model | str | Path) -> Kind:
        """Return the kind of an object, which has any form that ``create`` takes.

        Raises:
            UnknownKind: The server does not serve it.
            TypeError: ``obj`` is not a manifest, or its metadata is not a mapping.
            ValueError: ``apiVersion`` or ``kind`` is missing.
        """
        return await self._kind_of(await one_object(obj))

    async def _kind_of(self, obj: Mapping[str, Any]) -> Kind:
        for field in ("apiVersion", "kind"):
            if not isinstance(obj.get(field), str):
                raise ValueError(f"Object {field!r} is missing")
        if not isinstance(obj.get("metadata", {}), Mapping):
            raise TypeError(f"an object's metadata must be a dict, not {obj['metadata']!r}")
        try:
            return self.kinds.of(obj)
        except UnknownKind:
            return (await self.discover()).of(obj)

    async def discover(self) -> Kinds:
        """Run API discovery, update ``kinds`` and return it."""
        self.kinds = await discover(self._get_path, self.kinds)
        return self.kinds

    @checked
    async def raw(self, request: ApiRequest) -> ApiResponse:
        """Send an ``ApiRequest`` and return the response, even if it has an error status.

        Raises ``ActorError`` if no server responds or the outcome of a write is unknown.
        """
        return await self.transport.request(request)

    async def _call(self, request: ApiRequest) -> Any:
        response = await self.transport.request(request)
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
        text = json_of(body, "the patch" if method == "PATCH" else "the object")
        if content_type == _PATCH_TYPES["apply"] and (not text.isascii() or b"\x7f" in text):
            text = _NOT_YAML.sub(lambda found: f"\\u{ord(found[0]):04x}", text.decode()).encode()
        answer: Object = await self._call(ApiRequest(method, path, query, content_type, Blob(text)))
        if answer.get("kind") == "CustomResourceDefinition" and "dryRun" not in dict(query):
            self._note_definition(answer)
        return answer

    async def _send_manifest(
        self,
        method: str,
        path: str,
        body: Any,
        query: Query = (),
        content_type: str = "application/json",
    ) -> Object:
        """Send an object, and generate its random defaults if the server lacks their class."""
        try:
            return await self._send(method, path, body, query, content_type)
        except StatusError as error:
            if error.code != 422 or not isinstance(body, dict):
                raise
            if (filled := with_generated_fields(body)) == body:
                raise
        if method != "POST":
            try:
                filled = with_generated_fields(body, await self._get_path(path))
            except StatusError as error:
                if error.code != 404:
                    raise
        return await self._send(method, path, filled, query, content_type)

    async def _get_path(self, path: str, accept: str = "application/json") -> Object:
        answer: Object = await self._call(ApiRequest("GET", path, accept=accept))
        return answer

    @overload
    async def get(
        self,
        kind: Kind | str,
        name: str,
        namespace: str | None = None,
        *,
        subresource: str = "",
        resource_version: str = "",
    ) -> Object: ...
    @overload
    async def get(
        self, kind: type[T], name: str, namespace: str | None = None, *, resource_version: str = ""
    ) -> T: ...
    @checked
    async def get(
        self,
        kind: Kind | str | type,
        name: str,
        namespace: str | None = None,
        *,
        subresource: str = "",
        resource_version: str = "",
    ) -> Any:
        """Return one object: a dict, or an instance if ``kind`` is a resource class.

        Args:
            kind: A name such as "pods", a ``Kind``, or a resource class: one that is declared with
                ``custom_resource``, or a model of the official client, such as ``V1Pod``.
            name: The object's name.
            namespace: Defaults to the client's.
            subresource: A subresource to read, such as "scale".
            resource_version: Empty for the latest state; "0" allows a cached one.

        Raises:
            StatusError: 404 if the object does not exist.
            ValueError: The class rejects the object.
        """
        found = await self._kind(kind)
        path = object_path(found, self._place(found, namespace), name, subresource)
        query = query_of(resourceVersion=resource_version)
        return _typed(kind, await self._call(ApiRequest("GET", path, query)), subresource)

    @overload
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
    ) -> Object: ...
    @overload
    async def list(
        self,
        kind: type[T],
        namespace: str | None = None,
        *,
        label_selector: str = "",
        field_selector: str = "",
        resource_version: str = "",
    ) -> builtins.list[T]: ...
    @checked
    async def list(
        self,
        kind: Kind | str | type,
        namespace: str | None = None,
        *,
        label_selector: str = "",
        field_selector: str = "",
        resource_version: str = "",
        limit: int = 0,
        continue_: str = "",
    ) -> Any:
        """List objects.

        Args:
            kind: As in ``get``.
            namespace: None means all namespaces.
            label_selector: A selector string such as "app=web".
            field_selector: A selector string such as "spec.nodeName=node-1".
            resource_version: Empty for the latest state.
            limit: Page size; 0 returns everything.
            continue_: The continue token of the previous page.

        Returns:
            The List object, with the objects in ``items``. If ``kind`` is a resource class, a
            Python list of its instances.

        Raises:
            ValueError: The class rejects an object, or was given with ``limit`` or ``continue_``.
        """
        if isinstance(kind, type) and (limit or continue_):
            raise ValueError("a list of instances has no continue token: use items(), which pages")
        found = await self._kind(kind)
        query = query_of(
            labelSelector=label_selector,
            fieldSelector=field_selector,
            resourceVersion=resource_version,
            limit=limit,
        ) + query_of(**{"continue": continue_})
        page = with_item_types(
            await self._call(ApiRequest("GET", _collection(found, namespace), query))
        )
        return [from_object(kind, obj) for obj in page["items"]] if isinstance(kind, type) else page

    @checked
    async def list_all(
        self,
        kind: Kind | str | type,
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
                await self._kind(kind),
                namespace,
                label_selector=label_selector,
                field_selector=field_selector,
                limit=limit,
                continue_=token,
            )

        return await list_pages(page, page_size)

    @overload
    async def create(
        self,
        obj: Object | str | Path,
        *,
        namespace: str | None = None,
        dry_run: bool = False,
        validation: FieldValidation = "Warn",
    ) -> Object: ...
    @overload
    async def create(
        self,
        obj: M,
        *,
        namespace: str | None = None,
        dry_run: bool = False,
        validation: FieldValidation = "Warn",
    ) -> M: ...
    @checked
    async def create(
        self,
        obj: Object | Model | str | Path,
        *,
        namespace: str | None = None,
        dry_run: bool = False,
        validation: FieldValidation = "Warn",
    ) -> Any:
        """Create an object and return it as stored.

        Args:
            obj: A dict; YAML or JSON with one object, as a string or a file; or an instance of a
                resource class, for which an instance is returned.
            namespace: Defaults to the object's, then to the client's.
            dry_run: Validate without persisting.
            validation: Unknown fields are dropped, or rejected with a 400 if this is "Strict".
        """
        return await self._write("POST", obj, namespace, "", _writing(dry_run, validation))

    async def _write(
        self, method: str, obj: object, namespace: str | None, subresource: str, query: Query
    ) -> Any:
        data = await one_object(obj)
        is_custom = data is not obj and is_resource(obj)
        kind = await (self._kind(type(obj)) if is_custom else self._kind_of(data))
        place = self._place(kind, namespace, data)
        if method == "POST":
            path = path_of(kind, place)
        else:
            path = object_path(kind, place, data.get("metadata", {}).get("name", ""), subresource)
        if not is_custom:
            stored = await self._send_manifest(method, path, data, query)
            is_model = data is not obj and is_official(type(obj))
            return _typed(type(obj), stored, subresource) if is_model else stored
        query += query_of(fieldManager=INSTANCE_MANAGER)
        stored = await self._send(method, path, data, query)
        is_status = subresource == "status"
        self._warn_of_lost_nulls(data, stored, is_status=is_status)
        if not is_status and has_other_status(obj, stored):
            self._warn_of_status("update" if method == "PUT" else "create", stored)
        return from_object(type(obj), stored)

    def _warn(self, stored: Object, text: str) -> None:
        if self.transport.warnings:
            self.transport.warnings.say(f"{stored['kind']} {stored['metadata']['name']}", text)

    def _warn_of_status(self, verb: str, stored: Object) -> None:
        remedy = "write a status with update_status"
        self._warn(stored, f"{verb} ignores the status of a {stored['kind']}: {remedy}")

    def _warn_of_lost_nulls(self, sent: Object, stored: Object, *, is_status: bool = False) -> None:
        sent = {key: value for key, value in sent.items() if (key == "status") == is_status}
        if paths := ", ".join(_lost_nulls(sent, stored)):
            remedy = f"apply crd_of({stored['kind']}) to allow None"
            self._warn(stored, f"None was not stored in {paths}: {remedy}")

    @overload
    async def update(
        self,
        obj: Object | str | Path,
        *,
        namespace: str | None = None,
        subresource: str = "",
        dry_run: bool = False,
        validation: FieldValidation = "Warn",
    ) -> Object: ...
    @overload
    async def update(
        self,
        obj: M,
        *,
        namespace: str | None = None,
        subresource: str = "",
        dry_run: bool = False,
        validation: FieldValidation = "Warn",
    ) -> M: ...
    @checked
    async def update(
        self,
        obj: Object | Model | str | Path,
        *,
        namespace: str | None = None,
        subresource: str = "",
        dry_run: bool = False,
        validation: FieldValidation = "Warn",
    ) -> Any:
        """Replace an object and return it as stored.

        Args:
            obj: The new object, as in ``create``.
            namespace: Defaults to the object's, then to the client's.
            subresource: A subresource to write, such as "status".
            dry_run: Validate without persisting.
            validation: As in ``create``.

        Raises:
            StatusError: 409 if ``obj`` has an outdated resourceVersion.
        """
        return await self._write("PUT", obj, namespace, subresource, _writing(dry_run, validation))

    @overload
    async def update_status(
        self, obj: Object | str | Path, *, namespace: str | None = None
    ) -> Object: ...
    @overload
    async def update_status(self, obj: M, *, namespace: str | None = None) -> M: ...
    @checked
    async def update_status(
        self, obj: Object | Model | str | Path, *, namespace: str | None = None
    ) -> Any:
        """Update an object through its ``status`` subresource; the spec is left unchanged."""
        return await self.update(obj, namespace=namespace, subresource="status")

    @overload
    async def patch(
        self,
        kind: Kind | str,
        name: str,
        patch: Any,
        namespace: str | None = None,
        **options: Unpack[_Patching],
    ) -> Object: ...
    @overload
    async def patch(
        self,
        kind: type[T],
        name: str,
        patch: Any,
        namespace: str | None = None,
        **options: Unpack[_Patching],
    ) -> T: ...
    @checked
    async def patch(
        self,
        kind: Kind | str | type,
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
    ) -> Any:
        """Patch an object and return the result, which is an instance if ``kind`` is a class.

        Args:
            kind: As in ``get``.
            name: The object's name.
            patch: The patch, as data or in any form that ``create`` takes. In a merge patch, a uid
                (422 on mismatch) or a resourceVersion (409) acts as a precondition.
            namespace: Defaults to the client's.
            type: "merge", "json", "strategic" or "apply". Server-side apply also creates the
                object, and always rejects unknown fields.
            subresource: A subresource to patch.
            dry_run: Validate without persisting.
            manager: The field manager; required for "apply".
            force: For "apply": take over fields that others own instead of failing with a 409.
            validation: As in ``create``.

        Raises:
            ValueError: ``type`` is unknown.
        """
        if type not in _PATCH_TYPES:
            raise ValueError(f"type takes one of {', '.join(_PATCH_TYPES)}, not {type!r}")
        if type == "apply" and validation == "Ignore":
            raise ValueError(
                "server-side apply always rejects unknown fields: leave out validation='Ignore'"
            )
        found = await self._kind(kind)
        path = object_path(found, self._place(found, namespace), name, subresource)
        query = query_of(fieldManager=manager, force=force)
        query += _writing(dry_run, "Strict" if type == "apply" else validation)
        send = self._send_manifest if type == "apply" else self._send
        stored = await send("PATCH", path, await patch_data(patch), query, _PATCH_TYPES[type])
        return _typed(kind, stored, subresource)

    @checked
    async def delete(
        self,
        kind: Kind | str | type,
        name: str,
        namespace: str | None = None,
        *,
        grace_period_s: int | None = None,
        propagation: Propagation | None = None,
        uid: str | None = None,
        resource_version: str | None = None,
    ) -> Object:
        """Delete an object.

        Args:
            kind: As in ``get``.
            name: The object's name.
            namespace: Defaults to the client's.
            grace_period_s: Overrides the termination grace period.
            propagation: "Foreground", "Background" or "Orphan".
            uid: Delete only if the object has this UID.
            resource_version: Delete only if the object has this resourceVersion.

        Returns:
            A Status, or the object if its removal is deferred.
        """
        found = await self._kind(kind)
        options = delete_options(grace_period_s, propagation, uid, resource_version)
        path = object_path(found, self._place(found, namespace), name)
        return await self._send("DELETE", path, options)

    @checked
    async def delete_collection(
        self,
        kind: Kind | str | type,
        namespace: str | None = None,
        *,
        label_selector: str = "",
        field_selector: str = "",
        grace_period_s: int | None = None,
        propagation: Propagation | None = None,
    ) -> Object:
        """Delete all objects of a kind in one namespace that match the label and field
        selectors.
        """
        found = await self._kind(kind)
        query = query_of(labelSelector=label_selector, fieldSelector=field_selector)
        options = delete_options(grace_period_s, propagation, None, None)
        if namespace and not found.namespaced:
            raise ValueError(
                f"{found.plural} are in no namespace, so this would delete them in the whole "
                f"cluster: leave out namespace={namespace!r}, or use delete for a single object"
            )
        path = _collection(found, self._place(found, namespace))
        answer = await self._send("DELETE", path, options, query)
        return with_item_types(answer) if "items" in answer else answer

    @overload
    def watch(
        self, kind: Kind | str, namespace: str | None = None, **options: Unpack[_Watching]
    ) -> Watch[Object]: ...
    @overload
    def watch(
        self, kind: type[T], namespace: str | None = None, **options: Unpack[_Watching]
    ) -> Watch[T]: ...
    @checked
    def watch(
        self,
        kind: Kind | str | type,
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
        with_fields: Sequence[str] = (),
    ) -> Watch[Any]:
        """Return a ``Watch`` on one API server, which lasts until that server ends it.

        Enter it with ``async with``. It begins with an ADDED event for each object that exists.

        Args:
            kind: As in ``list``. For a class, ``event.decode()`` returns instances.
            namespace: None means all namespaces.
            resource_version: Report only the changes after this version.
            label_selector: As in ``list``.
            field_selector: As in ``list``.
            bookmarks: Request BOOKMARK events.
            initial_events: Send existing objects first, followed by a bookmark annotated with
                ``k8s.io/initial-events-end``.
            timeout_s: Server-side timeout; 0 uses the server's default.
            credit: The stream's flow control window.
            accept: The media type of the events' objects.
            with_fields: A hint for watches that accept ``STORED``; see ``Informer``.

        Raises:
            UnknownKind: On entry, if the server does not serve the kind.
        """
        query = query_of(
            watch="true",
            resourceVersion=resource_version,
            labelSelector=label_selector,
            fieldSelector=field_selector,
            allowWatchBookmarks=bookmarks or initial_events,
            sendInitialEvents=initial_events,
            resourceVersionMatch="NotOlderThan" if initial_events else "",
            timeoutSeconds=timeout_s,
            withFields=",".join(with_fields),
        )

        def request(found: Kind) -> ApiRequest:
            return ApiRequest("GET", _collection(found, namespace), query, accept=accept)

        async def after_discovery() -> ApiRequest:
            return request(await self._kind(kind))

        try:
            return Watch(self.transport, request(self._known(kind)), credit=credit, kind=kind)
        except UnknownKind:
            return Watch(self.transport, after_discovery, credit=credit, kind=kind)


def _typed(kind: object, obj: Object, subresource: str) -> Any:
    """Convert a response to the class ``kind``, unless it is a ``Scale`` and not the object."""
    return obj if subresource == "scale" else from_object(kind, obj)


def _lost_nulls(sent: Object, stored: Object) -> Iterator[str]:
    """Yield the paths of the nulls that the server dropped, as it does under an earlier CRD."""
    for key, value in sent.items():
        if value is None and stored.get(key, "") is not None:
            yield key
        elif isinstance(value, dict) and isinstance(stored.get(key), dict):
            yield from (f"{key}.{path}" for path in _lost_nulls(value, stored[key]))


def _collection(kind: Kind, namespace: str | None) -> str:
    """Return the path of a collection. The server answers for any namespace, with no objects."""
    if namespace and not _NAMESPACE.fullmatch(namespace):
        raise ValueError(f"no namespace can be called {namespace!r}: pass a name, or None")
    return path_of(kind, namespace)


def _writing(dry_run: bool, validation: FieldValidation) -> Query:
    """Return the query options common to all writes, omitting the default validation."""
    chosen = "" if validation == "Warn" else validation
    return query_of(dryRun="All" if dry_run else "", fieldValidation=chosen)


def delete_options(
    grace_period_s: int | None,
    propagation: str | None,
    uid: str | None,
    resource_version: str | None,
) -> Object:
    """Return a ``DeleteOptions`` with only the given fields."""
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
