"""Pruning and defaulting of custom resources, compiled from a structural schema into closures.

Unknown fields are dropped unless preserved; a null is dropped if it is not allowed and has no
default; defaults are applied, also inside defaults. Wrong types are left for value validation to
reject. The rules are apiextensions-apiserver's ``pruning`` and ``defaulting``, in one pass; as for
built-in kinds, a fast path first checks whether there is anything to do.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, NamedTuple

from kube_actors.api.kinds import Definition
from kube_actors.api.schema.compiler import OBJECT_META, Compiler
from kube_actors.api.schema.scalars import Clean, FieldPath, Node, Report, Walk

Schema = Mapping[str, Any]
_PRESERVE = "x-kubernetes-preserve-unknown-fields"
_EMBEDDED = "x-kubernetes-embedded-resource"
_COMPOUND = (dict, list)


class Shape(NamedTuple):
    """One node of a CRD's schema, compiled to functions that prune and default a value.

    ``leaf`` is true for a scalar. ``default`` is None if the schema has no default.
    """

    clean: Clean
    walk: Walk
    leaf: bool = False
    nullable: bool = False
    default: Any = None


def _scalar(value: Any) -> bool:
    return type(value) not in _COMPOUND


def _bare(value: Any) -> bool:
    """Check whether a value without a schema has no fields to prune."""
    if type(value) is list:
        return all(map(_bare, value))
    return type(value) is not dict or not value


def _strip(value: Any, place: FieldPath, report: Report) -> Any:
    """Prune all fields from a value whose schema declares none."""
    if type(value) is dict:
        for key in value:
            report.strange(place, key)
        return {}
    return [
        child if _scalar(child) else _strip(child, place.within(f"[{index}]"), report)
        for index, child in enumerate(value)
    ]


def _as_it_is(value: Any, place: FieldPath, report: Report) -> Any:
    return value


LEAF = Shape(_bare, _strip, leaf=True)
_KEPT = Shape(lambda value: True, _as_it_is)


def compiled(definition: Definition, builtin: Compiler) -> Node:
    """Compile a custom kind's schema to functions that prune and default its objects.

    The result is cached. ``builtin`` compiles the built-in schema ObjectMeta, for ``metadata``.
    """
    found: Node | None = definition.derived.get("structure")
    if found is None:
        shape = _object({**definition.tree, _EMBEDDED: True}, builtin.named(OBJECT_META), False)
        found = Node(_whole(shape.clean), shape.walk, "struct", dict)
        definition.derived["structure"] = found
    return found


def prunes(schema: Schema, value: Any) -> bool:
    """Check whether a value has unknown fields, which pruning by a CRD's schema would remove."""
    report, shape = Report(), _shape(schema, _METADATA)
    if not shape.clean(value):
        shape.walk(value, FieldPath(), report)
    return bool(report.unknown)


_METADATA = Node(lambda value: True, _as_it_is, "", dict)


def _whole(clean: Clean) -> Clean:
    return lambda value: type(value) is dict and clean(value)


def _shape(schema: Schema | None, meta: Node, keeps: bool = False) -> Shape:
    if schema is None:
        return LEAF
    keeps = keeps or bool(schema.get(_PRESERVE))
    if isinstance(schema.get("items"), Mapping):
        made = _array(_shape(schema["items"], meta, keeps))
    elif schema.get("properties") or schema.get(_EMBEDDED) or "additionalProperties" in schema:
        made = _object(schema, meta, keeps)
    else:
        made = _KEPT if keeps else LEAF
    return made._replace(nullable=bool(schema.get("nullable")), default=schema.get("default"))


def _array(item: Shape) -> Shape:
    item_clean, fills = item.clean, item.default is not None and not item.nullable

    def clean(value: Any) -> bool:
        if type(value) is not list:
            return _bare(value)
        return all(map(item_clean, value)) and not (fills and None in value)

    def walk(value: Any, place: FieldPath, report: Report) -> Any:
        if type(value) is not list:
            return value if _scalar(value) else _strip(value, place, report)
        return [
            _filled(item, child, place.within(f"[{index}]"), report)
            for index, child in enumerate(value)
        ]

    return Shape(clean, walk)


def _filled(item: Shape, value: Any, place: FieldPath, report: Report) -> Any:
    if value is None and not item.nullable:
        value = item.default
    return value if item.clean(value) else item.walk(value, place, report)


def _object(schema: Schema, meta: Node, keeps: bool) -> Shape:
    keeps = keeps or bool(schema.get(_PRESERVE))
    children = {key: _shape(child, meta) for key, child in (schema.get("properties") or {}).items()}
    extra = schema.get("additionalProperties")
    rest = None
    if extra is not None:
        rest = _shape(extra if isinstance(extra, Mapping) else None, meta)
    if schema.get(_EMBEDDED):
        children |= {"apiVersion": _KEPT, "kind": _KEPT, "metadata": Shape(meta.clean, meta.walk)}
    defaults = {key: child.default for key, child in children.items() if child.default is not None}
    walk = _walk_object(children, defaults, rest, keeps)
    return Shape(_clean_object(children, tuple(defaults), rest, keeps), walk)


def _clean_object(
    children: dict[str, Shape], defaulted: tuple[str, ...], rest: Shape | None, keeps: bool
) -> Clean:
    leaves = frozenset(key for key, child in children.items() if child.leaf)
    checks: Callable[[str], Shape | None] = {
        key: child for key, child in children.items() if not child.leaf
    }.get

    def clean(value: Any) -> bool:
        if type(value) is not dict:
            return _bare(value)
        for key, child in value.items():
            if child is None:
                shape = children.get(key, rest)
                if shape is None and keeps:
                    continue
                if shape is None or not shape.nullable:
                    return False
            elif key in leaves:
                if type(child) in _COMPOUND and not _bare(child):
                    return False
            else:
                shape = checks(key) or rest
                if shape is None:
                    if not keeps:
                        return False
                elif not shape.clean(child):
                    return False
        return all(key in value for key in defaulted)

    return clean


def _walk_object(
    children: dict[str, Shape], defaults: dict[str, Any], rest: Shape | None, keeps: bool
) -> Walk:
    def walk(value: Any, place: FieldPath, report: Report) -> Any:
        if type(value) is not dict:
            return value if _scalar(value) else _strip(value, place, report)
        result = {}
        for key, child in value.items():
            shape = children.get(key, rest)
            if shape is None:
                if keeps:
                    result[key] = child
                else:
                    report.strange(place, key)
                continue
            if child is None and not shape.nullable:
                if shape.default is None:
                    continue
                child = shape.default
            here = place.field("", key)
            result[key] = child if shape.clean(child) else shape.walk(child, here, report)
        for key, default in defaults.items():
            if key not in result:
                shape, here = children[key], place.field("", key)
                result[key] = default if shape.clean(default) else shape.walk(default, here, report)
        return result

    return walk


def without_defaults(definition: Definition) -> Definition:
    """Return a copy of a custom resource's schema without its defaults, for pruning only."""
    found: Definition | None = definition.derived.get("undefaulted")
    if found is None:
        found = Definition(partial(undefaulted, definition.tree))
        definition.derived["undefaulted"] = found
    return found


def undefaulted(schema: Mapping[str, Any]) -> dict[str, Any]:
    """Return a schema tree without its defaults."""
    made = {key: value for key, value in schema.items() if key != "default"}
    if "properties" in made:
        made["properties"] = {key: undefaulted(each) for key, each in made["properties"].items()}
    for key in ("items", "additionalProperties"):
        if isinstance(made.get(key), Mapping):
            made[key] = undefaulted(made[key])
    return made
