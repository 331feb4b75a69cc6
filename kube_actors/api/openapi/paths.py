"""The ``paths`` of an OpenAPI v3 document: each resource's operations and their parameters.

kubectl reads three things here: the kind of a path, whether PATCH supports the ``fieldValidation``
and ``dryRun`` parameters, and which patch types it accepts.
"""

import re
from itertools import chain
from typing import Any

from kube_actors.api.data import parameter_description
from kube_actors.api.kinds import Kind, Subresource, schema_name
from kube_actors.api.openapi.schemas import (
    DELETE_OPTIONS,
    PATCH,
    STATUS,
    WATCH_EVENT,
    component_name,
    reference,
)

Document = dict[str, Any]
_PATCH_TYPES = (
    "application/json-patch+json",
    "application/merge-patch+json",
    "application/apply-patch+yaml",
    "application/strategic-merge-patch+json",
)
_WRITE = ("pretty", "dryRun", "fieldManager", "fieldValidation")
_DELETE = (
    "pretty",
    "dryRun",
    "gracePeriodSeconds",
    "ignoreStoreReadErrorWithClusterBreakingPotential",
    "orphanDependents",
    "propagationPolicy",
)
_WATCH = ("allowWatchBookmarks", "watch")
_LIST = (
    "pretty",
    *_WATCH,
    "continue",
    "fieldSelector",
    "labelSelector",
    "limit",
    "resourceVersion",
    "resourceVersionMatch",
    "sendInitialEvents",
    "timeoutSeconds",
)
_DELETE_MANY = (*_DELETE, *(name for name in _LIST[1:] if name not in _WATCH))
_LOG = (
    "pretty",
    "container",
    "follow",
    "insecureSkipTLSVerifyBackend",
    "limitBytes",
    "previous",
    "sinceSeconds",
    "stream",
    "tailLines",
    "timestamps",
)
_CONNECT = {
    "attach": ("container", "stderr", "stdin", "stdout", "tty"),
    "exec": ("command", "container", "stderr", "stdin", "stdout", "tty"),
    "portforward": ("ports",),
    "proxy": ("path",),
}
"""Parameters of the connect subresources."""
_TYPES = {
    **dict.fromkeys(
        (
            "allowWatchBookmarks",
            "follow",
            "force",
            "ignoreStoreReadErrorWithClusterBreakingPotential",
            "insecureSkipTLSVerifyBackend",
            "orphanDependents",
            "previous",
            "sendInitialEvents",
            "stderr",
            "stdin",
            "stdout",
            "timestamps",
            "tty",
            "watch",
        ),
        "boolean",
    ),
    **dict.fromkeys(
        (
            "gracePeriodSeconds",
            "limit",
            "limitBytes",
            "ports",
            "sinceSeconds",
            "tailLines",
            "timeoutSeconds",
        ),
        "integer",
    ),
}
_DESCRIPTIONS = {
    "connect": "connect {by} requests to {sub}{kind}",
    "delete": "delete {a}{kind}",
    "deletecollection": "delete collection of {kind}",
    "get": "read {sub}the specified {kind}",
    "list": "{watched} objects of kind {kind}",
    "patch": "partially update {sub}the specified {kind}",
    "post": "create {sub}{a}{kind}",
    "put": "replace {sub}the specified {kind}",
}
_WATCHED = "watch objects of kind {kind}. deprecated: use the 'watch' parameter of a list instead."
_NAMES = {"deletecollection": "delete", "get": "read", "post": "create", "put": "replace"}
"""The name of each action in an ``operationId``."""
_METHODS = {"create": "post", "update": "put"}
_EVERYWHERE = "ForAllNamespaces"
_NO_TYPE = "io.k8s.apimachinery.pkg.runtime.RawExtension"


def of_kind(kind: Kind) -> Document:
    """Return the OpenAPI ``paths`` entries of one resource and its subresources."""
    root = kind.root_path
    scope = "/namespaces/{namespace}" if kind.namespaced else ""
    base = f"{root}{scope}/{kind.plural}"
    found = {base: _collection(kind)}
    if "get" in kind.verbs:
        found[f"{base}/{{name}}"] = _item(kind)
    if kind.namespaced and "list" in kind.verbs:
        everywhere = _operation(kind, "list", _LIST, suffix=_EVERYWHERE)
        found[f"{root}/{kind.plural}"] = {"get": everywhere}
    for name in kind.subresources:
        sub = kind.subresource(name)
        if sub is not None:
            found[f"{base}/{{name}}/{name}"] = _sub(kind, sub)
    if (proxy := found.get(f"{base}/{{name}}/proxy")) is not None:
        found[f"{base}/{{name}}/proxy/{{path}}"] = {
            method: {**operation, "operationId": f"{operation['operationId']}WithPath"}
            for method, operation in proxy.items()
        }
    return _with_parameters(found)


def watches_of(kind: Kind) -> Document:
    """Return the OpenAPI ``paths`` entries of a resource's deprecated ``/watch`` URLs.

    Clients that were generated from the OpenAPI v2 document use them.
    """
    found: Document = {}
    for path in of_kind(kind) if "watch" in kind.verbs else ():
        if "/{name}/" in path:
            continue
        one, everywhere = path.endswith("/{name}"), kind.namespaced and "{namespace}" not in path
        operation = _operation(
            kind, "list", _LIST, answer=WATCH_EVENT, suffix=_EVERYWHERE if everywhere else ""
        )
        name = operation["operationId"].replace("list", "watch", 1).removesuffix(_EVERYWHERE)
        operation["operationId"] = (
            name + ("" if one else "List") + (_EVERYWHERE if everywhere else "")
        )
        operation["x-kubernetes-action"] = "watch" if one else "watchlist"
        operation["description"] = _WATCHED.format(kind=kind.kind)
        found[path.replace(f"/{kind.version}/", f"/{kind.version}/watch/", 1)] = {"get": operation}
    return _with_parameters(found)


def query_parameters() -> list[Document]:
    """Return the OpenAPI definition of every query parameter that the API accepts."""
    names = chain(_WRITE, ("force",), _DELETE, _LIST, _LOG, *_CONNECT.values())
    return [_parameter(name) for name in dict.fromkeys(names)]


def _with_parameters(found: Document) -> Document:
    for path, operations in found.items():
        parameters = [
            {"name": name, "in": "path", "required": True, "schema": {"type": "string"}}
            for name in ("namespace", "name", "path")
            if f"{{{name}}}" in path
        ]
        if parameters:
            operations["parameters"] = parameters
    return found


def _collection(kind: Kind) -> Document:
    operations: Document = {}
    if "list" in kind.verbs:
        operations["get"] = _operation(kind, "list", _LIST)
    if "create" in kind.verbs:
        operations["post"] = _operation(kind, "post", _WRITE, body=component_name(kind))
    if "deletecollection" in kind.verbs:
        operations["delete"] = _operation(
            kind, "deletecollection", _DELETE_MANY, body=DELETE_OPTIONS
        )
    return operations


def _item(kind: Kind) -> Document:
    operations: Document = {"get": _operation(kind, "get", ("pretty",))}
    if "update" in kind.verbs:
        operations["put"] = _operation(kind, "put", _WRITE, body=component_name(kind))
    if "patch" in kind.verbs:
        operations["patch"] = _operation(kind, "patch", (*_WRITE, "force"), body=PATCH)
    if "delete" in kind.verbs:
        operations["delete"] = _operation(kind, "delete", _DELETE, body=DELETE_OPTIONS)
    return operations


def _sub(kind: Kind, sub: Subresource) -> Document:
    name = schema_name(sub.group, sub.version, sub.kind)
    if sub.kind == kind.kind:
        name = component_name(kind)
    operations: Document = {}
    for verb in sub.verbs:
        method = _METHODS.get(verb, verb)
        body = {"put": name, "post": name, "patch": PATCH}.get(method, "")
        parameters = {"get": ("pretty",), "patch": (*_WRITE, "force")}.get(method, _WRITE)
        if sub.name in _CONNECT:
            made = _operation(
                kind, "connect", _CONNECT[sub.name], answer=_NO_TYPE, suffix=sub.name, by=method
            )
        else:
            taken = _LOG if sub.name == "log" else parameters
            made = _operation(kind, method, taken, body=body, answer=name, suffix=sub.name)
        made["x-kubernetes-group-version-kind"] = _identity(sub.group, sub.version, sub.kind)
        operations[method] = made
    return operations


def _identity(group: str, version: str, kind: str) -> Document:
    return {"group": group, "kind": kind, "version": version}


def _operation(
    kind: Kind,
    action: str,
    parameters: tuple[str, ...],
    *,
    body: str = "",
    answer: str = "",
    suffix: str = "",
    by: str = "",
) -> Document:
    """Build an operation; ``by`` is a connect operation's HTTP method, part of its id."""
    answer = answer or {
        "list": f"{component_name(kind)}List",
        "delete": component_name(kind) if kind.answers_deleted else STATUS,
        "deletecollection": STATUS,
    }.get(action, component_name(kind))
    content = {"application/json": {"schema": reference(answer)}}
    if answer == _NO_TYPE:
        content = {"*/*": {"schema": {"type": "string"}}}
    many = "Collection" if action == "deletecollection" else _title(by)
    scope = "Namespaced" if kind.namespaced and suffix != _EVERYWHERE else ""
    operation: Document = {
        "description": _description(kind, action, "" if suffix == _EVERYWHERE else suffix, by),
        "operationId": f"{_NAMES.get(action, action)}{title_of(kind.group)}{_title(kind.version)}"
        f"{many}{scope}{kind.kind}{_title(suffix)}",
        "tags": [f"{tag_of(kind.group)}_{kind.version}"],
        "parameters": [_parameter(name) for name in parameters],
        "responses": {"200": {"description": "OK", "content": content}},
        "x-kubernetes-action": action,
        "x-kubernetes-group-version-kind": _identity(kind.group, kind.version, kind.kind),
    }
    if body:
        operation["requestBody"] = _body(kind, body)
    return operation


def _description(kind: Kind, action: str, sub: str, by: str) -> str:
    """Describe an operation as kube-apiserver does."""
    article = "an " if kind.kind.startswith(tuple("AEIOU")) else "a "
    return _DESCRIPTIONS[action].format(
        a="" if kind.plural == kind.kind.lower() else article,
        by=by.upper(),
        kind=kind.kind,
        sub=sub and f"{sub} of ",
        watched="list or watch" if "watch" in kind.verbs else "list",
    )


def _body(kind: Kind, name: str) -> Document:
    types: tuple[str, ...] = ("*/*",)
    if name == PATCH:
        types = _PATCH_TYPES[:3] if kind.definition is not None else _PATCH_TYPES
    schema = {"schema": reference(name)}
    return {"content": dict.fromkeys(types, schema), "required": name != DELETE_OPTIONS}


def tag_of(group: str) -> str:
    """Return the OpenAPI tag of a group: its name in camel case."""
    first, *rest = re.split(r"[^A-Za-z0-9_]+", group.removesuffix(".k8s.io") or "core")
    return first + "".join(map(_title, rest))


def title_of(group: str) -> str:
    """Return a group's name as it appears in an ``operationId``."""
    return _title(tag_of(group))


def _title(text: str) -> str:
    return text[:1].upper() + text[1:]


def _parameter(name: str) -> Document:
    schema: Document = {"type": _TYPES.get(name, "string"), "uniqueItems": True}
    about = {"name": name, "in": "query", "schema": schema}
    description = parameter_description(name)
    return about if description is None else {"description": description, **about}
