"""Merge schemas for server-side apply: which lists have keys, which are sets, what is atomic.

They are derived from the kind's schema, built-in or custom, as kube-apiserver's ``schemaconv``
does: a list is atomic unless its list type or patch strategy says otherwise, and a map merges field
by field unless it is marked atomic. Nested shapes are derived on first use.
"""

from collections.abc import Mapping
from enum import Enum
from functools import cache, cached_property, lru_cache
from typing import Any, NamedTuple

from kube_actors.api.apply.fields import LEAF, SELF, Fields
from kube_actors.api.data import Zeros, definitions, zeros
from kube_actors.api.kinds import Kind, Object

Schema = Mapping[str, Any]
_META = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"
_REFERENCE = "io.k8s.api.core.v1.LocalObjectReference"
_OUTLINES_MAX = 64
_SHORT = 128
_SORTS: dict[str, tuple[type, ...]] = {
    "map": (dict,),
    "list": (list,),
    "string": (str,),
    "boolean": (bool,),
    "numeric": (int, float),
    "scalar": (str, int, float, bool),
}
_CONTAINERS = ("map", "list")
_SCALARS = {"string": "string", "boolean": "boolean", "integer": "numeric", "number": "numeric"}


class Form(Enum):
    """How server-side apply merges a value: as a whole, field by field, or item by item.

    ``ANY`` is for a value without a declared type, whose actual type decides.
    """

    LEAF = "leaf"
    MAP = "map"
    LIST = "list"
    ANY = "any"


class Outline(NamedTuple):
    """Precomputed schema lookups for JSON objects that have the same field names.

    Server-side apply caches them, because it walks many objects of the same structure.

    - ``atoms`` is the field set of the map's atomic fields; ``whole`` adds the map itself.
    - ``deeper`` has, for each other field, its name, path element and merge schema, and whether
      the schema declares it.
    - ``within`` lists the atomic fields that are maps or lists.
    - ``sorts`` has the Python types allowed for each field.
    - ``fitting`` caches the combinations of types that ``fits`` has already accepted.
    """

    atoms: Fields
    whole: Fields
    deeper: "list[tuple[str, str, Shape, bool]]"
    within: "list[tuple[str, Shape]]"
    sorts: tuple[tuple[type, ...], ...]
    fitting: set[tuple[type, ...]]

    def fits(self, given: tuple[type, ...]) -> bool:
        """Check whether the schema allows the fields to have these Python types, one per field."""
        if given in self.fitting:
            return True
        if not all(one in sorts for one, sorts in zip(given, self.sorts, strict=True)):
            return False
        self.fitting.add(given)
        return True


class Shape:
    """The part of a schema that tells server-side apply how to merge one value of an object.

    ``type`` is "map", "list", the name of a scalar type, or "" for any. ``sorts`` holds the
    matching Python types, and is empty for any. ``keys`` names the fields that identify a list
    item; a list that merges by item but has no keys is a set of scalars.
    """

    def __init__(self, schema: Schema, name: str = "") -> None:
        self._schema, self._name = schema, name
        self.form, self.type, self.keys = _form(schema)
        self.sorts = _SORTS.get(self.type, ())
        self.outlines: dict[tuple[str, ...], Outline] = {}

    @cached_property
    def fields(self) -> dict[str, "Shape"]:
        """The merge schema of each field that this object's schema declares, by name."""
        found = self._schema.get("properties") or {}
        made = {name: _shape(child) for name, child in found.items()}
        if self._schema.get("x-kubernetes-embedded-resource"):
            made = {"apiVersion": TEXT, "kind": TEXT, **made, "metadata": _named(_META)}
        return made

    def outline(self, names: tuple[str, ...]) -> Outline:
        """Precompute the schema lookups for a map with these field names, and cache the result."""
        found = self._outline(names)
        # Undeclared names are chosen by the client, so they may be many and long.
        if len(self.outlines) < _OUTLINES_MAX and (
            sum(map(len, names)) + len(names) < _SHORT or self.fields.keys() >= set(names)
        ):
            self.outlines[names] = found
        return found

    def _outline(self, names: tuple[str, ...]) -> Outline:
        item = self.item
        if not self.fields and item is not None and item.form is Form.LEAF:
            # A map of strings, such as a ConfigMap's data, may have many keys.
            atoms: Fields = dict.fromkeys(map("f:".__add__, names), LEAF)
            within = [(name, item) for name in names] if item.type in _CONTAINERS else []
            sorts = (item.sorts,) * len(names)
            return Outline(atoms, {SELF: LEAF, **atoms}, [], within, sorts, set())
        atoms = {}
        deeper, within = [], []
        shapes = [self.fields.get(name) or item for name in names]
        for name, inner in zip(names, shapes, strict=True):
            if inner is not None and inner.form is not Form.LEAF:
                deeper.append((name, f"f:{name}", inner, name in self.fields))
                continue
            atoms[f"f:{name}"] = LEAF
            if inner is not None and inner.type in _CONTAINERS:
                within.append((name, inner))
        sorts = tuple(() if inner is None else inner.sorts for inner in shapes)
        return Outline(atoms, {SELF: LEAF, **atoms}, deeper, within, sorts, set())

    @cached_property
    def item(self) -> "Shape | None":
        """The merge schema of a list's items, or of a map's undeclared fields.

        It is None if the value can have neither.
        """
        if self.type == "list":
            return _shape(self._schema.get("items") or {})
        if self.type != "map":
            return ANY if self.form is Form.ANY else None
        others = self._schema.get("additionalProperties")
        if isinstance(others, Mapping):
            return _shape(others)
        free = others or self._schema.get("x-kubernetes-preserve-unknown-fields")
        return ANY if free or not self._schema.get("properties") else None

    @cached_property
    def holds_scalars(self) -> tuple[type, ...]:
        """The Python types that the values may have if this is a map of scalars, such as labels.

        It is empty for any other schema.
        """
        item = self.item
        free = self.type == "map" and not self.fields and item is not None
        return item.sorts if free and item is not None and item.type not in _CONTAINERS else ()

    @cached_property
    def key_defaults(self) -> dict[str, Any]:
        """The default values of a list's key fields, which apply to an item that omits them."""
        item = self.item
        found = {key: item._default(key) for key in self.keys} if item is not None else {}
        return {key: value for key, value in found.items() if value is not None}

    def _default(self, field: str) -> Any:
        schema = self._schema.get("properties", {}).get(field, {})
        if "default" in schema or not self._name:
            return schema.get("default")
        if field == "protocol":
            return "TCP"
        # A field that Go always serializes cannot be missing, only zero.
        always = {*self._schema.get("required", ()), *zeros().get(self._name, Zeros()).written}
        if field in always or self._name == _REFERENCE:
            return 0 if schema.get("type") == "integer" else ""
        return None

    @cached_property
    def loose(self) -> bool:
        """Whether this value, or one nested in it, has no declared type.

        Such a value can change from ``1`` to ``true``, which Python's ``==`` would not notice.
        """
        self.__dict__["loose"] = False  # A schema may contain itself.
        below = [shape for name, shape in self.fields.items() if name != "managedFields"]
        return self.form is Form.ANY or any(each.loose for each in (*below, self.item) if each)

    def born(self) -> Object:
        """Return the JSON that Go would serialize for an empty struct of this schema."""
        made: Object = {}
        go = zeros().get(self._name, Zeros())
        for name, shape in self.fields.items():
            if name in go.always and shape.fields:
                made[name] = shape.born()
            elif name in go.written:
                made[name] = {"string": "", "numeric": 0, "boolean": False}.get(shape.type)
        return made


def _form(schema: Schema) -> tuple[Form, str, tuple[str, ...]]:
    if schema.get("x-kubernetes-int-or-string") or schema.get("format") == "quantity":
        return Form.LEAF, "scalar", ()
    sort = schema.get("type") or ("object" if "properties" in schema else "")
    if sort in _SCALARS:
        return Form.LEAF, _SCALARS[sort], ()
    if sort == "object":
        atomic = schema.get("x-kubernetes-map-type") == "atomic"
        return Form.LEAF if atomic else Form.MAP, "map", ()
    if sort != "array":
        return Form.ANY, "", ()
    merges = schema.get("x-kubernetes-list-type")
    keys = tuple(schema.get("x-kubernetes-list-map-keys") or ())
    if merges is None and "merge" in schema.get("x-kubernetes-patch-strategy", "").split(","):
        key = schema.get("x-kubernetes-patch-merge-key")
        merges, keys = "map", (key,) if key else ()
    return Form.LEAF if merges in (None, "atomic") else Form.LIST, "list", tuple(sorted(keys))


def _shape(schema: Schema) -> Shape:
    name = schema.get("$ref")
    if not isinstance(name, str):
        return Shape(schema)
    merges = "atomic" if name.endswith(".RawExtension") else schema.get("x-kubernetes-map-type")
    if merges is None:
        return _named(name)
    return Shape({**definitions()[name], "x-kubernetes-map-type": merges}, name)


@cache
def _named(definition: str) -> Shape:
    return Shape(definitions()[definition], definition)


ANY = Shape({})
"""The shape of a value without a schema: maps merge and lists are atomic."""
ANY_MAP = Shape({"type": "object"})
ATOM = Shape({"type": "array"})
TEXT = Shape({"type": "string"})


def turned_out(shape: Shape, value: Any) -> Shape:
    """Return the merge schema to use for a value.

    This is ``shape`` itself unless that declares no type. In that case a map is merged by field and
    anything else is atomic.
    """
    if shape.form is not Form.ANY:
        return shape
    return ANY_MAP if isinstance(value, dict) else ATOM


@lru_cache(maxsize=1024)
def shape_of(kind: Kind) -> Shape:
    """Return the schema that tells server-side apply how to merge objects of a kind."""
    if kind.definition is None:
        # A kind known only from discovery has no schema.
        return _named(kind.schema) if kind.schema in definitions() else ANY_MAP
    schema = {
        **kind.definition,
        "type": "object",
        "x-kubernetes-embedded-resource": True,
    }
    return Shape(schema)


@lru_cache(maxsize=1024)
def newborn(kind: Kind) -> Object:
    """Return the zero-valued object of ``kind``, which must not be mutated.

    A creator owns the fields that differ from it. Custom kinds have no Go type, so theirs is empty.
    """
    return {"metadata": {}} if kind.definition is not None else shape_of(kind).born()
