"""How the values of a kind merge: which lists have keys, which are sets, what is one atom.

Read from the kind's schema, built-in and custom alike, as kube-apiserver's ``schemaconv`` does: a
list is an atom unless its type or its patch strategy says otherwise, a map merges field by field
unless it is an atom. What lies below is read when it is first asked for.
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
    """How a value merges: as one atom, field by field, element by element, or as it turns out."""

    LEAF = "leaf"
    MAP = "map"
    LIST = "list"
    ANY = "any"


class Outline(NamedTuple):
    """The fields of a map that are atoms, without and with the map itself, and the others.

    Of each other field: its name, its step, its shape, and whether it is declared. ``within`` are
    the atoms that are maps or lists, ``sorts`` what each field may be, ``fitting`` what fields were
    and may be.
    """

    atoms: Fields
    whole: Fields
    deeper: "list[tuple[str, str, Shape, bool]]"
    within: "list[tuple[str, Shape]]"
    sorts: tuple[tuple[type, ...], ...]
    fitting: set[tuple[type, ...]]

    def fits(self, given: tuple[type, ...]) -> bool:
        """Say whether fields of these types may all stand here."""
        if given in self.fitting:
            return True
        if not all(one in sorts for one, sorts in zip(given, self.sorts, strict=True)):
            return False
        self.fitting.add(given)
        return True


class Shape:
    """One place of a kind. ``type`` is what may stand there: map, list, a scalar's name, or "".

    ``sorts`` are what that is in Python, none where anything is.

    ``keys`` name an element of a list; a list in ``Form.LIST`` without keys is a set of scalars.
    """

    def __init__(self, schema: Schema, name: str = "") -> None:
        self._schema, self._name = schema, name
        self.form, self.type, self.keys = _form(schema)
        self.sorts = _SORTS.get(self.type, ())
        self.outlines: dict[tuple[str, ...], Outline] = {}

    @cached_property
    def fields(self) -> dict[str, "Shape"]:
        """The declared fields of a map."""
        found = self._schema.get("properties") or {}
        made = {name: _shape(child) for name, child in found.items()}
        if self._schema.get("x-kubernetes-embedded-resource"):
            made = {"apiVersion": TEXT, "kind": TEXT, **made, "metadata": _named(_META)}
        return made

    def outline(self, names: tuple[str, ...]) -> Outline:
        """Return what the names of a map's fields alone say, and keep it in ``outlines``."""
        found = self._outline(names)
        # Names that nobody declared are their writer's: they may be many and long.
        if len(self.outlines) < _OUTLINES_MAX and (
            sum(map(len, names)) + len(names) < _SHORT or self.fields.keys() >= set(names)
        ):
            self.outlines[names] = found
        return found

    def _outline(self, names: tuple[str, ...]) -> Outline:
        item = self.item
        if not self.fields and item is not None and item.form is Form.LEAF:
            # A map of texts, such as a ConfigMap's data, may have many.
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
        """The elements of a list, or the fields of a map that are not declared; None if none is."""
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
        """What the fields of a map are that has no declared ones, as labels; () for all others."""
        item = self.item
        free = self.type == "map" and not self.fields and item is not None
        return item.sorts if free and item is not None and item.type not in _CONTAINERS else ()

    @cached_property
    def key_defaults(self) -> dict[str, Any]:
        """What stands for a key that an element leaves out."""
        item = self.item
        found = {key: item._default(key) for key in self.keys} if item is not None else {}
        return {key: value for key, value in found.items() if value is not None}

    def _default(self, field: str) -> Any:
        schema = self._schema.get("properties", {}).get(field, {})
        if "default" in schema or not self._name:
            return schema.get("default")
        if field == "protocol":
            return "TCP"
        # Go has no missing value for what it always writes, only an empty one.
        if field in self._schema.get("required", ()) or self._name == _REFERENCE:
            return 0 if schema.get("type") == "integer" else ""
        return None

    @cached_property
    def loose(self) -> bool:
        """Whether a value of any type may lie here or below: then ``1`` may turn into ``true``."""
        self.__dict__["loose"] = False  # A schema may contain itself.
        below = [shape for name, shape in self.fields.items() if name != "managedFields"]
        return self.form is Form.ANY or any(each.loose for each in (*below, self.item) if each)

    def born(self) -> Object:
        """Return what Go has here before anything is set."""
        made: Object = {}
        required = self._schema.get("required", ())
        always = zeros().get(self._name, Zeros()).always
        for name, shape in self.fields.items():
            if name in always and shape.fields:
                made[name] = shape.born()
            elif name in required:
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
    merges = schema.get("x-kubernetes-map-type")
    if merges is None:
        return _named(name)
    return Shape({**definitions()[name], "x-kubernetes-map-type": merges}, name)


@cache
def _named(definition: str) -> Shape:
    return Shape(definitions()[definition], definition)


ANY = Shape({})
"""A value of which no schema tells: maps merge, lists are atoms."""
ANY_MAP = Shape({"type": "object"})
ATOM = Shape({"type": "array"})
TEXT = Shape({"type": "string"})


def turned_out(shape: Shape, value: Any) -> Shape:
    """Return the shape that a value of any type has."""
    if shape.form is not Form.ANY:
        return shape
    return ANY_MAP if isinstance(value, dict) else ATOM


@lru_cache(maxsize=1024)
def shape_of(kind: Kind) -> Shape:
    """Return the shape of a kind's objects."""
    if kind.definition is None:
        # Of a kind that only discovery told of, nothing is known below.
        return _named(kind.schema) if kind.schema in definitions() else ANY_MAP
    schema = {
        **kind.definition,
        "type": "object",
        "x-kubernetes-embedded-resource": True,
    }
    return Shape(schema)


@lru_cache(maxsize=1024)
def newborn(kind: Kind) -> Object:
    """Return a new object of ``kind`` before anything is set; it must not be changed.

    Ownership begins with what differs from it. Custom kinds are no Go types: theirs is empty.
    """
    return {"metadata": {}} if kind.definition is not None else shape_of(kind).born()
