"""Schema compiler: builds closures that check, prune and default a value in one pass.

Every node has a fast path and a slow path. The fast path only checks whether a value is already
canonical, which nearly every value is. Otherwise the slow path prunes unknown fields, drops nulls,
applies defaults and reports the errors that Go's decoder would. Neither modifies its input: a
changed value is a copy that shares the unchanged parts. A zero value that Go would omit is dropped,
like a null. A wrong type is a decoding error here. For custom resources it is a validation error
instead, so they have a compiler of their own.
"""

import threading
from collections.abc import Callable, Mapping
from typing import Any

from kube_actors.api.data import Zeros
from kube_actors.api.schema.scalars import (
    ANYTHING,
    INT_OR_STRING,
    Clean,
    FieldPath,
    Node,
    Report,
    Walk,
    leaf,
)

Schema = Mapping[str, Any]
_PRESERVE = "x-kubernetes-preserve-unknown-fields"
OBJECT_META = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"


def go_name(definition: str) -> str:
    """Return the Go type name of a schema, such as ``v1.Pod`` for ``io.k8s.api.core.v1.Pod``."""
    return ".".join(definition.rsplit(".", 2)[1:])


class Compiler:
    """Compiles named schema definitions and caches the results."""

    def __init__(self, definitions: Mapping[str, Schema], zeros: Mapping[str, Zeros]) -> None:
        self._definitions, self._zeros = definitions, zeros
        self._nodes: dict[str, Node] = {}
        self._open: dict[str, list[Node]] = {}
        # Clusters in different threads share a compiler and must not see half-compiled nodes.
        self._lock = threading.RLock()

    def named(self, name: str) -> Node:
        """Return the compiled schema of the built-in type ``name``, compiling it on first use."""
        found = self._nodes.get(name)
        if found is not None:
            return found
        with self._lock:
            return self._nodes.get(name) or self._compile(name)

    def _compile(self, name: str) -> Node:
        if name in self._open:
            return _forward(self._open[name], go_name(name))
        self._open[name] = []
        node = self.node(self._definitions[name], name)
        self._open.pop(name).append(node)
        self._nodes[name] = node
        return node

    def node(self, schema: Schema, name: str = "") -> Node:
        """Compile one schema; ``name`` is its definition name, or empty if it is inline."""
        if isinstance(schema.get("$ref"), str):
            return self.named(schema["$ref"])
        if schema.get("x-kubernetes-int-or-string"):
            return INT_OR_STRING
        kind = schema.get("type", "")
        if "properties" in schema:
            return self._object(schema, name)
        if isinstance(schema.get("additionalProperties"), Mapping):
            return self._map(self.node(schema["additionalProperties"]))
        if kind == "array":
            return self._array(self.node(schema.get("items", {})))
        if kind == "object" and not self._anything(schema):
            return self._object(schema, name)
        if schema.get(_PRESERVE):
            return ANYTHING
        return leaf(kind, schema.get("format", ""))

    @staticmethod
    def _anything(schema: Schema) -> bool:
        return bool(schema.get(_PRESERVE) or schema.get("additionalProperties"))

    def _object(self, schema: Schema, name: str) -> Node:
        children = {key: self.node(child) for key, child in schema.get("properties", {}).items()}
        properties = schema.get("properties", {})
        defaults = {
            key: child["default"]
            for key, child in properties.items()
            if isinstance(child, Mapping) and "default" in child
        }
        nullable = frozenset(key for key, child in properties.items() if child.get("nullable"))
        keeps = bool(schema.get(_PRESERVE))
        # A null is replaced by the default, unless the field is nullable.
        replaced = frozenset(defaults) - nullable
        omitted = self._zeros.get(name, Zeros()).omitted
        clean = _clean_object(children, tuple(defaults), replaced, keeps, omitted)
        walk = self._walk_object(children, defaults, keeps, omitted, name)
        return Node(clean, walk, go_name(name) if name else "struct", dict)

    def _walk_object(
        self,
        children: dict[str, Node],
        defaults: Mapping[str, Any],
        keeps: bool,
        omitted: frozenset[str],
        name: str,
    ) -> Walk:
        struct, go_type = name.rsplit(".", 1)[-1], go_name(name) if name else "struct"

        def walk(value: Any, place: FieldPath, report: Report) -> Any:
            if type(value) is not dict:
                report.mismatch(value, place, go_type)
                return value
            result = {}
            for key, child in value.items():
                node = children.get(key)
                if node is None:
                    if keeps:
                        result[key] = child
                    else:
                        report.strange(place, key)
                    continue
                if child is None:
                    continue
                if not node.clean(child):
                    child = node.walk(child, place.field(struct, key), report)
                if child or key not in omitted:
                    result[key] = child
            for key, default in defaults.items():
                if key not in result:
                    node = children[key]
                    filled = (
                        default
                        if node.clean(default)
                        else node.walk(default, place.field(struct, key), report)
                    )
                    result[key] = filled
            return result

        return walk

    def _map(self, item: Node) -> Node:
        item_clean, exact = item.clean, item.exact
        go_type, only = f"map[string]{item.go_type}", frozenset((exact,))

        def clean_exact(value: Any) -> bool:
            return type(value) is dict and only.issuperset(map(type, value.values()))

        def clean(value: Any) -> bool:
            return type(value) is dict and all(map(item_clean, value.values()))

        def walk(value: Any, place: FieldPath, report: Report) -> Any:
            if type(value) is not dict:
                report.mismatch(value, place, go_type)
                return value
            return {
                key: _item(item, child, place.within("." + key), report)
                for key, child in value.items()
            }

        return Node(clean_exact if exact else clean, walk, go_type, dict)

    def _array(self, item: Node) -> Node:
        item_clean, exact = item.clean, item.exact
        go_type, only = "[]" + item.go_type, frozenset((exact,))

        def clean_exact(value: Any) -> bool:
            return type(value) is list and only.issuperset(map(type, value))

        def clean(value: Any) -> bool:
            return type(value) is list and all(map(item_clean, value))

        def walk(value: Any, place: FieldPath, report: Report) -> Any:
            if type(value) is not list:
                report.mismatch(value, place, go_type)
                return value
            return [
                _item(item, child, place.within(f"[{index}]"), report)
                for index, child in enumerate(value)
            ]

        return Node(clean_exact if exact else clean, walk, go_type, list)


def _item(item: Node, value: Any, place: FieldPath, report: Report) -> Any:
    if value is None:
        return item.zero()
    return value if item.clean(value) else item.walk(value, place, report)


def _clean_object(
    children: dict[str, Node],
    defaulted: tuple[str, ...],
    replaced: frozenset[str],
    keeps: bool,
    omitted: frozenset[str],
) -> Clean:
    # Check strings and booleans inline by type, saving a call: they are half of a pod's fields.
    exact = {key: node.exact for key, node in children.items() if node.exact is not None}
    checks = {key: node.clean for key, node in children.items() if node.exact is None}
    exact_of: Callable[[str], type | None] = exact.get
    check_of: Callable[[str], Clean | None] = checks.get

    def clean(value: Any) -> bool:
        if type(value) is not dict:
            return False
        for key, child in value.items():
            if not child and key in omitted:
                return False
            if exact_of(key) is type(child):
                continue
            check = check_of(key)
            if check is None or not check(child):
                return False
        return True

    if not defaulted and not keeps:
        return clean

    def clean_with_defaults(value: Any) -> bool:
        if type(value) is not dict:
            return False
        for key, child in value.items():
            if not child and key in omitted:
                return False
            if exact_of(key) is type(child):
                continue
            check = check_of(key)
            if check is None:
                if key in exact or not keeps:
                    return False
            elif not check(child):
                return False
        for key in defaulted:
            if key not in value or (value[key] is None and key in replaced):
                return False
        return True

    return clean_with_defaults


def _forward(target: list[Node], go_type: str) -> Node:
    def clean(value: Any) -> bool:
        return target[0].clean(value)

    def walk(value: Any, place: FieldPath, report: Report) -> Any:
        return target[0].walk(value, place, report)

    return Node(clean, walk, go_type, dict)
