"""Go zero values: adds the non-pointer fields that Go's types always serialize.

Clients rely on them: the official Python client rejects a ReplicaSet's status without ``replicas``.
The same pass rounds resource quantities up to thousandths, as kube-apiserver does. It walks only
the parts of an object that can need a change.
"""

from collections.abc import Callable
from functools import cache
from typing import Any

from kube_actors.api.copy_on_write import Tree
from kube_actors.api.data import Zeros, definitions, zeros
from kube_actors.api.quantities import Quantity, amount_of
from kube_actors.api.sharing import remembered

_Hold = Callable[[Any], Any]

_CORE = "io.k8s.api.core.v1."
_NULL_IF_EMPTY = {
    f"{_CORE}LimitRangeSpec": ("limits",),
    "io.k8s.api.autoscaling.v2.HorizontalPodAutoscalerStatus": ("currentMetrics",),
    "io.k8s.api.discovery.v1.EndpointSlice": ("endpoints", "ports"),
    "io.k8s.api.rbac.v1.ClusterRole": ("rules",),
    "io.k8s.api.rbac.v1.Role": ("rules",),
    "io.k8s.api.storage.v1.CSINodeSpec": ("drivers",),
}
"""Lists that Go always writes and that may be empty. Protobuf, as stored, makes those nil."""
# Valid objects never lack a zero value in these; the second is large and recursive.
_LEFT_ALONE = (".ObjectMeta", ".JSONSchemaProps")
_ZEROS = {"string": "", "integer": 0, "boolean": False, "quantity": "0", "int-or-string": 0}
_MILLI = 10**6


def held(definition: str, tree: Tree) -> Tree:
    """Add the zero-valued fields that Go would always serialize to a JSON object.

    ``definition`` is the name of the object's schema. Quantities are also rounded. The object
    itself is returned if nothing changes.
    """
    hold = _struct(definition) if definition in definitions() else None
    return hold(tree) if hold else tree


@cache
def _struct(name: str) -> _Hold | None:
    if name.endswith(_LEFT_ALONE):
        return None
    fields, go = definitions()[name].get("properties", {}), zeros().get(name, Zeros())
    present = {key: _zero(each) for key, each in fields.items() if key in go.always | go.written}
    present = {key: zero for key, zero in present.items() if zero is not None}
    inner = {key: hold for key, each in fields.items() if (hold := _field(each, name))}
    needed = present.keys()
    nulls = _NULL_IF_EMPTY.get(name, ())

    def hold_struct(tree: Tree) -> Tree:
        if not needed <= tree.keys():
            lacking = (key for key in needed if key not in tree)
            tree = {
                **tree,
                **{key: {} if present[key] is dict else present[key] for key in lacking},
            }
        for key in nulls:
            if tree.get(key, []) == []:
                tree = {**tree, key: None}
        for key in tree.keys() & inner.keys():
            if (old := tree[key]) is not None and (new := inner[key](old)) is not old:
                tree = {**tree, key: new}
        return tree

    return hold_struct if present or inner or nulls else None


def _zero(schema: Tree) -> Any:
    """Return a field's Go zero value, or the type ``dict`` for a struct.

    The result is None where Go writes null: for lists, bytes and times.
    """
    schema = definitions().get(schema.get("$ref", ""), schema)
    if "properties" in schema:
        return dict
    integer = schema.get("type") == "integer"
    return _ZEROS.get("integer" if integer else schema.get("format") or schema.get("type", ""))


def _field(schema: Tree, owner: str) -> _Hold | None:
    if "$ref" in schema:
        return _struct(schema["$ref"])
    item = schema.get("items") or schema.get("additionalProperties")
    if not isinstance(item, dict):
        return None
    is_amount = owner.startswith(_CORE) and item.get("$ref", "").endswith(".Quantity")
    hold = _rounded if is_amount else _field(item, owner)
    if hold is None:
        return None

    def hold_list(items: list[Any]) -> list[Any]:
        new = list(map(hold, items))
        return items if new == items else new

    def hold_map(items: Tree) -> Tree:
        new = {key: hold(each) for key, each in items.items()}
        return items if new == items else new

    return hold_list if "items" in schema else hold_map


@remembered(8192)
def _rounded(text: str) -> str:
    amount = amount_of(text)
    if not isinstance(amount, Quantity) or not amount.nano % _MILLI:
        return text
    return str(Quantity(amount.milli() * _MILLI, amount.format))
