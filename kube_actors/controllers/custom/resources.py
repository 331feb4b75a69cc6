"""Custom resources as attrs classes, and the CustomResourceDefinitions derived from them."""

import inspect
import types
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Literal, TypeVar, Union, get_args, get_origin

import attrs

from kube_actors.api import Object
from kube_actors.serialization import StrictConverter, camel_case

T = TypeVar("T")

_CONVERTER = StrictConverter(camel=True, foreign=True)
_SCALARS: Mapping[Any, str] = {str: "string", int: "integer", float: "number", bool: "boolean"}
_DEFINITION = "__custom_resource_definition__"
_SUPPORTED = (
    "str, int, float, bool, int | str, a Literal of strings, list[X], tuple[X, ...], "
    "dict[str, X], X | None, Any or an attrs class"
)


def custom_resource(
    api_version: str,
    *,
    plural: str = "",
    short_names: Sequence[str] = (),
    namespaced: bool = True,
) -> Callable[[type[T]], type[T]]:
    """Return a decorator that declares an attrs class to be a custom resource.

    The class's name is the kind, and its fields (usually ``spec`` and ``status``) are the object's
    top-level fields, spelled in camelCase. Types, defaults and class docstrings become the OpenAPI
    schema. More schema keywords, such as ``minimum`` or ``x-kubernetes-validations``, go into
    ``attrs.field(metadata={"schema": {...}})``.

    Args:
        api_version: The API group and version, such as "example.com/v1".
        plural: The resource's name in URLs; by default the English plural of the lower-case kind.
        short_names: Abbreviations that kubectl accepts.
        namespaced: False for a cluster-scoped resource.

    Raises:
        ValueError: ``api_version`` is not GROUP/VERSION with a dot in the group.
        TypeError: The class is not an attrs class, or a field's type has no OpenAPI schema.
    """
    group, _, version = str(api_version).partition("/")
    if "." not in group or not version:
        raise ValueError(f"api_version must look like 'example.com/v1', not {api_version!r}")

    def declare(cls: type[T]) -> type[T]:
        if not hasattr(cls, "__attrs_attrs__"):
            raise TypeError(f"{cls.__name__} is not an attrs class: put @attrs.frozen below this")
        schema = _schema(cls, cls.__name__, ())
        names: Object = {"kind": cls.__name__, "plural": plural or _plural(cls.__name__.lower())}
        served: Object = {"name": version, "served": True, "storage": True}
        served["schema"] = {"openAPIV3Schema": schema}
        if "status" in schema["properties"]:
            served["subresources"] = {"status": {}}
        definition = {
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": f"{names['plural']}.{group}"},
            "spec": {
                "group": group,
                "names": {**names, "shortNames": list(short_names)},
                "scope": "Namespaced" if namespaced else "Cluster",
                "versions": [served],
            },
        }
        setattr(cls, _DEFINITION, definition)
        return cls

    return declare


def crd_of(cls: type) -> Object:
    """Return the CustomResourceDefinition of a ``custom_resource`` class, for ``client.apply``.

    Raises:
        TypeError: The class was not declared with ``custom_resource``.
    """
    definition = getattr(cls, _DEFINITION, None)
    if definition is None:
        raise TypeError(
            f"{cls!r} is not a custom resource: decorate it with @custom_resource('GROUP/VERSION')"
        )
    copy: Object = to_data(definition)
    return copy


def resource_name(kind: str | type) -> str:
    """Return ``plural.version.group`` for a ``custom_resource`` class, and a string unchanged."""
    if isinstance(kind, str):
        return kind
    spec = crd_of(kind)["spec"]
    return f"{spec['names']['plural']}.{spec['versions'][0]['name']}.{spec['group']}"


def from_object(kind: str | type, obj: Object) -> Any:
    """Convert an API object to an instance of ``kind`` if that is a class. Raises Malformed."""
    return obj if isinstance(kind, str) else _CONVERTER.read(kind, obj)


def to_data(value: Any) -> Any:
    """Copy a value as JSON data: attrs instances become dicts, and None fields are left out."""
    if attrs.has(type(value)):
        value = _CONVERTER.write(value)
    if isinstance(value, Mapping):
        return {key: to_data(each) for key, each in value.items() if each is not None}
    return [to_data(each) for each in value] if isinstance(value, list | tuple) else value


def _plural(singular: str) -> str:
    if singular.endswith(("s", "x", "z", "ch", "sh")):
        return f"{singular}es"
    if singular.endswith("y") and singular[-2:-1] not in "aeiou":
        return f"{singular[:-1]}ies"
    return f"{singular}s"


def _schema(hint: Any, path: str, enclosing: tuple[type, ...]) -> Object:
    origin, arguments = get_origin(hint), get_args(hint)
    if hint is Any:
        return {"x-kubernetes-preserve-unknown-fields": True}
    if hint in _SCALARS:
        return {"type": _SCALARS[hint]}
    if attrs.has(hint):
        if hint in enclosing:
            raise TypeError(f"{path}: a CRD's schema cannot be recursive; use dict[str, Any] here")
        return _object_schema(hint, path, (*enclosing, hint))
    if origin is Literal and all(isinstance(each, str) for each in arguments):
        return {"type": "string", "enum": list(arguments)}
    if origin is list or (origin is tuple and arguments[1:] == (...,)):
        return {"type": "array", "items": _schema(arguments[0], f"{path}[]", enclosing)}
    if origin in (dict, Mapping) and arguments[0] is str:
        if arguments[1] is Any:
            return {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        values = _schema(arguments[1], f"{path}[]", enclosing)
        return {"type": "object", "additionalProperties": values}
    if origin in (Union, types.UnionType):
        members = [each for each in arguments if each is not type(None)]
        if len(members) == 1:
            return _schema(members[0], path, enclosing)
        if set(members) == {int, str}:
            return {"x-kubernetes-int-or-string": True}
    raise TypeError(f"{path}: {hint!r} has no OpenAPI schema; use {_SUPPORTED}")


def _object_schema(cls: type, path: str, enclosing: tuple[type, ...]) -> Object:
    properties: Object = {}
    required = []
    for field in attrs.fields(attrs.resolve_types(cls)):
        name, default = camel_case(field.name), field.default
        if name == "metadata" and len(enclosing) == 1:
            # A CRD may not describe metadata; the class can still have a field to read it.
            properties[name] = {"type": "object"}
            continue
        schema = _schema(field.type, f"{path}.{field.name}", enclosing)
        if isinstance(default, attrs.Factory):  # type: ignore[arg-type]
            default = None if default.takes_self else default.factory()
        if default is attrs.NOTHING:
            required.append(name)
        elif default is not None:
            schema["default"] = to_data(default)
        properties[name] = {**schema, **field.metadata.get("schema", {})}
    described = {"description": inspect.cleandoc(cls.__doc__)} if cls.__doc__ else {}
    needed = {"required": required} if required else {}
    return {"type": "object", **described, "properties": properties, **needed}
