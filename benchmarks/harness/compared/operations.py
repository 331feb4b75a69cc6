"""The API requests that the client benchmark sends, and the objects that they need."""

from typing import Any, Literal

import attrs

type Object = dict[str, Any]

WEBHOOK_LABEL = "bench.example.com/validated"
LISTED = {"small": 10, "large": 1000}
"""The namespaces that are listed and watched, and their numbers of ConfigMaps."""
RESOURCES = {
    "ConfigMap": ("v1", "configmaps"),
    "PodTemplate": ("v1", "podtemplates"),
    "Route": ("bench.example.com/v1", "routes"),
}


@attrs.frozen
class Operation:
    """A timed series of API requests: one request with ``verb`` for each of ``objects``.

    A list or a watch takes only the kind and the namespace of its object, and reads ``expected``
    items.
    """

    name: str
    verb: Literal["create", "get", "apply", "list", "watch"]
    objects: list[Object]
    expected: int = 0


def operations(namespace: str, share: float) -> list[Operation]:
    """Return all operations; they write to ``namespace``. ``share`` scales the request counts."""
    made: list[Operation] = []

    def add(name: str, verb: Any, count: int, kind: str, fields: Object, **metadata: Any) -> None:
        names = [f"o{len(made)}-{number}" for number in range(max(1, int(count * share)))]
        objects = [_object(kind, namespace, each, **metadata) | fields for each in names]
        made.append(Operation(name, verb, objects))

    add("create a small ConfigMap", "create", 200, "ConfigMap", _data(1, 100))
    made.append(Operation("get a small ConfigMap", "get", made[-1].objects))
    add("create a large ConfigMap", "create", 20, "ConfigMap", _data(200, 1000))
    made.append(Operation("get a large ConfigMap", "get", made[-1].objects))
    add("create a large PodTemplate", "create", 20, "PodTemplate", _template(10, 30))
    add("create a small object with CEL rules", "create", 100, "Route", _route(2))
    add("create a large object with CEL rules", "create", 10, "Route", _route(300))
    labels = {WEBHOOK_LABEL: "yes"}
    add("create through a webhook", "create", 100, "ConfigMap", _data(1, 100), labels=labels)
    for size, count, shape in (("small", 60, (1, 2)), ("large", 10, (10, 30))):
        add(f"apply a {size} PodTemplate", "apply", count, "PodTemplate", _template(*shape))
        changed = [each | _template(*shape, image="app:2") for each in made[-1].objects]
        made.append(Operation(f"apply a change to a {size} PodTemplate", "apply", changed))
    for size, items in LISTED.items():
        repeated = [_object("ConfigMap", size, "")] * max(1, int(share * (3 + 500 // items)))
        made.append(Operation(f"list {items:,} objects", "list", repeated, items))
    made.append(Operation(f"watch {items:,} objects", "watch", repeated, items))
    return made


def listed_objects() -> list[Object]:
    return [
        _object("ConfigMap", namespace, f"c{number}", labels={"listed": "yes"}) | _data(10, 100)
        for namespace, count in LISTED.items()
        for number in range(count)
    ]


def path_of(obj: Object) -> str:
    """Return the URL path of the API collection to which an object belongs."""
    version, plural = RESOURCES[obj["kind"]]
    prefix = "apis" if "/" in version else "api"
    return f"/{prefix}/{version}/namespaces/{obj['metadata']['namespace']}/{plural}"


def route_definition() -> Object:
    text, number = {"type": "string", "maxLength": 63}, {"type": "integer"}
    backend = {
        "type": "object",
        "required": ["name", "port"],
        "properties": {
            "name": text,
            "path": text,
            "port": number,
            "weight": number | {"default": 1},
        },
        "x-kubernetes-validations": [
            {"rule": "self.port > 0 && self.port < 65536"},
            {"rule": "!has(self.path) || self.path.matches('^/[a-z0-9/]*$')"},
        ],
    }
    backends = {"type": "array", "maxItems": 500, "items": backend}
    backends |= {"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]}
    spec = {
        "type": "object",
        "properties": {"host": text, "backends": backends},
        "x-kubernetes-validations": [{"rule": "self.backends.exists(each, each.weight > 0)"}],
    }
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}
    return {
        "metadata": {"name": "routes.bench.example.com"},
        "spec": {
            "group": "bench.example.com",
            "scope": "Namespaced",
            "names": {"plural": "routes", "kind": "Route"},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        },
    }


def _object(kind: str, namespace: str, name: str, **metadata: Any) -> Object:
    metadata |= {"name": name, "namespace": namespace}
    return {"apiVersion": RESOURCES[kind][0], "kind": kind, "metadata": metadata}


def _data(keys: int, size: int) -> Object:
    return {"data": {f"key-{number}": "v" * size for number in range(keys)}}


def _template(containers: int, variables: int, image: str = "app:1") -> Object:
    common = {
        "image": image,
        "env": [{"name": f"NAME_{n}", "value": f"value-{n}"} for n in range(variables)],
        "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}},
    }
    each = [
        {"name": f"c{n}", "ports": [{"containerPort": 8000 + n}], **common}
        for n in range(containers)
    ]
    return {"template": {"metadata": {"labels": {"app": "a"}}, "spec": {"containers": each}}}


def _route(backends: int) -> Object:
    each = [{"name": f"b{n}", "port": 80 + n, "path": f"/v1/{n}"} for n in range(backends)]
    return {"spec": {"host": "example.com", "backends": each}}
