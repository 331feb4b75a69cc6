"""Every way to ask about an object, whatever is in it: verbs, metadata, options, paths and types.

Each is asked of an object of its own, which is absent, present, or waits for a finalizer.
In what is sent ``$name``, ``$uid`` and ``$version`` are that object's.
"""

import re
from collections.abc import Iterator
from typing import Any

from attrs import frozen

from kube_actors.api import Object

JSON = "application/json"
MERGE = "application/merge-patch+json"
JSON_PATCH = "application/json-patch+json"
STRATEGIC = "application/strategic-merge-patch+json"
APPLY = "application/apply-patch+yaml"
OTHER_UID = "00000000-0000-0000-0000-000000000000"
PAST = "2020-01-01T00:00:00Z"
_OWNER = {"apiVersion": "v1", "kind": "Node", "name": "n", "uid": OTHER_UID}
_HELD = {"manager": "m", "operation": "Update", "apiVersion": "v1", "fieldsType": "FieldsV1"}

METADATA: dict[str, list[Any]] = {
    "resourceVersion": ["", "0", "00", "1", "$version", "0$version", "999999999", "-1", "x", 1],
    "uid": ["", "$uid", OTHER_UID],
    "name": ["", "other"],
    "generateName": ["g-", "G!"],
    "namespace": ["", "default", "kube-system"],
    "generation": [-1, 7],
    "selfLink": ["/x"],
    "creationTimestamp": [None, PAST, "x"],
    "deletionTimestamp": [None, PAST],
    "deletionGracePeriodSeconds": [None, 0, 5],
    "finalizers": [None, ["a.b/new"], ["plain"], ["orphan", "foregroundDeletion"]],
    "ownerReferences": [[_OWNER], [_OWNER, _OWNER], [{"name": "n"}]],
    "managedFields": [[], [{}], [{"manager": "m"}], [_HELD | {"fieldsV1": {"f:metadata": {}}}]],
}
TYPES: list[Object] = [
    {"apiVersion": None, "kind": None},
    {"apiVersion": None},
    {"kind": None},
    {"apiVersion": "v2"},
    {"apiVersion": "a/b/c"},
    {"apiVersion": "v1", "kind": "Secret"},
    {"kind": "Unknown"},
    {"metadata": None},
    {"unknown": 1},
]
WRITING = [
    *("dryRun=All", "dryRun=", "dryRun=x", "dryRun=All&dryRun=All"),
    *("fieldManager=%01", "fieldManager=" + "m" * 129, "force=true", "force=false"),
    *("fieldValidation=Strict", "fieldValidation=x", "timeout=x", "timeout=5s", "unknown=1"),
]
DELETING: list[Object] = [
    *({"gracePeriodSeconds": each} for each in (-1, 0, 5, 60, "x")),
    *({"propagationPolicy": each} for each in ("Orphan", "Foreground", "Background", "", "x")),
    *({"orphanDependents": each} for each in (True, False)),
    *({"dryRun": each} for each in (["All"], ["All", "All"], ["x"], [])),
    {"orphanDependents": True, "propagationPolicy": "Orphan"},
]
PRECONDITIONS: list[Object] = [
    *({"uid": each} for each in ("", "$uid", OTHER_UID)),
    *({"resourceVersion": each} for each in ("", "0", "1", "$version")),
]
READING = [
    *(f"resourceVersion={each}" for each in ("", "0", "$version", "-1", "x")),
    *(f"resourceVersionMatch={each}" for each in ("Exact", "NotOlderThan", "x")),
    *(f"resourceVersion=$version&resourceVersionMatch={each}" for each in ("Exact", "x")),
    *("limit=-1", "limit=0", "limit=1", "limit=x", "continue=x", "timeoutSeconds=x"),
    *("labelSelector=a%20b", "labelSelector=a%3E1", "fieldSelector=x%3Dy", "fieldSelector=x"),
    *("fieldSelector=metadata.namespace%3Ddefault", "fieldSelector=metadata.name!%3D$name"),
    *("sendInitialEvents=true", "allowWatchBookmarks=x", "watch=false", "watch=0", "pretty=x"),
]
_AS = "application/json;g=meta.k8s.io;v={};as={}"
ACCEPTED = [
    *("", "*/*", "text/html", "application/yaml", "application/cbor", "x"),
    *(f"text/html,{JSON};q=0.1", f"{JSON};q=0.1,application/yaml", f"{JSON};stream=watch"),
    *(_AS.format("v1", each) for each in ("Table", "PartialObjectMetadata", "Unknown")),
    *(_AS.format("v1", "PartialObjectMetadataList"), _AS.format("v1beta1", "Table")),
]
OPERATIONS: list[Any] = [
    *([], {}, None, [1], [{}], [{"op": "x", "path": "/a"}]),
    *([{"op": op, "path": "/metadata/x/y", "value": 1}] for op in ("add", "remove", "replace")),
    *([{"op": "test", "path": "/metadata/name", "value": each}] for each in ("$name", "x")),
    *([{"op": "remove", "path": path}] for path in ("/metadata", "/metadata/name", "/kind")),
    *([{"op": "remove", "path": f"/metadata/{each}"}] for each in ("uid", "resourceVersion")),
]
_BY_KIND = re.compile(
    r"\w+ (PUT|DELETE) (object|collection) plain|present PUT object resourceVersion='\$version'"
    r"|absent POST collection (generation=7|finalizers=\['plain'\])"
    r"|present PATCH object(/status)? merge (finalizers=\['a.b/new'\]|deletionTimestamp='.*"
    r"|ownerReferences=\[[^}]*uid[^}]*}\]|generateName='g-')"
)
BELOW = ["", "/", "/status", "/scale", "/unknown"]
_SCALE = {"apiVersion": "autoscaling/v1", "kind": "Scale", "spec": {"replicas": 3}}
_EVICTION = {"apiVersion": "policy/v1", "kind": "Eviction"}
_BINDING = {"apiVersion": "v1", "kind": "Binding", "target": {"name": "other"}}
_SCALING = [("PUT", "/scale", _SCALE), ("PATCH", "/scale", _SCALE)]
PARTS: dict[str, list[tuple[str, str, Object]]] = {
    "Deployment": _SCALING,
    "Thing": _SCALING,
    "Pod": [("POST", "/eviction", _EVICTION), ("POST", "/binding", _BINDING)],
    "Namespace": [("PUT", "/finalize", {"apiVersion": "v1", "kind": "Namespace"})],
}
"""Subresources with ways of their own: method, path and a body."""


@frozen
class Asking:
    """``below`` follows the object's path, None is its collection; bytes are sent as they are."""

    state: str
    method: str
    what: str
    body: Any = None
    query: str = ""
    below: str | None = ""
    content_type: str = JSON
    accept: str = JSON

    def __str__(self) -> str:
        where = "collection" if self.below is None else f"object{self.below}"
        return f"{self.state} {self.method} {where} {self.what}"


def every_way(valid: Object) -> Iterator[Asking]:
    """Give them all for an object without metadata; no two are spelled alike."""
    whole = valid | {"metadata": {"name": "$name", "labels": {"a": "new", "of": "$name"}}}
    yield from _writes(whole)
    yield from _deletions()
    for part in PARTS.get(valid["kind"], ()):
        yield from _parts(*part)
    for state in ("absent", "present"):
        yield from _reads(state)
        for below in (None, *BELOW):
            for method in ("GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"):
                body = whole if method[0] == "P" else None
                kind = MERGE if method == "PATCH" else JSON
                yield Asking(state, method, "plain", body, "labelSelector=of%3D$name", below, kind)
    for each in OPERATIONS:
        yield Asking("present", "PATCH", f"json {each}", each, content_type=JSON_PATCH)


def by_kind(valid: Object) -> Iterator[Asking]:
    """Give those of them that each kind answers by a strategy of its own."""
    return (way for way in every_way(valid) if _BY_KIND.fullmatch(str(way)))


def _writes(whole: Object) -> Iterator[Asking]:
    current = _with(whole, resourceVersion="$version")
    for state, method, name, kind, below in (
        ("absent", "POST", "", JSON, None),
        ("absent", "PUT", "", JSON, ""),
        ("absent", "PATCH", "apply ", APPLY, ""),
        ("present", "PUT", "", JSON, ""),
        ("present", "PUT", "", JSON, "/status"),
        ("present", "PATCH", "merge ", MERGE, ""),
        ("present", "PATCH", "merge ", MERGE, "/status"),
        ("present", "PATCH", "strategic ", STRATEGIC, ""),
        ("present", "PATCH", "apply ", APPLY, ""),
        ("going", "PUT", "", JSON, ""),
        ("going", "PATCH", "merge ", MERGE, ""),
    ):
        base = current if method == "PUT" and state != "absent" else whole
        by = "fieldManager=other&force=true" if kind == APPLY else ""
        bodies = [(f"{k}={v!r}", _with(base, **{k: v})) for k in METADATA for v in METADATA[k]]
        plain = state != "going" and not below
        bodies += ((str(each), base | each) for each in TYPES * plain)
        junk = (b"", b"[]", b"{", *([b"{}"] * (method != "POST")))
        bodies += ((str(each), each) for each in junk * plain)
        for what, body in bodies:
            yield Asking(state, method, name + what, body, by, below, kind)
        for query in WRITING * plain:
            both = f"{query}&fieldManager=other" if kind == APPLY else query
            yield Asking(state, method, f"{name}?{query[:30]}", base, both, below, kind)
        for other in ("", "text/plain", "application/yaml", f"{kind}; charset=utf-8") * plain:
            yield Asking(state, method, f"{name}as {other}", base, by, below, other)


def _parts(method: str, below: str, valid: Object) -> Iterator[Asking]:
    whole, kind = valid | {"metadata": {"name": "$name"}}, MERGE if method == "PATCH" else JSON
    named = ("resourceVersion", "uid", "name", "namespace")
    bodies = [
        (f"{key}={each!r}", _with(whole, **{key: each})) for key in named for each in METADATA[key]
    ]
    others = [*TYPES, {"spec": None}, {"spec": {"replicas": -1}}]
    if below == "/eviction":
        # One that can never hold is tried again for ten seconds there.
        options = (*DELETING, {"preconditions": {"uid": "$uid", "resourceVersion": "$version"}})
        others += ({"deleteOptions": each} for each in options)
    for what, body in (*bodies, *((str(each), whole | each) for each in others)):
        yield Asking("present", method, what, body, "", below, kind)
    for state in ("absent", "present", "going"):
        for query in ("", "dryRun=All", "dryRun=x"):
            yield Asking(state, method, f"its own ?{query}", whole, query, below, kind)


def _deletions() -> Iterator[Asking]:
    for state, below in (("present", ""), ("going", ""), ("present", None)):
        chosen = "labelSelector=of%3D$name" if below is None else ""
        for options in DELETING:
            query = "&".join(
                f"{key}={each}"
                for key, value in options.items()
                for each in (value if isinstance(value, list) else [value])
            )
            yield Asking(state, "DELETE", str(options), options, chosen, below)
            yield Asking(state, "DELETE", f"?{query}", None, f"{query}&{chosen}", below)
            if query:
                yield Asking(state, "DELETE", f"{{}} ?{query}", {}, f"{query}&{chosen}", below)
        bodies = [{"preconditions": each} for each in PRECONDITIONS]
        bodies += ({"kind": each, "apiVersion": "v1"} for each in ("DeleteOptions", "Secret"))
        for body in (*bodies, {"unknown": 1}, b"{", b"null", b"[]"):
            yield Asking(state, "DELETE", str(body), body, chosen, below)


def _reads(state: str) -> Iterator[Asking]:
    for method, below in (("GET", ""), ("GET", None), ("DELETE", None)):
        chosen = "labelSelector=of%3D$name" if below is None else ""
        for query in READING:
            both = f"{query},of%3D$name" if query.startswith("label") else f"{query}&{chosen}"
            yield Asking(state, method, f"?{query}", None, both, below)
        for each in ACCEPTED:
            yield Asking(state, method, f"for {each}", None, chosen, below, accept=each)


def _with(obj: Object, **metadata: Any) -> Object:
    return obj | {"metadata": obj["metadata"] | metadata}
